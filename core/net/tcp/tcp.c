/* The transport: connections, the listener. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

enum {
  READS = 4,    /* of one connection, one after the other */
  ACCEPTS = 16, /* in one callback */
  BACKLOG = 512,
  FLUSH_MS = 1000,   /* how long a closed connection may take to send the rest */
  RELISTEN_MS = 100, /* pause of a listener that can neither accept nor refuse */
  KEEP_MS = 5000     /* how often a node looks for its discovery file */
};

/* ---- sockets ---- */

static void on_sock_closed(uv_handle_t *h) {
  ph__sock *s = h->data;
  ph_free(s->tcp->env, s);
}

static void sock_close(ph__sock *s) {
  s->c = NULL;
  uv_close((uv_handle_t *)&s->poll, on_sock_closed); /* takes fd out of the poll set at once */
  close(s->fd);
}

/* libuv aborts the process when there is no memory to double its table of descriptors. So this
 * looks first whether memory of that size can be had. */
static bool can_watch(ph__tcp *t, int fd) {
  if ((unsigned)fd < t->loop->uv.nwatchers) return true;
  void *room = ph_alloc(t->env, 2 * ((size_t)fd + 3) * sizeof(void *));
  ph_free(t->env, room);
  return room != NULL;
}

/* closes fd on failure */
static int sock_new(ph__tcp *t, int fd, ph__sock **out) {
  ph__sock *s = ph_zalloc(t->env, sizeof *s);
  int err = s && can_watch(t, fd) ? uv_poll_init(&t->loop->uv, &s->poll, fd) : UV_ENOMEM;
  if (err != 0) {
    ph_free(t->env, s);
    close(fd);
    return ph__addr_errno(-err);
  }
  s->poll.data = s;
  s->tcp = t;
  s->fd = fd;
  *out = s;
  return 0;
}

int ph__tcp_socket(int family) {
  ph_stdio_hold();
  int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  ph_stdio_release();
  return fd;
}

void ph__tcp_limit(ph__tcp *t) {
  if (t->limit_logged) return;
  t->limit_logged = true;
  ph_logf(t->env, PH_LOG_ERROR, "the limit of open files is reached: connections are refused");
}

/* ---- connections ---- */

static void on_poll(uv_poll_t *h, int status, int events);

void ph__conn_park(ph_conn *c, uint64_t due) {
  int err = ph_timer_start(&c->tcp->timers, &c->timer, due);
  (void)err; /* it has its place in the heap */
}

static void on_conn_timer(ph_timer *timer) {
  ph_conn *c = PH_CONTAINER(timer, ph_conn, timer);
  ph__conn_park(c, PH__PARKED); /* put back at once, while the heap has room */
  if (c->state == CONN_FLUSHING)
    ph__conn_free(c);
  else if (c->dial)
    ph__dial_timeout(c);
  else if (c->watched)
    ph__resend_look(c);
}

ph_conn *ph__conn_new(ph__tcp *t, ph__conn_state state, void *user) {
  ph_conn *c = ph_zalloc(t->env, sizeof *c);
  if (!c) return NULL;
  c->tcp = t;
  c->state = state;
  c->user = user;
  ph_timer_init(&c->timer, on_conn_timer);
  if (ph_timer_start(&t->timers, &c->timer, PH__PARKED) < 0) {
    ph_free(t->env, c);
    return NULL;
  }
  ph_buf_init(&c->out, t->env);
  ph_list_push(&t->conns, &c->link);
  return c;
}

void ph__conn_free(ph_conn *c) {
  ph__conn_detach(c);
  ph__dial_free(c);
  ph_timer_stop(&c->tcp->timers, &c->timer);
  ph_buf_deinit(&c->out);
  ph_list_remove(&c->link);
  ph_free(c->tcp->env, c);
}

void ph__conn_poll(ph_conn *c, int events) {
  uv_poll_start(&c->sock->poll, events, on_poll);
}

int ph__conn_attach(ph_conn *c, int fd, int events) {
  int one = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
  ph__resend_init(fd);
  int err = sock_new(c->tcp, fd, &c->sock);
  if (err < 0) return err;
  c->sock->c = c;
  ph__conn_poll(c, events);
  return 0;
}

void ph__conn_detach(ph_conn *c) {
  if (!c->sock) return;
  sock_close(c->sock);
  c->sock = NULL;
}

static void conn_over(ph_conn *c, int reason) {
  const ph_transport_events *ev = &c->tcp->t.ev;
  bool tell = c->state == CONN_OPEN;
  c->state = CONN_OVER;
  ph__conn_detach(c);
  if (tell) ev->on_close(ev->ctx, c, c->user, reason);
  ph__conn_free(c);
}

/* bytes the kernel took, or PH_EIO */
static ssize_t send_some(ph_conn *c, const uint8_t *p, size_t n) {
  ssize_t rc;
  do rc = send(c->sock->fd, p, n, MSG_NOSIGNAL | MSG_DONTWAIT);
  while (rc < 0 && errno == EINTR);
  if (rc >= 0) return rc;
  return errno == EAGAIN || errno == EWOULDBLOCK || errno == ENOBUFS || errno == ENOMEM ? 0
                                                                                        : PH_EIO;
}

/* The stream has ended in the middle, so no more may be written. The next read finds the end and
 * tells the user. */
static int conn_broken(ph_conn *c) {
  c->broken = true;
  ph_buf_reset(&c->out);
  shutdown(c->sock->fd, SHUT_RDWR);
  ph__conn_poll(c, UV_READABLE);
  return PH_ECLOSED;
}

static int op_write(ph_transport *, ph_conn *c, const void *p, size_t n) {
  if (c->dial) return PH_ENOCONN;
  if (c->state != CONN_OPEN || c->broken) return PH_ECLOSED;
  if (n == 0) return 0;
  c->tcp->loop->traffic++;
  ph__resend_write(c);
  size_t sent = 0;
  bool idle = ph_buf_size(&c->out) == 0;
  if (idle) {
    ssize_t rc = send_some(c, p, n);
    if (rc < 0) return conn_broken(c);
    sent = (size_t)rc;
    if (sent == n) return 0;
  }
  if (ph_buf_append(&c->out, (const uint8_t *)p + sent, n - sent) < 0)
    return sent ? conn_broken(c) : PH_ENOMEM;
  if (idle) ph__conn_poll(c, UV_READABLE | UV_WRITABLE);
  return 0;
}

static size_t op_queued(ph_transport *, ph_conn *c) {
  return ph_buf_size(&c->out);
}

static void writable(ph_conn *c) {
  ssize_t rc = send_some(c, ph_buf_at(&c->out), ph_buf_size(&c->out));
  if (rc < 0) {
    (void)conn_broken(c);
    return;
  }
  ph_buf_consume(&c->out, (size_t)rc);
  if (ph_buf_size(&c->out)) return;
  ph_buf_reset(&c->out);
  if (c->ended) {
    ph__conn_free(c);
    return;
  }
  ph__conn_poll(c, UV_READABLE);
  if (c->state == CONN_FLUSHING) {
    shutdown(c->sock->fd, SHUT_WR);
  } else {
    const ph_transport_events *ev = &c->tcp->t.ev;
    ev->on_drain(ev->ctx, c, c->user);
  }
}

/* to_the_end: the socket is broken and out of the poll set, what it still holds is read now */
static void readable(ph__sock *s, bool to_the_end) {
  ph__tcp *t = s->tcp;
  const ph_transport_events *ev = &t->t.ev;
  for (int i = 0; i < READS || to_the_end;) {
    ssize_t n = recv(s->fd, t->read_buf, sizeof t->read_buf, MSG_DONTWAIT);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && !to_the_end && (errno == EAGAIN || errno == EWOULDBLOCK)) return;
    if (n == 0 && s->c->state == CONN_FLUSHING && ph_buf_size(&s->c->out) && !to_the_end) {
      s->c->ended = true; /* the other side closes too, and still reads */
      ph__conn_poll(s->c, UV_WRITABLE);
      return;
    }
    if (n <= 0) {
      conn_over(s->c, n == 0 && !s->c->broken ? PH_ECLOSED : PH_EIO);
      return;
    }
    t->loop->traffic++;
    i++;
    ph__resend_read(s->c);
    if (s->c->state == CONN_OPEN) ev->on_data(ev->ctx, s->c, s->c->user, t->read_buf, (size_t)n);
    if (!s->c) return; /* closed by its user */
    if ((size_t)n < sizeof t->read_buf && !to_the_end) return;
  }
}

static void on_poll(uv_poll_t *h, int status, int events) {
  ph__sock *s = h->data;
  if (!s->c) return;
  if (s->c->state == CONN_CONNECTING) {
    ph__dial_ready(s->c);
    return;
  }
  if (status == 0 && (events & UV_WRITABLE) && ph_buf_size(&s->c->out)) writable(s->c);
  if (s->c && (status < 0 || (events & UV_READABLE))) readable(s, status < 0);
}

/* A socket closed with unread bytes in it sends a reset, which can overtake what was written: so a
 * flushing close sends an end, reads until the other side's, and only then closes. */
static void op_close(ph_transport *, ph_conn *c, int flush) {
  if (c->state == CONN_OVER || c->state == CONN_FLUSHING) return;
  if (!flush || c->dial || c->broken) {
    ph__conn_free(c);
    return;
  }
  c->state = CONN_FLUSHING;
  c->user = NULL;
  ph__conn_park(c, ph_due(c->tcp->env, FLUSH_MS));
  if (ph_buf_size(&c->out) == 0) shutdown(c->sock->fd, SHUT_WR);
}

bool ph__tcp_flushing(const ph__tcp *t) {
  PH_EACH(const ph_conn, c, &t->conns, link)
    if (c->state == CONN_FLUSHING && ph_buf_size(&c->out)) return true;
  return false;
}

static void op_remote(ph_transport *, ph_conn *c, char *out, size_t size) {
  struct sockaddr_storage ss;
  socklen_t n = sizeof ss;
  memset(&ss, 0, sizeof ss);
  if (!c->sock || getpeername(c->sock->fd, (struct sockaddr *)&ss, &n) < 0 ||
      getnameinfo((struct sockaddr *)&ss, n, out, (socklen_t)size, NULL, 0, NI_NUMERICHOST) != 0)
    out[0] = '\0';
}

static bool has_hung_up(const ph_conn *c) {
  struct pollfd p = {.fd = c->sock->fd, .events = POLLRDHUP};
  return poll(&p, 1, 0) == 1;
}

static int op_check_user(ph_transport *tr, ph_conn *c, bool only_asks, const char **why) {
  uid_t owner, self = geteuid();
  int err = ph__peer_owner(c->sock->fd, PH__OWNER_DIAG | PH__OWNER_PROC, &owner);
  if (err == PH_EFILES) {
    ph__tcp_limit(PH_CONTAINER(tr, ph__tcp, t));
    return err;
  }
  if (err == 0 && (owner == self || owner == 0 || (only_asks && self == 0))) return 0;
  if (err == PH_ENOTFOUND && has_hung_up(c)) return PH_ECLOSED;
  *why = err == 0                 ? "it runs as another user"
         : err == PH_EUNREACHABLE ? "it is not on loopback"
                                  : "its user cannot be determined";
  return PH_ECOOKIE;
}

static bool op_is_loopback(ph_transport *, ph_conn *c) {
  return ph__peer_is_loopback(c->sock->fd);
}

/* ---- the listener ---- */

static int open_spare(void) {
  ph_stdio_hold();
  int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
  ph_stdio_release();
  return fd;
}

static int accept_one(ph__tcp *t) {
  ph_stdio_hold();
  int fd = accept4(t->listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
  ph_stdio_release();
  return fd;
}

static void accepted(ph__tcp *t, int fd) {
  const ph_transport_events *ev = &t->t.ev;
  ph_conn *c = ph__conn_new(t, CONN_OPEN, NULL);
  if (!c) {
    close(fd);
    return;
  }
  if (ph__conn_attach(c, fd, UV_READABLE) < 0) {
    ph__conn_free(c);
    return;
  }
  ph__sock *s = c->sock;
  t->loop->traffic++;
  void *user = ev->on_accept(ev->ctx, c);
  if (s->c != c) return; /* closed by its user, or flushing */
  c->user = user;
  if (!user) op_close(&t->t, c, 0);
}

static void on_listener(uv_poll_t *h, int status, int events);

static void on_relisten(ph_timer *timer) {
  ph__tcp *t = PH_CONTAINER(timer, ph__tcp, relisten);
  int err = ph_timer_start(&t->timers, timer, PH__PARKED);
  (void)err; /* takes its place in the heap back */
  if (t->spare < 0) t->spare = open_spare();
  if (t->listener) uv_poll_start(&t->listener->poll, UV_READABLE, on_listener);
}

/* No file is left to accept with. A connection left waiting would keep the listener readable and
 * the loop spinning: it is taken with the spare file and closed, so that its dialler knows. */
static void refuse(ph__tcp *t) {
  ph__tcp_limit(t);
  if (t->spare >= 0) {
    close(t->spare);
    int fd = accept_one(t);
    if (fd >= 0) close(fd);
    t->spare = open_spare();
    if (fd >= 0 || t->spare >= 0) return;
  }
  uv_poll_stop(&t->listener->poll);
  int err = ph_timer_start(&t->timers, &t->relisten, ph_due(t->env, RELISTEN_MS));
  (void)err; /* it has its place in the heap */
}

static void on_listener(uv_poll_t *h, int, int) {
  ph__sock *s = h->data;
  ph__tcp *t = s->tcp;
  for (int i = 0; i < ACCEPTS && t->listener == s; i++) {
    int fd = accept_one(t);
    if (fd >= 0) {
      accepted(t, fd);
    } else if (errno == EMFILE || errno == ENFILE) {
      refuse(t);
      return;
    } else if (errno != EINTR && errno != ECONNABORTED) {
      return;
    }
  }
}

static int bind_one(ph__tcp *t, const struct addrinfo *ai, bool reuses_port, int *out) {
  int fd = ph__tcp_socket(ai->ai_family), one = 1;
  if (fd < 0) {
    if (errno == EMFILE || errno == ENFILE) ph__tcp_limit(t);
    return errno;
  }
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
  if (reuses_port) setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, sizeof one);
  if (bind(fd, ai->ai_addr, ai->ai_addrlen) < 0 || listen(fd, BACKLOG) < 0) {
    int err = errno;
    close(fd);
    return err;
  }
  *out = fd;
  return 0;
}

int ph__tcp_listener(ph__tcp *t, const char *address, bool reuses_port, int *out) {
  char host[PH__HOST_SIZE], port[PH__PORT_SIZE];
  struct addrinfo *list;
  int err = ph__addr_split(address, host, port);
  if (err == 0) err = ph__addr_find(host, port, AI_PASSIVE, &list);
  if (err < 0) return err;
  int failure = 0;
  *out = -1;
  for (const struct addrinfo *ai = list; ai && *out < 0; ai = ai->ai_next)
    failure = bind_one(t, ai, reuses_port, out);
  freeaddrinfo(list);
  if (*out >= 0) return 0;
  ph_logf(t->env, PH_LOG_WARN, "cannot listen on %s: %s", address, strerror(failure));
  return ph__addr_errno(failure);
}

static int op_listen(ph_transport *tr, const char *address, char *bound, size_t bound_size) {
  ph__tcp *t = PH_CONTAINER(tr, ph__tcp, t);
  int fd;
  if (t->listener) return PH_EINVAL;
  int err = ph__tcp_listener(t, address, false, &fd);
  if (err < 0) return err;
  struct sockaddr_storage ss;
  socklen_t n = sizeof ss;
  err = getsockname(fd, (struct sockaddr *)&ss, &n) < 0
            ? PH_EIO
            : ph__addr_format((struct sockaddr *)&ss, bound, bound_size);
  if (err < 0) {
    close(fd);
    return err;
  }
  ph__limit_segments(t, fd, (struct sockaddr *)&ss);
  err = sock_new(t, fd, &t->listener);
  if (err < 0) return err;
  if (t->spare < 0) t->spare = open_spare();
  uv_poll_start(&t->listener->poll, UV_READABLE, on_listener);
  return 0;
}

static void op_unlisten(ph_transport *tr) {
  ph__tcp *t = PH_CONTAINER(tr, ph__tcp, t);
  if (t->listener) sock_close(t->listener);
  t->listener = NULL;
  if (t->spare >= 0) close(t->spare);
  t->spare = -1;
}

/* ---- names ---- */

/* Once, and not at once: the process that this one replaces may take a moment to end. */
static void look_for_rival(ph__tcp *t) {
  long pid = t->alone ? 0 : ph__discovery_rival(t->dir, t->announced);
  t->alone = true;
  if (pid)
    ph_logf(t->env, PH_LOG_WARN,
            "process %ld of this host is called %s too: a cluster accepts only one of them", pid,
            t->announced);
}

static void on_keep(ph_timer *timer) {
  ph__tcp *t = PH_CONTAINER(timer, ph__tcp, keep);
  if (t->announced) {
    ph_stdio_hold();
    look_for_rival(t);
    t->announcement = ph__discovery_keep(t->dir, t->announced, t->announced_at, t->announcement);
    ph_stdio_release();
  }
  int err = ph_timer_start(&t->timers, timer, t->announced ? ph_due(t->env, KEEP_MS) : PH__PARKED);
  (void)err; /* takes its place in the heap back */
}

static int put_file(ph__tcp *t, const char *name, const char *address) {
  int file = ph__discovery_put(t->dir, name, address);
  if (file == PH_EIO)
    ph_logf(t->env, PH_LOG_WARN,
            "%s cannot be written, or is accessible to other users; discovery by name is off",
            t->dir);
  return file;
}

static void forget(ph__tcp *t) {
  if (!t->announced) return;
  ph__discovery_remove(t->dir, t->announced, t->announcement);
  ph_free(t->env, t->announced);
  ph_free(t->env, t->announced_at);
  t->announced = t->announced_at = NULL;
}

static int announce(ph__tcp *t, const char *name, const char *address) {
  if (!name) {
    forget(t);
    return 0;
  }
  char *copy = ph_strndup(t->env, name, strlen(name));
  char *at = ph_strndup(t->env, address, strlen(address));
  int file = copy && at ? put_file(t, name, address) : PH_ENOMEM;
  if (file < 0) {
    ph_free(t->env, copy);
    ph_free(t->env, at);
    return file;
  }
  forget(t);
  t->announced = copy;
  t->announced_at = at;
  t->announcement = file;
  t->alone = false;
  int err = ph_timer_start(&t->timers, &t->keep, ph_due(t->env, KEEP_MS));
  (void)err; /* it has its place in the heap */
  return 0;
}

static int op_announce(ph_transport *tr, const char *name, const char *address) {
  ph_stdio_hold();
  int err = announce(PH_CONTAINER(tr, ph__tcp, t), name, address);
  ph_stdio_release();
  return err;
}

/* ---- life ---- */

static const ph_transport_ops ops = {
    .listen = op_listen,
    .announce = op_announce,
    .dial = ph__dial_start,
    .write = op_write,
    .queued = op_queued,
    .close = op_close,
    .unlisten = op_unlisten,
    .remote = op_remote,
    .check_user = op_check_user,
    .is_loopback = op_is_loopback,
};

int ph__tcp_new(ph_loop *l, ph__tcp **out) {
  ph__tcp *t = ph_zalloc(l->env, sizeof *t);
  if (!t) return PH_ENOMEM;
  t->t.ops = &ops;
  t->loop = l;
  t->env = l->env;
  t->spare = -1;
  t->max_segment = PH__DEFAULT_SEGMENT;
  ph_list_init(&t->conns);
  ph_list_init(&t->jobs);
  ph_timers_init(&t->timers, l->env);
  ph_timer_init(&t->relisten, on_relisten);
  ph_timer_init(&t->keep, on_keep);
  if (ph_timer_start(&t->timers, &t->relisten, PH__PARKED) < 0 ||
      ph_timer_start(&t->timers, &t->keep, PH__PARKED) < 0) {
    ph_timers_deinit(&t->timers);
    ph_free(l->env, t);
    return PH_ENOMEM;
  }
  ph__discovery_dir(t->dir, sizeof t->dir);
  *out = t;
  return 0;
}

void ph__tcp_shut(ph__tcp *t) {
  int err = op_announce(&t->t, NULL, NULL);
  (void)err; /* forgetting a name does not fail */
  op_unlisten(&t->t);
  while (!ph_list_empty(&t->conns)) ph__conn_free(PH_CONTAINER(t->conns.next, ph_conn, link));
  ph__resolve_shut(t);
}

void ph__tcp_free(ph__tcp *t) {
  ph_timers_deinit(&t->timers);
  ph_free(t->env, t);
}
