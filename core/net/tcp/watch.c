/* One descriptor of the interpreter's (an epoll set of Lua's sockets) in the loop.
 *
 * It stays readable until the interpreter has looked at it. In the interpreter's own poll that is
 * soon, as the poll ends. The standby thread would find it again and again, so there the loop lets
 * go of it until the interpreter comes back. */
#include <poll.h>

#include "net/tcp/tcp_int.h"

static void on_readable(uv_poll_t *h, int, int) {
  ph_loop *l = h->data;
  l->traffic++;
  if (l->hooks.readable) l->hooks.readable(l->hooks.ctx);
  if (!(atomic_load(&l->seq) & 1)) return;
  uv_poll_stop(h);
  l->unwatched = true;
}

int ph_loop_watch(ph_loop *l, int fd) {
  int err = 0;
  if (l->simulated) return PH_ENOTSUP;
  ph__loop_take(l);
  if (uv_poll_init(&l->uv, &l->watch, fd) != 0) {
    err = PH_EINVAL;
  } else {
    l->watch.data = l;
    uv_poll_start(&l->watch, UV_READABLE, on_readable);
    atomic_store(&l->watched, fd);
  }
  pthread_mutex_unlock(&l->mutex);
  return err;
}

void ph__watch_again(ph_loop *l) {
  if (!l->unwatched) return;
  l->unwatched = false;
  uv_poll_start(&l->watch, UV_READABLE, on_readable);
}

bool ph__watch_readable(ph_loop *l) {
  struct pollfd p = {.fd = atomic_load(&l->watched), .events = POLLIN};
  return p.fd >= 0 && poll(&p, 1, 0) == 1;
}

void ph__watch_close(ph_loop *l) {
  if (atomic_load(&l->watched) >= 0) uv_close((uv_handle_t *)&l->watch, NULL);
  atomic_store(&l->watched, -1);
}
