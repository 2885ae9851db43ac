/* Preloaded: counts syncs, written bytes and SQLite's statements, and can make each sync slower.
 * All processes share the numbers in the file that DISK_METER names: see spec/app/bench/meter.lua. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static struct meter {
  _Atomic uint64_t delay_us, syncs, bytes, statements;
} *meter;

static void __attribute__((constructor)) attach(void) {
  int fd = open(getenv("DISK_METER"), O_RDWR | O_CLOEXEC);
  meter = mmap(NULL, sizeof *meter, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (meter == MAP_FAILED) abort();
  close(fd);
}

/* The delay replaces the sync, so that each one takes the same time. */
static int sync_by(long call, int fd) {
  meter->syncs++;
  if (!meter->delay_us) return (int)syscall(call, fd);
  struct timespec left = {.tv_nsec = (long)meter->delay_us * 1000};
  while (nanosleep(&left, &left)) continue;
  return 0;
}

int fsync(int fd) {
  return sync_by(SYS_fsync, fd);
}

int fdatasync(int fd) {
  return sync_by(SYS_fdatasync, fd);
}

ssize_t pwrite64(int fd, const void *bytes, size_t n, off64_t at) {
  meter->bytes += n;
  return syscall(SYS_pwrite64, fd, bytes, n, at);
}

ssize_t pwrite(int fd, const void *bytes, size_t n, off_t at) {
  return pwrite64(fd, bytes, n, at);
}

/* Lua loads phub's libraries locally, so RTLD_NEXT would not find SQLite. */
int sqlite3_step(void *statement) {
  static int (*_Atomic step)(void *);
  if (!step) step = (int (*)(void *))dlsym(dlopen("libsqlite3.so.0", RTLD_NOW), "sqlite3_step");
  meter->statements++;
  return step(statement);
}
