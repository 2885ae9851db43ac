#include "net/tcp/http.h"

#include <microhttpd.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "net/tcp/http_listener.h"

enum {
  CONNECTION_BYTES = 16 * 1024,
  IDLE_SECONDS = 10,
  CLOSING = 32, /* evicted connections that the library has yet to close */
  /* Requests that wait for Lua. They cannot be evicted, so they must leave room for others. */
  WAITING = PH__HTTP_CONNECTIONS / 2
};

/* ---- Requests -------------------------------------------------------------------------------- */

typedef struct request {
  ph_list list; /* in ph_http.requests */
  ph_http_request r;
  struct MHD_Connection *connection;
  struct MHD_Response *response; /* NULL: there is none yet */
  unsigned status;
  uint64_t due;   /* when it has waited long enough, ns */
  bool suspended; /* it waits for ph_http_reply */
  bool taken;
} request;

struct ph_http {
  ph_loop *loop;
  ph_http_config cfg;
  char *token;
  ph__http_listener listener;
  struct MHD_Daemon *daemon;
  uv_poll_t poll;
  uv_timer_t timer;
  int open; /* handles of libuv: these two, and the listener's */
  ph_list requests;
  size_t waiting; /* those that are suspended */
  uint64_t numbers;
};

static struct MHD_Response *response(const ph_http_answer *a) {
  struct MHD_Response *r =
      MHD_create_response_from_buffer(a->n, (void *)a->body, MHD_RESPMEM_MUST_COPY);
  if (!r) return NULL;
  MHD_add_response_header(r, "Content-Type", a->type);
  MHD_add_response_header(r, "Cache-Control", "no-store");
  MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
  if (a->status == MHD_HTTP_UNAUTHORIZED)
    MHD_add_response_header(r, "WWW-Authenticate", "Basic realm=\"phub\", charset=\"UTF-8\"");
  return r;
}

/* Without memory the connection is closed. */
static void answer(request *q, const ph_http_answer *a) {
  q->response = response(a);
  q->status = a->status;
}

static void answer_text(request *q, unsigned status, const char *text) {
  answer(q, &(ph_http_answer){status, "text/plain; charset=utf-8", text, strlen(text)});
}

static void set_suspended(ph_http *h, request *q, bool on) {
  ph__http_conn *conn =
      MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
  if (conn) conn->waits = on;
  q->suspended = on;
  h->waiting = on ? h->waiting + 1 : h->waiting - 1;
}

static void resume(ph_http *h, request *q) {
  set_suspended(h, q, false);
  MHD_resume_connection(q->connection);
}

/* ---- Whom to trust --------------------------------------------------------------------------- */

static bool is_token(const ph_http *h, const char *given) {
  size_t n = strlen(h->token);
  return given && strlen(given) == n && CRYPTO_memcmp(given, h->token, n) == 0;
}

/* A page from elsewhere may have its name lead to 127.0.0.1: then the browser asks for that name,
 * and not for an address. */
static bool is_own_host(const char *host) {
  if (!host) return false;
  size_t n = strcspn(host, ":");
  return *host == '[' || (n > 0 && strspn(host, "0123456789.") == n) ||
         (n == strlen("localhost") && strncasecmp(host, "localhost", n) == 0);
}

static bool is_trusted(const ph_http *h, struct MHD_Connection *c) {
  static const char bearer[] = "Bearer ";
  if (!h->token) return is_own_host(MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Host"));
  const char *given = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Authorization");
  if (given && strncasecmp(given, bearer, sizeof bearer - 1) == 0)
    return is_token(h, given + sizeof bearer - 1);
  char *password = NULL, *user = MHD_basic_auth_get_username_password(c, &password);
  bool trusted = is_token(h, password);
  if (user) MHD_free(user);
  if (password) MHD_free(password);
  return trusted;
}

/* ---- What the library calls ------------------------------------------------------------------ */

static request *request_new(ph_http *h, struct MHD_Connection *c, const char *path) {
  request *q = ph_zalloc(h->loop->env, sizeof *q);
  if (!q) return NULL;
  q->connection = c;
  q->r.number = ++h->numbers;
  q->r.trusted = is_trusted(h, c);
  snprintf(q->r.path, sizeof q->r.path, "%s", path);
  ph_list_push(&h->requests, &q->list);
  return q;
}

static void on_completed(void *ctx, struct MHD_Connection *, void **slot,
                         enum MHD_RequestTerminationCode) {
  ph_http *h = ctx;
  request *q = *slot;
  if (!q) return;
  if (q->response) MHD_destroy_response(q->response);
  ph_list_remove(&q->list);
  ph_free(h->loop->env, q);
  *slot = NULL;
}

static void on_connection(void *ctx, struct MHD_Connection *c, void **slot,
                          enum MHD_ConnectionNotificationCode code) {
  ph_http *h = ctx;
  if (code == MHD_CONNECTION_NOTIFY_STARTED) {
    int fd = MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    *slot = ph__http_conn_new(&h->listener, fd);
  } else if (*slot) {
    ph__http_conn_free(&h->listener, *slot);
  }
}

static void ask(ph_http *h, request *q, const char *method) {
  ph_http_answer a = {0};
  if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0) {
    answer_text(q, MHD_HTTP_METHOD_NOT_ALLOWED, "only GET\n");
  } else if (h->cfg.ask(h->cfg.ctx, &q->r, &a)) {
    answer(q, &a);
  } else if (h->waiting >= WAITING) {
    answer_text(q, MHD_HTTP_SERVICE_UNAVAILABLE, "too many requests wait for Lua\n");
  } else {
    q->due = ph_due(h->loop->env, PH_HTTP_WAIT_MS);
    set_suspended(h, q, true);
    MHD_suspend_connection(q->connection);
  }
}

/* Called once the head of a request is there, for each part of its body, at its end, and again once
 * the connection is resumed. */
static enum MHD_Result on_request(void *ctx, struct MHD_Connection *c, const char *path,
                                  const char *method, const char *, const char *, size_t *size,
                                  void **slot) {
  ph_http *h = ctx;
  if (!*slot) return (*slot = request_new(h, c, path)) ? MHD_YES : MHD_NO;
  request *q = *slot;
  if (*size) {
    *size = 0; /* nobody wants a body */
    return MHD_YES;
  }
  if (!q->response) ask(h, q, method);
  if (q->suspended) return MHD_YES;
  return q->response ? MHD_queue_response(c, q->status, q->response) : MHD_NO;
}

/* ---- On the loop ----------------------------------------------------------------------------- */

static void on_timer(uv_timer_t *t);

static void give_up_late(ph_http *h, uint64_t now) {
  PH_EACH(request, q, &h->requests, list) {
    if (!q->suspended || now < q->due) continue;
    answer_text(q, MHD_HTTP_SERVICE_UNAVAILABLE, "Lua stands still\n");
    resume(h, q);
  }
}

static void run(ph_http *h) {
  uint64_t now = ph_now(h->loop->env), wait = UINT64_MAX;
  MHD_UNSIGNED_LONG_LONG ms;
  give_up_late(h, now);
  MHD_run(h->daemon);
  ph__http_reserve(&h->listener); /* a connection may have been closed */
  if (MHD_get_timeout(h->daemon, &ms) == MHD_YES) wait = ms;
  PH_EACH(request, q, &h->requests, list) {
    uint64_t left = q->due > now ? (q->due - now) / PH_MS(1) + 1 : 0;
    if (q->suspended && left < wait) wait = left;
  }
  uv_update_time(&h->loop->uv);
  if (wait == UINT64_MAX)
    uv_timer_stop(&h->timer);
  else
    uv_timer_start(&h->timer, on_timer, wait, 0);
}

static void on_timer(uv_timer_t *t) {
  run(t->data);
}

static void on_readable(uv_poll_t *p, int, int) {
  run(p->data);
}

static void on_accept(void *ctx, int fd, const struct sockaddr *from, socklen_t n) {
  ph_http *h = ctx;
  MHD_add_connection(h->daemon, fd, from, n); /* closes fd if it fails */
  run(h);
}

/* ---- Life ------------------------------------------------------------------------------------ */

static void destroy(ph_http *h) {
  ph_free(h->loop->env, h->token);
  ph_free(h->loop->env, h);
}

static void on_handle_closed(void *ctx) {
  ph_http *h = ctx;
  if (--h->open == 0) destroy(h);
}

static void on_closed(uv_handle_t *handle) {
  on_handle_closed(handle->data);
}

static int start_daemon(ph_http *h) {
  unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET;
  ph_stdio_hold();
  h->daemon =
      MHD_start_daemon(flags, 0, NULL, NULL, on_request, h, MHD_OPTION_NOTIFY_CONNECTION,
                       on_connection, h, MHD_OPTION_NOTIFY_COMPLETED, on_completed, h,
                       MHD_OPTION_CONNECTION_LIMIT, (unsigned)(PH__HTTP_CONNECTIONS + CLOSING),
                       MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES,
                       MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_SECONDS, MHD_OPTION_END);
  ph_stdio_release();
  if (!h->daemon) return ph__files_left(2) < 0 ? PH_EFILES : PH_ENOMEM;
  const union MHD_DaemonInfo *info = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD);
  if (!info || uv_poll_init(&h->loop->uv, &h->poll, info->epoll_fd) != 0) {
    MHD_stop_daemon(h->daemon);
    return PH_ENOMEM;
  }
  uv_timer_init(&h->loop->uv, &h->timer);
  h->poll.data = h->timer.data = h;
  h->open += 2;
  uv_poll_start(&h->poll, UV_READABLE, on_readable);
  return 0;
}

/* After an error h is freed, at once or when its handles are closed. */
static int start(ph_http *h, const char *address) {
  h->listener = (ph__http_listener){
      .loop = h->loop, .ctx = h, .on_accept = on_accept, .on_handle_closed = on_handle_closed};
  int rc = ph__http_listen(&h->listener, address);
  if (rc < 0) {
    destroy(h);
    return rc;
  }
  h->open = PH__HTTP_LISTENER_HANDLES;
  rc = start_daemon(h);
  if (rc < 0) ph__http_unlisten(&h->listener);
  return rc;
}

int ph_http_new(ph_loop *l, const ph_http_config *cfg, ph_http **out) {
  ph_http *h = ph_zalloc(l->env, sizeof *h);
  if (!h) return PH_ENOMEM;
  h->loop = l;
  h->cfg = *cfg;
  ph_list_init(&h->requests);
  if (cfg->token && !(h->token = ph_strndup(l->env, cfg->token, strlen(cfg->token)))) {
    destroy(h);
    return PH_ENOMEM;
  }
  ph_loop_lock(l);
  int rc = start(h, cfg->listen);
  ph_loop_unlock(l);
  if (rc == 0) *out = h;
  return rc;
}

void ph_http_free(ph_http *h) {
  if (!h) return;
  ph_loop *l = h->loop;
  ph_loop_lock(l);
  PH_EACH(request, q, &h->requests, list)
    if (q->suspended) resume(h, q);
  uv_close((uv_handle_t *)&h->poll, on_closed);
  uv_close((uv_handle_t *)&h->timer, on_closed);
  ph__http_unlisten(&h->listener);
  MHD_stop_daemon(h->daemon);
  ph_loop_unlock(l);
}

/* ---- The interpreter's ----------------------------------------------------------------------- */

bool ph_http_take(ph_http *h, ph_http_request *out) {
  bool found = false;
  ph_loop_lock(h->loop);
  PH_EACH(request, q, &h->requests, list) {
    if (found || !q->suspended || q->taken) continue;
    found = q->taken = true;
    *out = q->r;
  }
  ph_loop_unlock(h->loop);
  return found;
}

void ph_http_reply(ph_http *h, uint64_t number, const ph_http_answer *a) {
  ph_loop_lock(h->loop);
  PH_EACH(request, q, &h->requests, list) {
    if (q->r.number != number || !q->suspended) continue;
    answer(q, a);
    if (!q->response) answer_text(q, MHD_HTTP_SERVICE_UNAVAILABLE, "out of memory\n");
    resume(h, q);
    run(h); /* sends it: nothing else tells the daemon of a resumed connection */
    break;
  }
  ph_loop_unlock(h->loop);
}
