/* For LD_PRELOAD: prints the path of each file that is synced, or whose writeback is started. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

static int report(const char *what, int fd, long result) {
  char link[32], path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t n = readlink(link, path, sizeof path);
  if (n > 0) dprintf(STDERR_FILENO, "%s %.*s\n", what, (int)n, path);
  return (int)result;
}

int fdatasync(int fd) {
  return report("synced", fd, syscall(SYS_fdatasync, fd));
}

int sync_file_range(int fd, off_t, off_t, unsigned) {
  return report("written back", fd, 0);
}
