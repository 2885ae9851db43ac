/* Preloaded: a process stays in its session. Linux shares the CPU among sessions first, and each
 * backend of PostgreSQL starts one, which would outweigh the other programs of a benchmark. */
#include <unistd.h>

pid_t setsid(void) {
  return setpgid(0, 0) ? -1 : getpid();
}
