/* Preloaded under TSan. Debian's Lua leaves by __longjmp_chk, which gcc's runtime does not know:
 * the calls that were left would stay on its stack of calls, and that would grow for ever. */
#include <setjmp.h>

void __longjmp_chk(jmp_buf env, int value) __attribute__((noreturn));

void __longjmp_chk(jmp_buf env, int value) {
  longjmp(env, value);
}

/* A preloaded runtime is initialised by the first call that it intercepts, but not by setjmp. That
 * is the first call of /bin/sh, which would crash, and io.popen with it. */
void __tsan_init(void) __attribute__((weak));

__attribute__((constructor)) static void initialise(void) {
  if (__tsan_init) __tsan_init();
}
