/* For LD_PRELOAD. $BAD_DISK is a folder whose files describe faults:
 *
 *   INODE   "FROM TO": reads of these bytes of that file fail with EIO
 *
 * A file that replaces the damaged one has another inode, and so is readable. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_bad(int fd, long long from, long long to) {
  char text[4096];
  struct stat st;
  if (fstat(fd, &st)) return false;
  snprintf(text, sizeof text, "%s/%llu", getenv("BAD_DISK"), (unsigned long long)st.st_ino);
  FILE *fault = fopen(text, "re");
  if (!fault) return false;
  char *rest = fgets(text, sizeof text, fault);
  fclose(fault);
  return rest && strtoll(text, &rest, 10) < to && strtoll(rest, NULL, 10) > from;
}

ssize_t pread64(int fd, void *bytes, size_t n, off64_t at) {
  int before = errno;
  bool fails = is_bad(fd, at, at + (off64_t)n);
  errno = fails ? EIO : before;
  return fails ? -1 : syscall(SYS_pread64, fd, bytes, n, at);
}
