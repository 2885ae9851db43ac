/* Waiters and calls. A waiter is idle, waits (in the index of refs), or is woken (in the list of
 * those whose `done` is due). */
#include <assert.h>
#include <string.h>

#include "proc/proc_int.h"

enum { WOKEN_A_RUN = 512 };

/* the waiter waits no more and its `done` is due: takes m, references reason */
static void settle(ph_waiter *w, int err, ph_msg *m, ph_bytes *reason) {
  w->state = PH_W_WOKEN;
  w->err = err;
  w->msg = m;
  w->reason = ph_bytes_ref(reason);
  ph_list_push(&w->sys->woken, &w->woken);
  ph_sys_stir(w->sys);
}

void ph_wait_turn(ph_waiter *w) {
  assert(w->state == PH_W_IDLE);
  w->state = PH_W_WOKEN;
  w->err = 0;
  ph_list_push(&w->sys->turns, &w->woken);
  ph_sys_stir(w->sys);
}

static void unhook(ph_waiter *w) {
  w->sys->calls -= w->remote;
  w->remote = false;
  w->postponer = 0;
  ph__ref_remove(w->sys, &w->obj);
  ph_list_remove(&w->blocked);
  ph_timer_stop(&w->sys->timers, &w->timer);
}

/* a call that ends here tells the node that serves it */
static void tell_end(ph_waiter *w) {
  if (ph_list_empty(&w->obj.node)) return;
  ph__tell_demonitor(w->sys, ph__node_of(w->sys, w->obj.target_pid), w->obj.ref);
}

void ph__waiter_end(ph_waiter *w, int err, ph_msg *m, ph_bytes *reason) {
  assert(w->state == PH_W_WAITING);
  unhook(w);
  settle(w, err, m, reason);
}

ph_waiter *ph__caller(ph_sys *s, uint64_t serial) {
  ph_waiter *w = ph_waiter_find(s, PH_TAG_REF | serial);
  return w && w->obj.target_pid ? w : NULL;
}

void ph__call_answered(ph_waiter *w, uint32_t node, int err, ph_msg *m, ph_bytes *reason) {
  if (ph_id_node(w->obj.target_pid) != node) tell_end(w);
  ph__waiter_end(w, err, m, reason);
}

void ph_wake(ph_waiter *w, int err, ph_msg *m) {
  if (w->state != PH_W_WAITING) {
    ph_msg_free(w->sys, m);
    return;
  }
  tell_end(w);
  ph__waiter_end(w, err, m, NULL);
}

static void on_timeout(ph_timer *t) {
  ph_waiter *w = PH_CONTAINER(t, ph_waiter, timer);
  uint64_t later = w->postponer ? w->sys->postpone(w->sys, w) : 0;
  if (!later || ph_timer_start(&w->sys->timers, t, later)) ph_wake(w, PH_ETIMEOUT, NULL);
}

void ph_waiter_init(ph_sys *s, ph_waiter *w, void (*done)(ph_waiter *, int, ph_msg *, ph_bytes *)) {
  memset(w, 0, sizeof *w);
  w->sys = s;
  w->done = done;
  ph__refobj_init(&w->obj, PH_R_WAITER, 0, 0);
  ph_timer_init(&w->timer, on_timeout);
  ph_list_init(&w->blocked);
  ph_list_init(&w->woken);
}

static int begin(ph_waiter *w, ph_pid target, uint64_t due) {
  ph_sys *s = w->sys;
  w->obj.ref = ph_ref_new(s);
  w->obj.target_pid = target;
  int rc = ph__ref_put(s, &w->obj);
  if (rc) return rc;
  rc = ph_timer_start(&s->timers, &w->timer, due);
  if (rc)
    ph__ref_remove(s, &w->obj);
  else
    w->state = PH_W_WAITING;
  return rc;
}

int ph_wait(ph_waiter *w, uint64_t due) {
  return w->state == PH_W_IDLE ? begin(w, 0, due) : PH_EINVAL;
}

int ph_wait_xon(ph_waiter *w, ph_nodeent *node, uint64_t due) {
  if (w->state != PH_W_IDLE) return PH_EINVAL;
  if (!node->xoff) {
    settle(w, node->peer || node->index == PH_SELF ? 0 : PH_ENOCONN, NULL, NULL);
    return 0;
  }
  int rc = begin(w, 0, due);
  if (rc == 0) ph_list_push(&node->blocked, &w->blocked);
  return rc;
}

static int wait_room(ph_waiter *w, ph_nodeent *e, const ph__dest *to, uint64_t due) {
  ph_list *waiters = e->xoff ? NULL : ph__flow_waiters(w->sys, ph__flow_key(e, to));
  if (!waiters) return ph_wait_xon(w, e, due);
  int rc = w->state == PH_W_IDLE ? begin(w, 0, due) : PH_EINVAL;
  if (rc == 0) ph_list_push(waiters, &w->blocked);
  return rc;
}

int ph_wait_room(ph_waiter *w, ph_pid to, uint64_t due) {
  ph_nodeent *e = ph__node_of(w->sys, to);
  if (!e) return PH_EINVAL;
  ph_proc *local = e->index == PH_SELF ? ph__proc_at(w->sys, ph_id_serial(to)) : NULL;
  if (ph__is_full_by_id(local) && ph__flow_block(local)) return PH_ENOMEM;
  return wait_room(w, e, &(ph__dest){.serial = ph_id_serial(to)}, due);
}

int ph_wait_room_named(ph_waiter *w, const char *name, size_t n, ph_nodeent *node, uint64_t due) {
  if (!node || node->index == PH_SELF) {
    ph_pid pid = ph_whereis(w->sys, name, n);
    return pid ? ph_wait_room(w, pid, due) : PH_ENOPROC;
  }
  return wait_room(w, node, &(ph__dest){.name = name, .n = n}, due);
}

ph_waiter *ph_waiter_find(ph_sys *s, ph_ref ref) {
  ph_refobj *o = ph__ref_find(s, ref);
  return o && o->kind == PH_R_WAITER ? PH_CONTAINER(o, ph_waiter, obj) : NULL;
}

static void drop_answer(ph_waiter *w) {
  ph_list_remove(&w->woken);
  ph_msg_free(w->sys, w->msg);
  ph_bytes_unref(w->sys->env, w->reason);
  w->msg = NULL;
  w->reason = NULL;
}

void ph_wait_cancel(ph_waiter *w) {
  if (w->state == PH_W_WAITING) {
    tell_end(w);
    unhook(w);
  } else if (w->state == PH_W_WOKEN) {
    drop_answer(w);
  }
  w->state = PH_W_IDLE;
}

static void call_done(ph_sys *s, ph_waiter *w) {
  ph_msg *m = w->msg;
  ph_bytes *reason = w->reason;
  w->state = PH_W_IDLE;
  w->msg = NULL;
  w->reason = NULL;
  w->done(w, w->err, m, reason); /* may free w, or wait again */
  ph_bytes_unref(s->env, reason);
}

/* Timers or the waiter before may have taken long: so the guard looks before each one. */
static bool run_next(ph_sys *s, ph_list *waiters) {
  if (s->guard_at != PH_NEVER && ph_now(s->env) >= s->guard_at) s->guard(s); /* may end some */
  ph_list *l = ph_list_pop(waiters);
  if (l) call_done(s, PH_CONTAINER(l, ph_waiter, woken));
  return l != NULL;
}

bool ph__run_woken(ph_sys *s) {
  ph_list_move(&s->waking, &s->woken); /* waiters that are woken meanwhile wait for the next run */
  for (int n = 0; n < WOKEN_A_RUN && !ph_list_empty(&s->waking) && run_next(s, &s->waking); n++)
    continue;
  ph_list_move(&s->waking, &s->woken);
  ph_list_move(&s->woken, &s->waking);
  return !ph_list_empty(&s->woken);
}

void ph__run_turn(ph_sys *s) {
  (void)run_next(s, &s->turns);
}

void ph__waiter_forget(ph_waiter *w) {
  ph_list_remove(&w->obj.target);
  ph_list_remove(&w->obj.node);
  ph_list_remove(&w->blocked);
  ph_timer_stop(&w->sys->timers, &w->timer);
  w->postponer = 0;
  w->state = PH_W_IDLE;
}

/* ---- calls --------------------------------------------------------------------------------- */

static int check_call(const ph_waiter *w, const ph_msg *m) {
  bool call =
      m->cls == PH_C_CALL || m->cls == PH_C_STOP || m->cls == PH_C_SAVE || ph_msg_hands_over(m);
  return w->state == PH_W_IDLE && call ? 0 : PH_EINVAL;
}

/* Moves the unread states of other instances to the front of the mailbox, in their order. */
static void put_states_first(ph_proc *p) {
  ph_msg *reversed = NULL, *prev = NULL, *m;
  while ((m = prev ? prev->next : p->mailbox.head)) {
    if (m->cls != PH_C_ALTER && m->cls != PH_C_MERGE) {
      prev = m;
      continue;
    }
    p->taken++;
    ph_recv_at(p, prev)->next = reversed;
    reversed = m;
  }
  while ((m = reversed)) {
    reversed = m->next;
    ph_unrecv(p, m);
  }
}

static int call_local(ph_sys *s, ph_pid from, ph_proc *p, ph_msg *m, ph_waiter *w, uint64_t due) {
  bool needs_room = m->by_id || m->cls == PH_C_CALL;
  if (needs_room && ph__is_full_by_id(p)) return PH_EBUSY;
  if (!p || ph__deaf(p, m->cls)) {
    settle(w, p && p->served && m->needs ? PH_EAGAIN : PH_ENOPROC, NULL, NULL);
    ph_msg_free(s, m);
    return 0;
  }
  int rc = begin(w, p->pid, due);
  if (rc) return rc;
  ph_list_push(&p->watched, &w->obj.target);
  m->from = from;
  m->ref = w->obj.ref;
  if (ph_msg_hands_over(m)) {
    ph_unrecv(p, m);
    /* A capture must include unread states, which exist nowhere else.
     * A durable child's next instance gets them from the register instead. */
    if (m->cls == PH_C_CAPTURE && !p->saves) put_states_first(p);
    ph_ready(p);
  } else {
    ph_deliver(p, m);
  }
  return 0;
}

static int call_remote(ph_sys *s, ph_pid from, ph_nodeent *e, const ph__dest *to, ph_msg *m,
                       ph_waiter *w, uint64_t due) {
  if (ph_msg_hands_over(m)) return PH_EINVAL;
  if (!e->peer || s->leaves) {
    settle(w, PH_ENOCONN, NULL, NULL);
    ph_msg_free(s, m);
    return 0;
  }
  bool is_signal = m->cls == PH_C_STOP && !m->by_id; /* which back-pressure lets pass */
  if (!is_signal && (e->xoff || ph__flow_full(s, ph__flow_key(e, to)))) return PH_EBUSY;
  int rc = begin(w, ph_pid_make(e->index, to->serial), due);
  if (rc) return rc;
  m->from = from;
  m->ref = w->obj.ref;
  rc = ph__tell_call(s, e, to, m);
  if (rc) {
    unhook(w);
    w->state = PH_W_IDLE;
    return rc;
  }
  ph_list_push(&e->out, &w->obj.node);
  w->remote = true;
  s->calls++;
  ph_msg_free(s, m);
  return 0;
}

bool ph_is_awaited(ph_sys *s, ph_ref ref) {
  return ph__ref_find(s, ref) != NULL;
}

size_t ph_calls_end(ph_sys *s) {
  s->leaves = true;
  return s->calls;
}

int ph_call(ph_sys *s, ph_pid from, ph_pid to, ph_msg *m, ph_waiter *w, uint64_t due) {
  int rc = ph_is_pid(to) ? check_call(w, m) : PH_EINVAL;
  if (rc) return rc;
  if (ph_id_node(to) == PH_SELF)
    return call_local(s, from, ph__proc_at(s, ph_id_serial(to)), m, w, due);
  ph_nodeent *e = ph__node_of(s, to);
  if (!e) return PH_EINVAL;
  return call_remote(s, from, e, &(ph__dest){.serial = ph_id_serial(to)}, m, w, due);
}

int ph_call_named(ph_sys *s, ph_pid from, const char *name, size_t n, ph_nodeent *node, ph_msg *m,
                  ph_waiter *w, uint64_t due) {
  int rc = check_call(w, m);
  if (rc) return rc;
  if (!node || node->index == PH_SELF)
    return call_local(s, from, ph_proc_find(s, ph_whereis(s, name, n)), m, w, due);
  return call_remote(s, from, node, &(ph__dest){.name = name, .n = n}, m, w, due);
}

/* The caller is on another node, and its call went to a third one. The `from` came here in a
 * message. */
static int reply_for_another(ph_sys *s, ph_ref ref, ph_msg *m) {
  ph_nodeent *e = ph__node_of(s, ref);
  int rc = e && e->peer ? ph__tell_reply(s, e, ref, m) : 0;
  if (rc == 0) ph_msg_free(s, m);
  return rc;
}

int ph_reply(ph_sys *s, ph_pid, ph_ref ref, ph_msg *m) {
  /* the ref alone identifies the waiter */
  ph_refobj *o = ph__ref_find(s, ref);
  if (!o && ph_id_node(ref) != PH_SELF) return reply_for_another(s, ref, m);
  if (!o || (o->kind != PH_R_WAITER && o->kind != PH_R_REMOTE_MONITOR)) {
    ph_msg_free(s, m);
    return 0;
  }
  if (o->kind == PH_R_WAITER) {
    m->cls = PH_C_REPLY;
    ph_wake(PH_CONTAINER(o, ph_waiter, obj), 0, m);
    return 0;
  }
  int rc = ph__tell_reply(s, ph__node_of(s, ref), ref, m);
  if (rc) return rc;
  o = ph__ref_find(s, ref); /* packing the value may have run code of the host's */
  if (o) {
    ph__ref_remove(s, o);
    ph_free(s->env, o);
  }
  ph_msg_free(s, m);
  return 0;
}

ph_proc *ph_call_target(ph_sys *s, ph_ref ref) {
  const ph_refobj *o = ph__ref_find(s, ref);
  bool here = o && o->target_pid && ph_id_node(o->target_pid) == PH_SELF;
  return here ? ph_proc_find(s, o->target_pid) : NULL;
}

bool ph_has_unanswered_calls(const ph_proc *p) {
  PH_EACH(const ph_refobj, o, &p->watched, target)
    if (o->kind == PH_R_WAITER || o->is_call) return true;
  return false;
}

void ph_call_outlives(ph_sys *s, ph_ref ref) {
  ph_refobj *o = ph__ref_find(s, ref);
  if (o) ph_list_remove(&o->target);
}

void ph_refuse(ph_sys *s, ph_ref ref, int err, ph_bytes *why) {
  ph_refobj *o = ph__ref_find(s, ref);
  if (ph_id_node(ref) == PH_SELF) {
    ph_waiter *w = ph__caller(s, ph_id_serial(ref));
    if (w) ph__call_answered(w, PH_SELF, err, NULL, why);
    return;
  }
  if (o) { /* the caller's monitor, which ends with the answer */
    ph__ref_remove(s, o);
    ph_free(s->env, o);
  }
  ph_nodeent *e = ph__node_of(s, ref);
  if (e) ph__tell_refused(s, e, ref, err, why);
}
