/* Stands before the C that Cython makes (setup.py).  What runs once, when a module is imported, is a fifth of all code, in few long
 * functions: to optimise them as the rest takes a fifth of the compiler's time.  Cython marks them with this name. */
#if defined(__GNUC__) && !defined(__clang__)
#define CYTHON_SMALL_CODE __attribute__((cold, optimize("Og")))
#endif
