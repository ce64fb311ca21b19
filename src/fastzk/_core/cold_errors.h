/* Stands before the C that Cython makes (setup.py).  Each way of an exception out of a function ends in this call, so the compiler
 * moves them all out of the usual way, which then has few jumps: where nothing of it is in a cache, those are what takes the time. */
static void __Pyx_AddTraceback() __attribute__((cold));
