/* What the files of net/tcp share: the loop (loop.c, signal.c, standby.c, watch.c, outer.c), the
 * transport (tcp.c, dial.c), names (address.c, resolve.c, discovery.c).
 *
 * Sockets are read and written by phub itself under uv_poll, not through libuv's streams: so every
 * write carries MSG_NOSIGNAL (SIGPIPE is never raised, on neither thread), a send goes to the
 * kernel at once, and nothing of a connection is allocated by libuv. */
#ifndef PH_NET_TCP_INT_H
#define PH_NET_TCP_INT_H

#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <uv.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/timer.h"
#include "net/tcp/loop.h"

typedef struct ph__tcp ph__tcp;

typedef struct ph__preempt ph__preempt;

struct ph__preempt {
  void (*interrupt)(void *ctx); /* NULL: no preemption */
  void *ctx;

  void (*volatile sample)(void *ctx, int count); /* NULL: no sampling */
  void *sample_ctx;
  timer_t sample_timer;

  /* written by the interpreter's thread */
  _Atomic uint64_t slice;  /* odd: one is under way */
  _Atomic uint64_t length; /* ns */
  _Atomic uint64_t due;    /* when somebody else wants the interpreter */
  atomic_bool stirred;     /* `due` may have become earlier */
  atomic_bool armed;
  _Atomic pid_t thread;
  _Atomic clockid_t clock; /* its CPU time */
  ph__preempt *outer;      /* the slice of another loop that this one is inside */

  _Atomic pid_t known;    /* `thread`, or 0 if the next slice has to check its signal mask */
  _Atomic uint64_t asked; /* the slice that a signal is on its way to, or 0 */
  atomic_bool unread; /* the standby has seen a readable socket since the interpreter's last poll */

  /* the standby's */
  uint64_t seen, since;           /* the slice it looks at, and the time when it first did */
  uint64_t last_cpu;              /* CPU time of the thread at the last look, */
  uint64_t looked_cpu, asked_cpu; /* ... and when the slice was last looked into, or asked */
  uint64_t asked_at;              /* the time when it last asked any slice */
  bool has_warned;                /* the log has said that preemption does not work */
};

typedef struct ph__blocked {
  void (*find)(void *ctx, ph_block *out); /* NULL: nothing is logged */
  void *ctx;

  /* the standby's */
  uint64_t looked;     /* the time of the last look */
  uint64_t seq, slice; /* what it saw, */
  uint64_t since;      /* ... and since when that may have been so */
  uint64_t next;       /* after how long it is looked into next, ns */
  bool rests;          /* the interpreter was in the loop of another program */
  bool blocks;         /* its end is logged */
  ph_block by;         /* what `find` has said */
} ph__blocked;

enum { PH__SIGNALS = 3 };

typedef struct ph__outer {
  int fd;             /* an epoll set of libuv's own descriptor and these two; -1: none */
  int bell, alarm;    /* an eventfd and a timerfd */
  uint64_t alarm_at;  /* what the alarm is set to, PH_NEVER: it is off */
  atomic_bool called; /* the bell was rung, and nobody has answered yet */
  atomic_bool away;   /* the interpreter's thread runs other code than phub's */
} ph__outer;

struct ph_loop {
  const ph_env *env;
  ph_transport *simulated; /* not NULL: of what follows, only locks, hooks and slices are used */
  uv_loop_t uv;
  uv_async_t async; /* ends a poll; a name was resolved */
  uv_timer_t timer;
  uint64_t armed; /* what `timer` stands for, PH_NEVER: stopped */
  uv_signal_t signals[PH__SIGNALS];
  bool takes[PH__SIGNALS]; /* those that are started */
  uv_poll_t watch;
  atomic_int watched; /* its descriptor; -1: none */
  bool unwatched;     /* until the interpreter is back */
  ph_loop_hooks hooks;
  ph__tcp *tcp;

  /* adaptive polling, the interpreter's alone */
  uint64_t traffic;       /* reads and writes so far */
  uint64_t traffic_spent; /* traffic that a poll has been granted for */
  int score;              /* polls are granted while it is positive */
  int penalty;            /* what the next yield to a busy core costs */

  pthread_mutex_t mutex; /* held by whoever runs the loop */
  atomic_bool wanted;    /* the interpreter waits for the mutex: the standby gives it back */
  atomic_bool woken;     /* ph_loop_wake since the last poll */
  void (*on_signal)(void *ctx, int signum);
  void *on_signal_ctx;
  uv_timer_t signal_timer;            /* for a signal that the interpreter has yet to act on */
  const ph_signal_fallback *fallback; /* NULL: there is none */
  pthread_t signal_thread;            /* the one that set the fallback */
  int signum;

  /* Odd: the interpreter is away. Bumped by it alone, on leaving and on entering the loop. */
  _Atomic uint64_t seq;
  bool has_standby;
  pthread_t standby;
  pthread_mutex_t nap; /* with cond: the standby sleeps under it, never works under it */
  pthread_cond_t cond;
  atomic_bool asleep; /* the standby waits without a timeout */
  atomic_bool stop;
  ph__preempt preempt;
  ph__blocked blocked;
  ph__outer outer;
};

/* ---- loop.c ---- */

/* one turn of the hooks and of the transport's timers */
void ph__loop_turn(ph_loop *l);
/* waits for events or for the next due time, at most until `until`; 0: does not wait */
void ph__loop_wait(ph_loop *l, uint64_t until);
uint64_t ph__loop_next(ph_loop *l); /* when a turn is due, ns */

/* ---- outer.c ---- */

void ph__outer_init(ph__outer *o);
void ph__outer_close(ph__outer *o);
/* Another program's loop runs, and nothing waits for this one that it should come for. */
bool ph__outer_rests(const ph_loop *l);

/* ---- watch.c ---- */

void ph__watch_again(ph_loop *l);    /* the interpreter is in the loop */
bool ph__watch_readable(ph_loop *l); /* any thread, without the mutex */
void ph__watch_close(ph_loop *l);

/* ---- signal.c ---- */

void ph__signals_init(ph_loop *l);
void ph__signals_close(ph_loop *l); /* gives them back, closes the handles */

/* ---- file_limit.c ---- */

enum { PH__FILES_MOST = 16 };
/* Can this process open n more files at the moment? 0, or why not. */
[[nodiscard]] int ph__files_left(int n);

/* ---- standby.c ---- */

int ph__standby_init(ph_loop *l);
void ph__standby_deinit(ph_loop *l);
/* takes the mutex, from the standby if need be */
void ph__loop_take(ph_loop *l);
void ph__loop_enter(ph_loop *l); /* the interpreter comes into the loop: takes the mutex */
void ph__loop_leave(ph_loop *l);

/* ---- preempt.c ---- */

void ph__preempt_install(ph_loop *l); /* the handler of SIGURG, unless it is there */
void ph__preempt_forget(ph_loop *l);  /* the loop is about to be freed, on this thread */
bool ph__preempt_waits(ph_loop *l, uint64_t now);
/* the standby's look: ns until it wants to look again; PH_NEVER: there is no preemption */
uint64_t ph__preempt_tick(ph_loop *l, uint64_t now);

/* ---- preempt_signal.c ---- */

/* A handler on a thread that has never been here must not make libc allocate the thread's
 * variables: in glibc those of the static block are there from its start. musl makes all of them at
 * once, and does not load a library that asks for the static block. */
#ifdef __GLIBC__
#define PH__IN_THREAD thread_local __attribute__((tls_model("initial-exec")))
#else
#define PH__IN_THREAD thread_local
#endif

/* Makes this the handler of SIGURG, unless it is already. Any thread. */
void ph__sigurg_claim(void (*handler)(int signum, siginfo_t *info, void *context));
/* Calls the handler that was displaced. */
void ph__sigurg_forward(int signum, siginfo_t *info, void *context);
void ph__sigurg_unblock(void);            /* on the calling thread */
bool ph__sigurg_is_blocked(pid_t thread); /* false if /proc cannot be read */
/* The beginning of a file in the thread's directory of /proc, or "" if it cannot be read. */
void ph__thread_file(pid_t thread, const char *name, char *text, size_t size);

/* ---- blocked.c ---- */

void ph__blocked_begin(ph_loop *l, uint64_t now); /* the standby begins: it knows nothing yet */
void ph__blocked_look(ph_loop *l, uint64_t now);  /* ... at each of its ticks */

/* ---- tcp.c ---- */

typedef struct ph__sock ph__sock;

/* A socket under uv_poll. Outlives its connection until libuv has closed the handle, so a callback
 * that ended its connection shows as c == NULL. */
struct ph__sock {
  uv_poll_t poll;
  ph__tcp *tcp;
  ph_conn *c; /* NULL: a listener, or a socket being closed */
  int fd;
};

typedef enum {
  CONN_FAILED,     /* a dial that failed inside `dial`: its timer tells */
  CONN_RESOLVING,  /* waits for a name */
  CONN_CONNECTING, /* one attempt under way */
  CONN_OPEN,
  CONN_FLUSHING, /* closed by its user: sends what is queued, reads only to see the end */
  CONN_OVER      /* its last callback runs */
} ph__conn_state;

typedef struct ph__job ph__job;

typedef struct ph__dial {
  struct addrinfo *list, *next; /* all addresses, the next to try */
  ph__job *job;                 /* while resolving */
  uint64_t deadline;
  int err; /* the most telling failure so far */
} ph__dial;

struct ph_conn {
  ph_list link; /* tcp.conns */
  ph__tcp *tcp;
  ph__sock *sock; /* NULL: none at the moment */
  ph__conn_state state;
  bool broken; /* a send failed: on_close is on its way */
  bool ended;  /* flushing, and the other side has sent its end */
  void *user;
  ph_buf out;       /* what the kernel has not yet taken */
  uint64_t arrived; /* see resend.c, ns */
  bool watched;     /* nothing comes back: the timer looks again soon */
  bool hurried;     /* TCP was told not to pause for long */
  ph_timer timer;   /* dial: end of the attempt; flush: end of the time to send the rest. Always in
                       the heap, so that arming it cannot fail */
  ph__dial *dial;   /* NULL once open */
};

#define PH__PARKED (PH_NEVER - 1)

struct ph__tcp {
  ph_transport t;
  ph_loop *loop;
  const ph_env *env;
  ph_timers timers;
  ph_list conns;
  ph__sock *listener;
  int spare;         /* given up to accept and close one connection at the limit of files */
  bool limit_logged; /* the limit of open files was logged */
  int max_segment;   /* bytes; 0: as the system chooses */
  ph_timer relisten; /* takes up accepting again; always in the heap */
  ph_list jobs;      /* names being resolved, in order of asking */
  int resolving;     /* threads at it */
  char dir[128];     /* of discovery files */
  char *announced;   /* name */
  char *announced_at;
  int announcement; /* the discovery file */
  bool alone;       /* nobody else has the name, or that was logged */
  ph_timer keep;    /* looks whether it is still there; always in the heap */
  uint8_t read_buf[64 * 1024];
};

[[nodiscard]] int ph__tcp_new(ph_loop *l, ph__tcp **out);
void ph__tcp_shut(ph__tcp *t); /* closes all; libuv's handles end in the loop's next turns */
void ph__tcp_free(ph__tcp *t);
bool ph__tcp_flushing(const ph__tcp *t); /* a closed connection still has bytes to send */

ph_conn *ph__conn_new(ph__tcp *t, ph__conn_state state, void *user);
void ph__conn_free(ph_conn *c); /* closes; calls nothing */
/* puts fd under uv_poll for c; the fd is closed on failure */
[[nodiscard]] int ph__conn_attach(ph_conn *c, int fd, int events);
void ph__conn_detach(ph_conn *c); /* closes its socket */
void ph__conn_poll(ph_conn *c, int events);
void ph__conn_park(ph_conn *c, uint64_t due);
[[nodiscard]] int ph__tcp_listener(ph__tcp *t, const char *address, bool reuses_port, int *out);
int ph__tcp_socket(int family); /* never 0, 1 or 2; negative: see errno */
void ph__tcp_limit(ph__tcp *t); /* logs, once, that the limit of open files is reached */

/* ---- owner.c ---- */

enum { PH__OWNER_DIAG = 1, PH__OWNER_PROC = 2 }; /* sources of the answer, tried in this order */
/* The user who owns the socket at the other end. PH_EUNREACHABLE: the peer is not on loopback;
 * PH_ENOTFOUND: no process holds that socket, or the kernel does not say; PH_EFILES */
[[nodiscard]] int ph__peer_owner(int fd, unsigned sources, uid_t *out);
bool ph__peer_is_loopback(int fd);

/* ---- resend.c ---- */

void ph__resend_init(int fd);
void ph__resend_write(ph_conn *c); /* it is about to be written to */
void ph__resend_read(ph_conn *c);  /* something has come */
void ph__resend_look(ph_conn *c);  /* the timer of a watched connection has fired */

/* ---- segment_size.c ---- */

enum { PH__DEFAULT_SEGMENT = 1220 }; /* bytes, as the default of a node's max_segment */

/* For a socket that listens at the address, or is about to connect to it. */
void ph__limit_segments(const ph__tcp *t, int fd, const struct sockaddr *address);

/* ---- dial.c ---- */

int ph__dial_start(ph_transport *tr, const char *target, uint64_t timeout_ms, void *user,
                   ph_conn **out);
void ph__dial_ready(ph_conn *c);   /* its socket is connected or has failed */
void ph__dial_timeout(ph_conn *c); /* its timer fired */
void ph__dial_free(ph_conn *c);
void ph__dial_resolved(ph_conn *c, struct addrinfo *list, int err);

/* ---- resolve.c ---- */

/* asks for the addresses of host and port on a thread of its own; answers ph__dial_resolved(c) */
[[nodiscard]] int ph__resolve(ph__tcp *t, ph_conn *c, const char *host, const char *port,
                              ph__job **out);
void ph__resolve_forget(ph__job *j);  /* no answer is wanted any more */
void ph__resolve_collect(ph__tcp *t); /* gives out the answers that have come */
void ph__resolve_shut(ph__tcp *t);

/* ---- address.c ---- */

enum { PH__HOST_SIZE = 256, PH__PORT_SIZE = 6 };
/* "host:port" or "[v6]:port" */
int ph__addr_split(const char *address, char host[PH__HOST_SIZE], char port[PH__PORT_SIZE]);
/* the addresses; flags as of getaddrinfo: without AI_NUMERICHOST it may wait for name servers */
int ph__addr_find(const char *host, const char *port, int flags, struct addrinfo **out);
int ph__addr_format(const struct sockaddr *sa, char *out, size_t size);
int ph__addr_errno(int err); /* PH_E* of an errno of a socket call */

/* ---- discovery.c ---- */

/* chooses the directory of discovery files, without making it */
void ph__discovery_dir(char *out, size_t size);
/* Announces the name and returns the file, which is to be held open until it is removed. PH_EIO: it
 * cannot be written. */
int ph__discovery_put(const char *dir, const char *name, const char *address);
/* Puts the file again when somebody has removed it; returns the one that is to be held now. */
int ph__discovery_keep(const char *dir, const char *name, const char *address, int held);
/* Another live process that has had the name for longer: its pid, or 0. */
long ph__discovery_rival(const char *dir, const char *name);
void ph__discovery_remove(const char *dir, const char *name, int held); /* closes it too */
/* the address of the live process that announced the name, or PH_ENOTFOUND */
int ph__discovery_find(const char *dir, const char *name, char *address, size_t size);

#endif
