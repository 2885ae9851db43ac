/* What the files of this folder share. */
#ifndef PH_PROC_PROC_INT_H
#define PH_PROC_PROC_INT_H

#include "cluster/cluster.h"
#include "proc/proc.h"
#include "wire/proto.h"

static inline ph_nodeent *ph__node_of(ph_sys *s, uint64_t id) { /* NULL: a forged number */
  return ph_sys_node_at(s, ph_id_node(id));
}

/* turn.c */
void ph__queues_init(ph_sys *s);
/* Takes the next runnable process. A process that ends while queued stays in its queue as a record
 * without behaviour. */
ph_proc *ph__rq_pop(ph_sys *s);

/* node.c */
int ph__nodes_init(ph_sys *s);
void ph__nodes_deinit(ph_sys *s);
/* A message to or from that node could not be kept, so its link will be reset. */
void ph__reset(ph_sys *s, ph_nodeent *e, const char *why);
void ph__lost(ph_sys *s, ph_nodeent *e); /* for want of memory */
void ph__reset_lossy(ph_sys *s);

/* proc.c */
ph_proc *ph__proc_at(ph_sys *s, uint64_t serial);
ph_ties *ph__ties(ph_proc *p);     /* makes them if need be; NULL: no memory */
void ph__ties_release(ph_proc *p); /* frees them if they are empty */

/* msg.c */
/* `mem`, memory of at least sizeof(ph_msg) from ph_alloc, becomes a message; NULL: new memory.
 * Only that can fail. References the reason. */
ph_msg *ph__msg_notice(ph_sys *s, void *mem, ph_class cls, ph_pid from, ph_ref ref,
                       ph_bytes *reason);
int ph__w_value(ph_sys *s, ph_buf *b, const ph_msg *m);
void ph__spares_end(ph_timer *t); /* ph_sys.spares.end */

/* link.c */
enum {
  PH_EXIT_SENT = 1,     /* by ph_signal, and not by a link */
  PH_EXIT_DISPLACES = 2 /* by a process that is displaced: see ph_is_displaced */
};
/* An exit signal that has arrived. `mem` (or NULL) as for ph__msg_notice, freed when not needed;
 * with it nothing can fail. */
int ph__exit_signal(ph_proc *to, ph_pid from, ph_bytes *reason, unsigned flags, void *mem);
/* A process that was sent an exit signal which ends it reads no call that comes later. The caller
 * gets noproc at once, as in OTP, so a call by id can go to the next instance. A stop waits for the
 * end.
 */
static inline bool ph__deaf(const ph_proc *p, ph_class cls) {
  return p->killed && cls == PH_C_CALL;
}
[[nodiscard]] int ph__link_add(ph_proc *p, ph_pid other, ph_nodeent *e, ph_link **out);
ph_link *ph__link_find(ph_proc *p, ph_pid other);
void ph__link_remove(ph_link *l, bool free_it); /* one side's record, out of all lists */
/* p has ended */
void ph__links_end(ph_proc *p, ph_bytes *reason);
/* the node went down or its link was reset */
void ph__links_lost(ph_sys *s, ph_nodeent *e);

/* monitor.c */
uint64_t ph__ref_hash(const ph_sys *s, ph_ref ref);
ph_refobj *ph__ref_find(ph_sys *s, ph_ref ref);
[[nodiscard]] int ph__ref_put(ph_sys *s, ph_refobj *o);
void ph__ref_remove(ph_sys *s, ph_refobj *o); /* out of the index and of all lists */
void ph__refobj_init(ph_refobj *o, ph_refkind kind, ph_ref ref, ph_pid target);
/* a remote node's monitor or call on the local p */
[[nodiscard]] int ph__remote_monitor(ph_sys *s, ph_nodeent *e, ph_proc *p, ph_ref ref,
                                     bool is_call);
/* the target of a monitor or call ended: DOWN, a frame, or a woken waiter */
void ph__watched_end(ph_sys *s, ph_refobj *o, ph_bytes *reason);
void ph__monitors_end(ph_proc *p, ph_bytes *reason);
void ph__monitors_lost(ph_sys *s, ph_nodeent *e);

/* wait.c */
void ph__waiter_end(ph_waiter *w, int err, ph_msg *m, ph_bytes *reason); /* needs no demonitor */
/* the call that awaits an answer with that serial, or NULL */
ph_waiter *ph__caller(ph_sys *s, uint64_t serial);
/* The node of that index answers the call. If the call went to another node, that one is told. */
void ph__call_answered(ph_waiter *w, uint32_t node, int err, ph_msg *m, ph_bytes *reason);
bool ph__run_woken(ph_sys *s);        /* true while more wait for their `done` */
void ph__run_turn(ph_sys *s);         /* one of those that wait for it: see ph_wait_turn */
void ph__waiter_forget(ph_waiter *w); /* the system ends; the index of refs is left alone */

/* after.c */
void ph__enqueue(ph_proc *p, ph_msg *m); /* like ph_deliver, but p does not become runnable */
void ph__after_free(ph_sys *s, ph_refobj *o);

typedef struct ph__dest { /* a process there: by serial, or by name when name != NULL */
  uint64_t serial;
  const char *name;
  size_t n;
} ph__dest;

/* flow.c */
enum { PH__MAILBOX_MAX = 256 * 1024 * 1024 };
typedef struct ph__throttle {
  struct ph__throttle *next; /* of the process */
  ph_list node;              /* in ph_nodeent.throttles */
  ph_proc *p;
  ph_nodeent *e;
  size_t n; /* of the registered name by which that node sends; 0: by pid */
  char name[];
} ph__throttle;
void ph__flow_arrived(ph_sys *s, ph_nodeent *e, ph_proc *p,
                      const ph__dest *by); /* a message from that node */
bool ph__flow_takes(const ph_proc *p);     /* there is room for a message from another node */
void ph__flow_taken(ph_proc *p);           /* a message left the mailbox */
void ph__flow_open(ph_proc *p);            /* who was held back may go on */
uint64_t ph__flow_key(const ph_nodeent *e,
                      const ph__dest *to); /* names a process there; no name is a pid */
static inline size_t ph__mailbox_size(const ph_proc *p) {
  return p->mailbox.bytes + p->mailbox.count * sizeof(ph_msg);
}
static inline bool ph__is_full_by_id(const ph_proc *p) {
  return p && ph__mailbox_size(p) >= PH_MAX_BY_ID_BYTES;
}
/* Makes ph__flow_waiters return a list for this local process, until its mailbox has room. */
[[nodiscard]] int ph__flow_block(ph_proc *p);
bool ph__flow_full(ph_sys *s, uint64_t key);
int ph__flow_told(ph_sys *s, ph_nodeent *e, const ph__dest *who, bool on);
ph_list *ph__flow_waiters(ph_sys *s, uint64_t key); /* NULL: there is room */
void ph__flow_deinit(ph_sys *s);
void ph__flow_lost(ph_sys *s, ph_nodeent *e, int err);

/* name.c */
void ph__names_end(ph_proc *p);

/* tell.c: frames to a node that is up */
enum { PH__BY_ID = 16 }; /* beside the class in SEND and CALL: ph_msg.by_id */
[[nodiscard]] int ph__tell_send(ph_sys *s, ph_nodeent *e, const ph__dest *to, const ph_msg *m);
[[nodiscard]] int ph__tell_call(ph_sys *s, ph_nodeent *e, const ph__dest *to, const ph_msg *m);
[[nodiscard]] int ph__tell_reply(ph_sys *s, ph_nodeent *e, ph_ref ref, const ph_msg *m);
[[nodiscard]] int ph__tell_monitor(ph_sys *s, ph_nodeent *e, const ph__dest *to, ph_pid watcher,
                                   ph_ref ref);
/* These have nobody to return an error to. */
void ph__tell_demonitor(ph_sys *s, ph_nodeent *e, ph_ref ref);
void ph__tell_down(ph_sys *s, ph_nodeent *e, ph_ref ref, ph_bytes *reason, uint64_t serial);
void ph__tell_refused(ph_sys *s, ph_nodeent *e, ph_ref ref, int err, ph_bytes *why);
[[nodiscard]] int ph__tell_xoff(ph_sys *s, ph_nodeent *e, const ph__dest *who, bool on);
[[nodiscard]] int ph__tell_link(ph_sys *s, ph_nodeent *e, uint64_t to, ph_pid from);
void ph__tell_unlink(ph_sys *s, ph_nodeent *e, uint64_t to, ph_pid from);
[[nodiscard]] int ph__tell_exit(ph_sys *s, ph_nodeent *e, uint64_t to, ph_pid from, unsigned flags,
                                ph_bytes *reason);
/* The same, for a signal that must arrive: when it cannot be sent, the link is reset. */
void ph__tell_exit_surely(ph_sys *s, ph_nodeent *e, uint64_t to, ph_pid from, unsigned flags,
                          ph_bytes *reason);

#endif
