#include "net/tcp/http_listener.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { SPARED = 32, PAUSE_MS = 100 };

/* ---- Connections ----------------------------------------------------------------------------- */

static void unlist(ph__http_listener *l, ph__http_conn *c) {
  if (ph_list_empty(&c->list)) return;
  ph_list_remove(&c->list);
  l->count--;
}

/* The server then reads the end of the stream, and closes the socket. */
static void evict_one(ph__http_listener *l, size_t spared) {
  PH_EACH(ph__http_conn, c, &l->conns, list) {
    if (spared) {
      spared--;
    } else if (!c->waits) {
      shutdown(c->fd, SHUT_RDWR);
      unlist(l, c);
      return;
    }
  }
}

ph__http_conn *ph__http_conn_new(ph__http_listener *l, int fd) {
  ph__http_conn *c = ph_zalloc(l->loop->env, sizeof *c);
  if (!c) return NULL;
  if (l->count >= PH__HTTP_CONNECTIONS) evict_one(l, SPARED);
  c->fd = fd;
  ph_list_push(&l->conns, &c->list);
  l->count++;
  return c;
}

void ph__http_conn_free(ph__http_listener *l, ph__http_conn *c) {
  unlist(l, c);
  ph_free(l->loop->env, c);
}

/* ---- Accepting ------------------------------------------------------------------------------- */

void ph__http_reserve(ph__http_listener *l) {
  if (l->spare >= 0) return;
  ph_stdio_hold();
  l->spare = open("/dev/null", O_RDONLY | O_CLOEXEC);
  ph_stdio_release();
}

static void release_spare(ph__http_listener *l) {
  if (l->spare >= 0) close(l->spare);
  l->spare = -1;
}

/* 0, or an errno */
static int accept_one(ph__http_listener *l) {
  struct sockaddr_storage from;
  socklen_t n = sizeof from;
  ph_stdio_hold();
  int fd = accept4(l->fd, (struct sockaddr *)&from, &n, SOCK_NONBLOCK | SOCK_CLOEXEC);
  int err = fd < 0 ? errno : 0;
  ph_stdio_release();
  if (!err) l->on_accept(l->ctx, fd, (struct sockaddr *)&from, n);
  return err;
}

static bool lacks_files(int err) {
  return err == EMFILE || err == ENFILE;
}

static void on_readable(uv_poll_t *poll, int status, int events);

static void on_pause_over(uv_timer_t *timer) {
  ph__http_listener *l = timer->data;
  uv_poll_start(&l->poll, UV_READABLE, on_readable);
}

/* One connection a call: at the limit of files, accept also fails when nobody waits. */
static void on_readable(uv_poll_t *poll, int, int) {
  ph__http_listener *l = poll->data;
  int err = accept_one(l);
  if (lacks_files(err)) {
    ph__tcp_limit(l->loop->tcp);
    release_spare(l);
    err = accept_one(l);
    ph__http_reserve(l);
  }
  if (lacks_files(err)) evict_one(l, 0);
  if (!lacks_files(err) && err != ENOMEM && err != ENOBUFS) return;
  uv_poll_stop(&l->poll); /* the socket stays readable, so the loop would spin */
  uv_update_time(&l->loop->uv);
  uv_timer_start(&l->pause, on_pause_over, PAUSE_MS, 0);
}

/* ---- Life ------------------------------------------------------------------------------------ */

int ph__http_listen(ph__http_listener *l, const char *address) {
  int err = ph__tcp_listener(l->loop->tcp, address, false, &l->fd);
  if (err < 0) return err;
  if (uv_poll_init(&l->loop->uv, &l->poll, l->fd) != 0) {
    close(l->fd);
    return PH_ENOMEM;
  }
  uv_timer_init(&l->loop->uv, &l->pause);
  l->poll.data = l->pause.data = l;
  ph_list_init(&l->conns);
  l->spare = -1;
  ph__http_reserve(l);
  uv_poll_start(&l->poll, UV_READABLE, on_readable);
  return 0;
}

static void on_closed(uv_handle_t *handle) {
  ph__http_listener *l = handle->data;
  l->on_handle_closed(l->ctx);
}

void ph__http_unlisten(ph__http_listener *l) {
  uv_close((uv_handle_t *)&l->poll, on_closed);
  uv_close((uv_handle_t *)&l->pause, on_closed);
  close(l->fd);
  release_spare(l);
}
