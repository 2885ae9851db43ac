/* Timers with a ref: a message that is sent later. */
#include <string.h>

#include "proc/inspect.h"
#include "proc/pacer.h"
#include "proc/proc_int.h"

enum { AGAIN_MS = 10 }; /* when there was no memory to send it */

typedef struct after {
  ph_refobj obj; /* target_pid: the receiver, 0: named */
  ph_timer timer;
  ph_sys *sys;
  ph_msg *msg;
  ph_nodeent *node;
  size_t n;
  char name[];
} after;

void ph__after_free(ph_sys *s, ph_refobj *o) {
  after *a = PH_CONTAINER(o, after, obj);
  ph_timer_stop(&s->timers, &a->timer);
  ph_msg_free(s, a->msg);
  ph_free(s->env, a);
}

/* The node of a named receiver may have restarted since the timer was set. */
static ph_nodeent *current_node(const after *a) {
  if (!a->node || a->node->peer) return a->node;
  ph_nodeent *e = ph_sys_node_named(a->sys, a->node->name, a->node->name_len);
  return e ? e : a->node;
}

static void fire(ph_timer *t) {
  after *a = PH_CONTAINER(t, after, timer);
  ph_sys *s = a->sys;
  ph_msg *m = a->msg;
  a->msg = NULL;
  /* before sending, which may run code of the host's that cancels this timer */
  ph__ref_remove(s, &a->obj);
  int rc = a->obj.target_pid ? ph_send(s, a->obj.target_pid, m, true)
                             : ph_send_named(s, a->name, a->n, current_node(a), m, true);
  if (rc) a->msg = m; /* still ours */
  if (rc == PH_ENOMEM && ph__ref_put(s, &a->obj) == 0) {
    if (ph_timer_start(&s->timers, &a->timer, ph_due(s->env, AGAIN_MS)) == 0) return;
    ph__ref_remove(s, &a->obj);
  }
  if (rc == PH_ENOMEM) ph_logf(s->env, PH_LOG_WARN, "out of memory: a timer's message is lost");
  ph__after_free(s, &a->obj);
}

static void fire_paced(ph_timer *t) {
  after *a = PH_CONTAINER(t, after, timer);
  ph_proc *p = ph_proc_find(a->sys, a->obj.target_pid);
  if (!p) {
    fire(t);
    return;
  }
  ph__enqueue(p, a->msg);
  a->msg = NULL;
  ph__ref_remove(a->sys, &a->obj);
  ph__after_free(a->sys, &a->obj);
  if (ph_pacer_enter(p, 0)) ph_ready(p);
}

void ph_pace_timer(ph_sys *s, ph_ref timer) {
  ph_refobj *o = ph__ref_find(s, timer);
  if (o && o->kind == PH_R_TIMER) PH_CONTAINER(o, after, obj)->timer.fire = fire_paced;
}

static int arm(ph_sys *s, uint64_t due, ph_pid to, const char *name, size_t n, ph_nodeent *node,
               ph_msg *m, ph_ref *out) {
  after *a = ph_alloc(s->env, sizeof *a + n);
  if (!a) return PH_ENOMEM;
  ph__refobj_init(&a->obj, PH_R_TIMER, ph_ref_new(s), to);
  ph_timer_init(&a->timer, fire);
  a->sys = s;
  a->msg = m;
  a->node = node;
  a->n = n;
  if (n) memcpy(a->name, name, n);
  int rc = ph__ref_put(s, &a->obj);
  if (rc == 0) {
    rc = ph_timer_start(&s->timers, &a->timer, due);
    if (rc) ph__ref_remove(s, &a->obj);
  }
  if (rc)
    ph_free(s->env, a);
  else
    *out = a->obj.ref;
  return rc;
}

int ph_send_after(ph_sys *s, uint64_t due, ph_pid to, ph_msg *m, ph_ref *out) {
  if (!ph_is_pid(to) || !ph__node_of(s, to)) return PH_EINVAL;
  return arm(s, due, to, NULL, 0, NULL, m, out);
}

int ph_send_after_named(ph_sys *s, uint64_t due, const char *name, size_t n, ph_nodeent *node,
                        ph_msg *m, ph_ref *out) {
  if (n == 0 || n > PH_MAX_NAME) return PH_EINVAL;
  return arm(s, due, 0, name, n, node, m, out);
}

void ph_tie_timer(ph_sys *s, ph_ref ref) {
  ph_refobj *o = ph__ref_find(s, ref);
  ph_proc *receiver = o && o->kind == PH_R_TIMER ? ph_proc_find(s, o->target_pid) : NULL;
  if (receiver) ph_list_push(&receiver->watched, &o->target);
}

bool ph_cancel_timer(ph_sys *s, ph_ref ref, uint64_t *left_ms) {
  ph_refobj *o = ph__ref_find(s, ref);
  if (!o || o->kind != PH_R_TIMER) return false;
  after *a = PH_CONTAINER(o, after, obj);
  uint64_t now = ph_now(s->env), due = ph_timer_due(&s->timers, &a->timer);
  if (left_ms)
    *left_ms = due == PH_NEVER ? UINT64_MAX : due <= now ? 0 : (due - now - 1) / PH_MS(1) + 1;
  ph__ref_remove(s, o);
  ph__after_free(s, o);
  return true;
}

bool ph_move_timer(ph_sys *s, ph_ref ref, uint64_t due) {
  ph_refobj *o = ph__ref_find(s, ref);
  if (!o || o->kind != PH_R_TIMER) return false;
  return ph_timer_start(&s->timers, &PH_CONTAINER(o, after, obj)->timer, due) == 0;
}

bool ph_is_timer_pending(ph_sys *s, ph_ref timer) {
  const ph_refobj *o = ph__ref_find(s, timer);
  return o && o->kind == PH_R_TIMER;
}

static bool is_for(const after *a, const ph_proc *p) {
  if (a->obj.target_pid) return a->obj.target_pid == p->pid;
  bool is_local = !a->node || a->node->index == PH_SELF;
  return is_local && ph_whereis(a->sys, a->name, a->n) == p->pid;
}

ph_msg *ph_next_timer(const ph_proc *p, ph_index_iter *it, uint64_t *due) {
  for (ph_refobj *o; (o = ph_index_next(&p->sys->refs, it));) {
    const after *a = o->kind == PH_R_TIMER ? PH_CONTAINER(o, after, obj) : NULL;
    if (!a || !is_for(a, p)) continue;
    *due = ph_timer_due(&p->sys->timers, &a->timer);
    return a->msg;
  }
  return NULL;
}
