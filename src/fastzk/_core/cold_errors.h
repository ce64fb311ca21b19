/* Stands before the C that Cython makes (setup.py).  Each way of an exception out of a function ends in this call, so the compiler
 * moves them all out of the usual way, which then has few jumps: where nothing of it is in a cache, those are what takes the time. */
[[gnu::cold]] static void __Pyx_AddTraceback(const char *funcname, int c_line, int py_line, const char *filename);
