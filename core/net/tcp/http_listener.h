/* Accepts the connections of the HTTP server, and makes sure that a new one always finds room: a
 * liveness probe that gets no answer has the node restarted.
 *
 * - Beyond PH__HTTP_CONNECTIONS, the oldest connection that does not wait for an answer is closed.
 *   The first few are spared, so that a flood does not cut off established clients.
 * - At the limit of open files, a spare descriptor is given up for one connection at a time.
 *
 * All calls need the loop's mutex. */
#ifndef PH_NET_TCP_HTTP_LISTENER_H
#define PH_NET_TCP_HTTP_LISTENER_H

#include "net/tcp/tcp_int.h"

enum { PH__HTTP_CONNECTIONS = 256 };

typedef struct ph__http_conn {
  ph_list list; /* in ph__http_listener.conns, the oldest first; in none once it is evicted */
  int fd;
  bool waits; /* for an answer: it is not evicted */
} ph__http_conn;

typedef struct ph__http_listener {
  ph_loop *loop;
  int fd, spare;
  uv_poll_t poll;
  uv_timer_t pause; /* runs while nothing can be accepted */
  ph_list conns;
  size_t count; /* of these */
  void *ctx;
  void (*on_accept)(void *ctx, int fd, const struct sockaddr *from, socklen_t n); /* takes fd */
  void (*on_handle_closed)(void *ctx);
} ph__http_listener;

enum { PH__HTTP_LISTENER_HANDLES = 2 };

/* `loop`, `ctx` and the callbacks are set by the caller. */
[[nodiscard]] int ph__http_listen(ph__http_listener *l, const char *address);
/* on_handle_closed follows PH__HTTP_LISTENER_HANDLES times, from the loop. */
void ph__http_unlisten(ph__http_listener *l);

ph__http_conn *ph__http_conn_new(ph__http_listener *l, int fd);  /* NULL: no memory */
void ph__http_conn_free(ph__http_listener *l, ph__http_conn *c); /* before its socket is closed */
void ph__http_reserve(ph__http_listener *l); /* takes the spare descriptor back, if it can */

#endif
