/* The limit of open files. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

int ph__files_left(int n) {
  int fd[PH__FILES_MOST], got = 0, err = 0;
  ph_stdio_hold();
  while (got < n && (fd[got] = open("/", O_PATH | O_CLOEXEC)) >= 0) got++;
  if (got < n) err = ph__addr_errno(errno);
  while (got > 0) close(fd[--got]);
  ph_stdio_release();
  return err;
}
