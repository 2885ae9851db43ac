#include "net/tcp/httpd.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/select.h>
#include <unistd.h>

#include "base/index.h"
#include "base/invariant.h"
#include "net/tcp/httpd_head.h"
#include "net/tcp/tcp_int.h"
#include "net/tcp/traffic.h"

enum {
  CONNECTION_BYTES = 32 * 1024, /* the library's buffer, of which a request's head may fill half */
  SMALL_BYTES = 4096,           /* a transfer of this size is never aborted to make room */
  PROGRESS_BYTES = 16 * 1024,   /* a transfer that moves so much gets another timeout */
  ROUNDS = 8                    /* of the library in one run; each takes one step a connection */
};

typedef enum conn_state {
  IDLE,
  READING_HEAD,
  READING_BODY,
  /* The request is complete. The library must note that before the suspension, or else it would
   * read on resuming, and drop the response to a client that has shut down its own side. */
  COMPLETE,
  SUSPENDED, /* until the owner answers. The library never closes such a connection */
  WRITING,
  CLOSING
} conn_state;

typedef struct share { /* of max_buffered: the transfers of one owner */
  uint64_t owner;
  size_t buffered; /* their sum, which is not 0 */
} share;

typedef struct conn {
  ph_httpd_request request;
  conn_state state;
  struct MHD_Connection *mhd;
  int fd;
  ph_list link; /* in ph_httpd.ready or .taken while SUSPENDED, otherwise in .timed */
  uint64_t due;
  ph__traffic traffic; /* when `due` last passed */
  ph_list transfer;    /* in ph_httpd.transfers while `buffered` is not 0 */
  size_t buffered;
  share *share; /* includes `buffered`; NULL while that is 0 */
  struct MHD_Response *response;
  unsigned status;
  bool sends_file;
  bool is_own_user; /* false: not known to be */
} conn;

struct ph_httpd {
  ph_env env;
  ph_httpd_config cfg;
  ph_httpd_info info;
  struct MHD_Daemon *daemon;
  ph_list ready, taken;
  ph_list timed;     /* ordered by `due` */
  ph_list transfers; /* the oldest first */
  size_t buffered;   /* their sum */
  ph_index shares;   /* that sum, by owner */
  uint64_t seed;
  ph_buf rejections; /* of ph_httpd_rejection */
};

/* ---- Connections ----------------------------------------------------------------------------- */

static inline bool may_enter(conn_state from, conn_state to) {
  return to == CLOSING || to == from + 1 || (from == WRITING && to == IDLE);
}

static bool is_exchange(conn_state state) {
  return state != IDLE && state != CLOSING;
}

static bool has_owner(const void *item, const void *owner) {
  return ((const share *)item)->owner == *(const uint64_t *)owner;
}

static share *find_share(const ph_httpd *h, uint64_t owner) {
  return ph_index_find(&h->shares, ph_hash64(owner), has_owner, &owner);
}

static void set_buffered(ph_httpd *h, conn *c, size_t bytes) {
  h->buffered += bytes - c->buffered;
  c->share->buffered += bytes - c->buffered;
  c->buffered = bytes;
}

/* The caller then sets the transfer's size. False: no memory. */
static bool begin_transfer(ph_httpd *h, conn *c, uint64_t owner) {
  PH_ASSERT(!c->share);
  c->share = find_share(h, owner);
  if (!c->share) c->share = ph_index_new(&h->shares, ph_hash64(owner), sizeof *c->share);
  if (!c->share) return false;
  c->share->owner = owner;
  ph_list_push(&h->transfers, &c->transfer);
  return true;
}

static void end_transfer(ph_httpd *h, conn *c) {
  set_buffered(h, c, 0);
  ph_list_remove(&c->transfer);
  if (c->share->buffered == 0) {
    ph_index_remove(&h->shares, ph_hash64(c->share->owner), c->share);
    ph_free(&h->env, c->share);
  }
  c->share = NULL;
}

static void start_timeout(ph_httpd *h, conn *c) {
  c->due = ph_now(&h->env) + h->cfg.timeout;
  ph_list_push(&h->timed, &c->link);
}

static void clear_exchange(ph_httpd *h, conn *c) {
  ph_free(&h->env, c->request.target);
  c->request.target = NULL;
  ph_buf_deinit(&c->request.body);
  if (c->response) MHD_destroy_response(c->response);
  c->response = NULL;
  if (c->sends_file) h->info.descriptors--;
  c->sends_file = false;
}

static void enter(ph_httpd *h, conn *c, conn_state state) {
  PH_ASSERT(may_enter(c->state, state));
  if (c->state == SUSPENDED) MHD_resume_connection(c->mhd);
  h->info.exchanges = h->info.exchanges - is_exchange(c->state) + is_exchange(state);
  c->state = state;
  if (c->share) end_transfer(h, c);
  if (!is_exchange(state)) clear_exchange(h, c);
  if (state == READING_BODY) return; /* the head and the body share one timeout */
  ph_list_remove(&c->link);
  if (state == SUSPENDED) {
    MHD_suspend_connection(c->mhd);
    ph_list_push(&h->ready, &c->link);
  } else {
    start_timeout(h, c);
  }
}

/* The library then sees a hang-up, and closes the socket. */
static void abort_conn(ph_httpd *h, conn *c) {
  shutdown(c->fd, SHUT_RDWR);
  enter(h, c, CLOSING);
}

/* Progress is measured only here, so quick requests pay nothing for it. A stalled transfer may
 * therefore last for two timeouts. */
static void expire(ph_httpd *h, conn *c) {
  ph__traffic before = c->traffic;
  c->traffic = ph__traffic_of(c->fd);
  bool is_receiving =
      c->state == READING_BODY && c->traffic.received >= before.received + PROGRESS_BYTES;
  bool is_sending =
      c->state == WRITING && c->traffic.delivered >= before.delivered + PROGRESS_BYTES;
  if (is_receiving || is_sending) {
    ph_list_remove(&c->link);
    start_timeout(h, c);
  } else {
    abort_conn(h, c);
  }
}

/* A library of the program may use select(2), which cannot watch descriptors from FD_SETSIZE on. So
 * clients leave half of the lower ones free, if the limit on files permits that. */
static int spare_low_descriptor(int fd) {
  if (fd < FD_SETSIZE / 2 || fd >= FD_SETSIZE) return fd;
  int high = fcntl(fd, F_DUPFD_CLOEXEC, FD_SETSIZE);
  if (high < 0) return fd;
  close(fd);
  return high;
}

static int duplicate(int fd) {
  return spare_low_descriptor(fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
}

/* With MHD_USE_TURBO the library closes its descriptor without a shutdown, so the copy works on. */
static int detach(ph_httpd *h, conn *c) {
  enter(h, c, CLOSING);
  return duplicate(c->fd);
}

/* The library cannot answer in the middle of a body. And if it closed a socket with unread data,
 * the client might get a reset instead of the status. */
static void reject(ph_httpd *h, conn *c, unsigned status) {
  ph_httpd_rejection r = {detach(h, c), status};
  if (r.fd >= 0 && ph_buf_append(&h->rejections, &r, sizeof r) == 0) return;
  if (r.fd >= 0) close(r.fd);
  abort_conn(h, c);
}

/* The oldest transfer gives way, so that stalled clients cannot keep others out. But one owner must
 * not push out everybody else's transfers, so a large share comes first. */
static conn *choose_victim(ph_httpd *h, const conn *spared) {
  conn *victim = NULL;
  size_t largest = h->cfg.max_buffered / 4;
  PH_EACH(conn, c, &h->transfers, transfer) {
    size_t held = c->share->buffered;
    if (c == spared || (victim && held <= largest)) continue;
    victim = c;
    if (held > largest) largest = held;
  }
  return victim;
}

static void buffer(ph_httpd *h, conn *c, size_t bytes) {
  conn *victim;
  set_buffered(h, c, bytes);
  while (h->buffered > h->cfg.max_buffered && (victim = choose_victim(h, c))) {
    if (victim->state == READING_BODY)
      reject(h, victim, MHD_HTTP_SERVICE_UNAVAILABLE);
    else
      abort_conn(h, victim);
  }
}

/* ---- Reading a request ----------------------------------------------------------------------- */

void ph_httpd_each_header(ph_httpd_request *r, ph_httpd_header_fn *fn, void *ctx) {
  ph__httpd_each_header(PH_CONTAINER(r, conn, request)->mhd, fn, ctx);
}

bool ph_httpd_is_own_user(ph_httpd_request *r) {
  conn *c = PH_CONTAINER(r, conn, request);
  uid_t user;
  if (!c->is_own_user && ph__peer_owner(c->fd, PH__OWNER_DIAG | PH__OWNER_PROC, &user) == 0)
    c->is_own_user = user == 0 || user == geteuid();
  return c->is_own_user;
}

static void read_head(ph_httpd *h, conn *c) {
  unsigned long long length;
  if (!ph__httpd_is_valid_head(c->mhd, c->request.method, c->request.version, &length))
    reject(h, c, MHD_HTTP_BAD_REQUEST);
  else if (length > h->cfg.max_body)
    reject(h, c, 413);
  else
    enter(h, c, READING_BODY);
}

static void note_owner(void *owner, const char *name, const char *value) {
  uint64_t *hash = owner;
  if (strcasecmp(name, "Authorization") == 0) *hash = ph_hash(value, strlen(value), *hash);
}

static uint64_t owner_of_body(const ph_httpd *h, conn *c) {
  uint64_t owner = h->seed;
  ph_httpd_each_header(&c->request, note_owner, &owner);
  return owner;
}

static void buffer_body(ph_httpd *h, conn *c) {
  if (c->request.body.cap <= SMALL_BYTES) return;
  if (c->share || begin_transfer(h, c, owner_of_body(h, c)))
    buffer(h, c, c->request.body.cap);
  else
    reject(h, c, MHD_HTTP_SERVICE_UNAVAILABLE);
}

static void read_body(ph_httpd *h, conn *c, const char *data, size_t size) {
  ph_buf *body = &c->request.body;
  if (size == 0)
    enter(h, c, COMPLETE);
  else if (size > h->cfg.max_body - ph_buf_size(body))
    reject(h, c, 413);
  else if (ph_buf_append(body, data, size) < 0)
    reject(h, c, MHD_HTTP_SERVICE_UNAVAILABLE);
  else
    buffer_body(h, c);
}

/* ---- Callbacks of the library ---------------------------------------------------------------- */

static void format_peer(conn *c) {
  const struct sockaddr *peer =
      MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
  const struct in6_addr *v6 = &((const struct sockaddr_in6 *)peer)->sin6_addr;
  char *text = c->request.peer;
  if (peer->sa_family == AF_INET)
    inet_ntop(AF_INET, &((const struct sockaddr_in *)peer)->sin_addr, text, PH_HTTPD_PEER);
  else if (IN6_IS_ADDR_V4MAPPED(v6))
    inet_ntop(AF_INET, v6->s6_addr + 12, text, PH_HTTPD_PEER);
  else
    inet_ntop(AF_INET6, v6, text, PH_HTTPD_PEER);
}

static void on_connection(void *ctx, struct MHD_Connection *mhd, void **slot,
                          enum MHD_ConnectionNotificationCode code) {
  ph_httpd *h = ctx;
  conn *c = *slot;
  if (code == MHD_CONNECTION_NOTIFY_STARTED) {
    int fd = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    *slot = c = ph_alloc(&h->env, sizeof *c);
    if (!c) {
      shutdown(fd, SHUT_RDWR);
      return;
    }
    *c = (conn){.state = IDLE, .mhd = mhd, .fd = fd};
    ph_buf_init(&c->request.body, &h->env);
    format_peer(c);
    start_timeout(h, c);
    h->info.descriptors++;
  } else if (c) {
    PH_ASSERT(c->state != SUSPENDED);
    enter(h, c, CLOSING);
    ph_list_remove(&c->link);
    ph_free(&h->env, c);
    h->info.descriptors--;
  }
}

/* Only this callback sees the target before "%2F" and "%00" are decoded. Returns the request's
 * slot. */
static void *on_target(void *ctx, char *target, struct MHD_Connection *mhd) {
  ph_httpd *h = ctx;
  conn *c = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
  if (!c || !target || c->state != IDLE) return NULL;
  c->request.target = ph_strndup(&h->env, target, strlen(target));
  enter(h, c, c->request.target ? READING_HEAD : CLOSING);
  ph__httpd_limit_parsing(mhd, target);
  return c;
}

/* Called after the head, for each part of the body, and then in each round until there is a
 * response. */
static enum MHD_Result on_request(void *ctx, struct MHD_Connection *mhd, const char *,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **slot) {
  ph_httpd *h = ctx;
  conn *c = *slot;
  if (!c) return MHD_NO;
  c->request.method = method;
  c->request.version = version;
  switch (c->state) {
  case READING_HEAD:
    read_head(h, c);
    break;
  case READING_BODY:
    read_body(h, c, data, *size);
    break;
  case COMPLETE:
    enter(h, c, SUSPENDED);
    break;
  case WRITING:
    return MHD_queue_response(mhd, c->status, c->response);
  default:
    break;
  }
  *size = 0;
  return c->state == CLOSING ? MHD_NO : MHD_YES;
}

static void on_completed(void *ctx, struct MHD_Connection *, void **slot,
                         enum MHD_RequestTerminationCode) {
  conn *c = *slot;
  if (!c) return;
  PH_ASSERT(c->state != SUSPENDED);
  enter(ctx, c, c->state == WRITING ? IDLE : CLOSING);
  *slot = NULL;
}

/* ---- Serving --------------------------------------------------------------------------------- */

bool ph_httpd_accept(ph_httpd *h, size_t most) {
  int err = 0;
  ph_stdio_hold();
  for (size_t i = 0; i < most && !err; i++) {
    struct sockaddr_storage from;
    socklen_t n = sizeof from;
    int fd = accept4(h->info.listener, (struct sockaddr *)&from, &n, SOCK_NONBLOCK | SOCK_CLOEXEC);
    fd = spare_low_descriptor(fd);
    if (fd < 0)
      err = errno;
    else
      MHD_add_connection(h->daemon, fd, (struct sockaddr *)&from, n); /* always takes fd */
  }
  ph_stdio_release();
  return err != EMFILE && err != ENFILE && err != ENOMEM && err != ENOBUFS;
}

uint64_t ph_httpd_run(ph_httpd *h) {
  uint64_t now = ph_now(&h->env);
  bool has_work = true;
  for (int i = 0; i < ROUNDS && has_work; i++) {
    MHD_UNSIGNED_LONG_LONG ms;
    MHD_run(h->daemon);
    has_work = MHD_get_timeout(h->daemon, &ms) == MHD_YES && ms == 0;
  }
  conn *first;
  while ((first = PH_FIRST(conn, &h->timed, link)) && first->due <= now) expire(h, first);
  if (has_work) return 0;
  return first ? first->due - now : h->cfg.timeout;
}

ph_httpd_request *ph_httpd_take(ph_httpd *h) {
  conn *c = PH_POP(conn, &h->ready, link);
  if (!c) return NULL;
  ph_list_push(&h->taken, &c->link);
  return &c->request;
}

bool ph_httpd_take_rejection(ph_httpd *h, ph_httpd_rejection *out) {
  if (ph_buf_size(&h->rejections) == 0) return false;
  memcpy(out, ph_buf_at(&h->rejections), sizeof *out);
  ph_buf_consume(&h->rejections, sizeof *out);
  return true;
}

static struct MHD_Response *file_response(const ph_httpd_file *file) {
  int fd = duplicate(file->fd);
  if (fd < 0) return NULL;
  struct MHD_Response *response =
      MHD_create_response_from_fd_at_offset64(file->size, fd, file->offset);
  if (!response) close(fd);
  return response;
}

static ssize_t read_nothing(void *, uint64_t, char *, size_t) {
  return MHD_CONTENT_READER_END_OF_STREAM;
}

/* The Content-Length of a 304 must be that of the unchanged content (RFC 9110, 8.6), and
 * libmicrohttpd omits it only for an unknown size. Version 0.9.75 would then send a last chunk,
 * which a 304 must not have. Without chunks it closes the connection after the response. */
static struct MHD_Response *not_modified_response(void) {
  struct MHD_Response *response =
      MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1, read_nothing, NULL, NULL);
  if (response) MHD_set_response_options(response, MHD_RF_HTTP_1_0_COMPATIBLE_STRICT, MHD_RO_END);
  return response;
}

static struct MHD_Response *new_response(const ph_httpd_response *r) {
  if (r->file) return file_response(r->file);
  if (r->status == MHD_HTTP_NOT_MODIFIED) return not_modified_response();
  return MHD_create_response_from_buffer(r->size, (void *)r->body, MHD_RESPMEM_MUST_COPY);
}

static bool build_response(const ph_httpd *h, conn *c, const ph_httpd_response *r) {
  c->status = r->status;
  c->response = new_response(r);
  if (!c->response) return false;
  for (size_t i = 0; i < r->header_count; i++)
    if (!MHD_add_response_header(c->response, r->headers[i][0], r->headers[i][1])) return false;
  return h->info.listener >= 0 || MHD_add_response_header(c->response, "Connection", "close");
}

void ph_httpd_reply(ph_httpd *h, ph_httpd_request *r, const ph_httpd_response *response) {
  conn *c = PH_CONTAINER(r, conn, request);
  if (!response || !build_response(h, c, response)) {
    abort_conn(h, c);
    return;
  }
  enter(h, c, WRITING);
  c->sends_file = response->file != NULL;
  if (c->sends_file) h->info.descriptors++;
  if (response->size <= SMALL_BYTES) return;
  if (begin_transfer(h, c, response->owner))
    buffer(h, c, response->size);
  else
    abort_conn(h, c);
}

size_t ph_httpd_unsent(const ph_httpd *h, uint64_t owner) {
  const share *s = find_share(h, owner);
  return s ? s->buffered : 0;
}

int ph_httpd_detach(ph_httpd *h, ph_httpd_request *r) {
  return detach(h, PH_CONTAINER(r, conn, request));
}

/* ---- Starting and stopping ------------------------------------------------------------------- */

static int start_listener(ph_httpd *h, ph_loop *l, const char *address) {
  struct sockaddr_storage bound;
  socklen_t n = sizeof bound;
  ph_loop_lock(l);
  int rc = ph__tcp_listener(l->tcp, address, h->cfg.reuses_port, &h->info.listener);
  ph_loop_unlock(l);
  if (rc < 0) return rc;
  if (listen(h->info.listener, INT_MAX) < 0) return PH_EIO; /* the largest backlog of the system */
  if (getsockname(h->info.listener, (struct sockaddr *)&bound, &n) < 0) return PH_EIO;
  ph__limit_segments(l->tcp, h->info.listener, (struct sockaddr *)&bound);
  return ph__addr_format((struct sockaddr *)&bound, h->info.address, sizeof h->info.address);
}

/* Newer libraries, such as 1.0.10, parse every Cookie header despite ph__httpd_limit_parsing. They
 * need room for a copy, and for a record of each cookie. */
static size_t connection_bytes(void) {
  bool may_parse_cookies = strverscmp(MHD_get_version(), "1.0.2") > 0;
  return may_parse_cookies ? 2 * CONNECTION_BYTES : CONNECTION_BYTES;
}

static int start_daemon(ph_httpd *h) {
  unsigned flags =
      MHD_USE_EPOLL | MHD_USE_TURBO | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET;
  ph_stdio_hold();
  h->daemon = MHD_start_daemon(
      flags, 0, NULL, NULL, on_request, h, MHD_OPTION_URI_LOG_CALLBACK, on_target, h,
      MHD_OPTION_NOTIFY_CONNECTION, on_connection, h, MHD_OPTION_NOTIFY_COMPLETED, on_completed, h,
      MHD_OPTION_CONNECTION_LIMIT, (unsigned)INT_MAX, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
      connection_bytes(), MHD_OPTION_END);
  ph_stdio_release();
  if (!h->daemon) return ph__files_left(2) < 0 ? PH_EFILES : PH_ENOMEM;
  h->info.events = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
  return 0;
}

int ph_httpd_new(ph_loop *l, const ph_httpd_config *cfg, ph_httpd **out) {
  ph_httpd *h = ph_alloc(l->env, sizeof *h);
  if (!h) return PH_ENOMEM;
  *h = (ph_httpd){.env = *l->env, .cfg = *cfg, .info.listener = -1, .seed = ph_random64(l->env)};
  ph_list_init(&h->ready);
  ph_list_init(&h->taken);
  ph_list_init(&h->timed);
  ph_list_init(&h->transfers);
  ph_index_init(&h->shares, &h->env);
  ph_buf_init(&h->rejections, &h->env);
  int rc = start_listener(h, l, cfg->listen);
  if (rc == 0) rc = start_daemon(h);
  if (rc < 0)
    ph_httpd_free(h);
  else
    *out = h;
  return rc;
}

const ph_httpd_info *ph_httpd_get_info(const ph_httpd *h) {
  return &h->info;
}

void ph_httpd_drain(ph_httpd *h) {
  if (h->info.listener >= 0) close(h->info.listener);
  h->info.listener = -1;
}

void ph_httpd_free(ph_httpd *h) {
  ph_httpd_drain(h);
  ph_list_move(&h->taken, &h->ready);
  PH_EACH_SAFE(conn, c, &h->taken, link) abort_conn(h, c);
  if (h->daemon) MHD_stop_daemon(h->daemon);
  PH_ASSERT(h->info.descriptors == 0 && h->info.exchanges == 0 && h->buffered == 0);
  for (ph_httpd_rejection r; ph_httpd_take_rejection(h, &r);) close(r.fd);
  ph_buf_deinit(&h->rejections);
  ph_index_deinit(&h->shares);
  ph_env env = h->env;
  ph_free(&env, h);
}
