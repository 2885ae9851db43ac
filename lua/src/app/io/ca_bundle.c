#include "app/io/ca_bundle.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "net/tcp/loop.h"

bool lph_is_same_file_version(const struct stat *a, const struct stat *b) {
  return a->st_ino == b->st_ino && a->st_size == b->st_size &&
         a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

static bool is_regular(const char *path, struct stat *out) {
  return path && stat(path, out) == 0 && S_ISREG(out->st_mode);
}

/* The file may lack its last line break. */
static bool append(int to, const char *path, off_t size) {
  int from = open(path, O_RDONLY | O_CLOEXEC);
  if (from < 0) return false;
  bool is_copied = sendfile(to, from, NULL, (size_t)size) == size;
  close(from);
  return is_copied && write(to, "\n", 1) == 1;
}

/* The path stays the same, because transfers that have not connected yet hold it. */
static bool rewrite(lph_ca_bundle *b, const char *system, const char *extra) {
  if (b->fd < 0) b->fd = memfd_create("phub-ca-bundle", MFD_CLOEXEC);
  if (b->fd < 0 || ftruncate(b->fd, 0) < 0 || lseek(b->fd, 0, SEEK_SET) < 0) return false;
  snprintf(b->path, sizeof b->path, "/proc/self/fd/%d", b->fd);
  return append(b->fd, extra, b->extra.st_size) && append(b->fd, system, b->system.st_size);
}

const char *lph_ca_bundle_join(lph_ca_bundle *b, const char *system, const char *extra) {
  struct stat of_system, of_extra;
  if (!is_regular(extra, &of_extra)) return system;
  if (!is_regular(system, &of_system)) return extra;
  if (lph_is_same_file_version(&of_system, &of_extra)) return system;
  bool is_unchanged = lph_is_same_file_version(&of_system, &b->system) &&
                      lph_is_same_file_version(&of_extra, &b->extra);
  if (b->is_complete && is_unchanged) return b->path;
  b->system = of_system;
  b->extra = of_extra;
  ph_stdio_hold();
  b->is_complete = rewrite(b, system, extra);
  ph_stdio_release();
  return b->is_complete ? b->path : system;
}

void lph_ca_bundle_deinit(lph_ca_bundle *b) {
  if (b->fd >= 0) close(b->fd);
  *b = (lph_ca_bundle){.fd = -1};
}
