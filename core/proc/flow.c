/* Back-pressure of mailboxes between nodes. A process whose mailbox is over its mark says so to the
 * nodes whose messages arrive: XOFF with its serial, or with the name that they use. Once the
 * mailbox is down to half, it says that there is room again. Meanwhile ph_send on those nodes
 * answers PH_EBUSY. Replies, signals and system messages pass. Both ends forget this state when the
 * node goes down or the link is reset. A mailbox that is still too long then says so again at the
 * next message.
 *
 * A node that obeys XOFF never fills a mailbox far beyond the mark. A mailbox that is far longer
 * takes no more messages from other nodes. The link of a node that goes on sending is reset, so
 * that both ends know of the loss.
 *
 * Local senders are suspended only for calls and messages by id, and at the much higher
 * PH_MAX_BY_ID_BYTES, because two processes that wait for each other's mailbox make no progress
 * until their timeouts. The node then plays both parts, and sends no frames.
 */
#include <string.h>

#include "proc/proc_int.h"

enum {
  MARK = 16384,
  MARK_BYTES = 8 * 1024 * 1024,
  LOCAL_RESUME_BYTES = PH_MAX_BY_ID_BYTES - 256 * 1024,
  FULL_MAX = 10000 /* of one node; all are freed at once when it goes down */
};

/* ---- The receiver */

static bool over(const ph_msgq *q) {
  return q->count > MARK || q->bytes > MARK_BYTES;
}
static bool has_room(const ph_msgq *q) {
  return q->count <= MARK / 2 && q->bytes <= MARK_BYTES / 2;
}

bool ph__flow_takes(const ph_proc *p) {
  return ph__mailbox_size(p) < p->sys->mailbox_max;
}

static bool same_way(const ph__throttle *t, const ph_nodeent *e, const ph__dest *by) {
  return t->e == e && t->n == by->n && memcmp(t->name, by->name ? by->name : "", by->n) == 0;
}

static int send_xoff(ph_sys *s, ph_nodeent *e, const ph__dest *by, bool on) {
  if (e->index != PH_SELF) return ph__tell_xoff(s, e, by, on);
  (void)ph__flow_told(s, e, by, on);
  return on == ph__flow_full(s, ph__flow_key(e, by)) ? 0 : PH_ENOMEM;
}

static int throttle(ph_sys *s, ph_nodeent *e, ph_proc *p, const ph__dest *by) {
  ph_ties *ties = ph__ties(p);
  if (!ties) return PH_ENOMEM;
  for (const ph__throttle *t = ties->throttled; t; t = t->next)
    if (same_way(t, e, by)) return 0;
  ph__throttle *t = ph_alloc(s->env, sizeof *t + by->n);
  if (!t || send_xoff(s, e, by, true)) {
    ph_free(s->env, t);
    return PH_ENOMEM;
  }
  t->p = p;
  t->e = e;
  t->n = by->n;
  if (by->n) memcpy(t->name, by->name, by->n);
  t->next = ties->throttled;
  ties->throttled = t;
  ph_list_push(&e->throttles, &t->node);
  return 0;
}

void ph__flow_arrived(ph_sys *s, ph_nodeent *e, ph_proc *p, const ph__dest *by) {
  if (over(&p->mailbox)) (void)throttle(s, e, p, by); /* The next message retries a failure. */
}

int ph__flow_block(ph_proc *p) {
  return throttle(p->sys, p->sys->nodes[PH_SELF], p, &(ph__dest){.serial = ph_id_serial(p->pid)});
}

static void throttle_free(ph__throttle *t) {
  ph__throttle **at = &t->p->ties->throttled;
  while (*at != t) at = &(*at)->next;
  *at = t->next;
  ph_list_remove(&t->node);
  ph_free(t->p->sys->env, t);
}

static void release(ph__throttle *t) {
  ph__dest by = {.serial = ph_id_serial(t->p->pid), .name = t->n ? t->name : NULL, .n = t->n};
  if (send_xoff(t->p->sys, t->e, &by, false)) ph__lost(t->p->sys, t->e);
  throttle_free(t);
}

void ph__flow_open(ph_proc *p) {
  while (p->ties && p->ties->throttled) release(p->ties->throttled);
}

static void release_local(const ph_proc *p) {
  PH_EACH_SAFE(ph__throttle, t, &p->sys->nodes[PH_SELF]->throttles, node)
    if (t->p == p) release(t);
}

void ph__flow_taken(ph_proc *p) {
  if (!p->ties || !p->ties->throttled) return;
  if (has_room(&p->mailbox))
    ph__flow_open(p);
  else if (ph__mailbox_size(p) <= LOCAL_RESUME_BYTES)
    release_local(p);
}

/* ---- The sender */

typedef struct full { /* a remote process that has no room */
  uint64_t key;
  ph_nodeent *e;
  ph_list node;    /* ph_nodeent.full */
  ph_list waiters; /* ph_waiter.blocked */
} full;

static bool full_eq(const void *item, const void *key) {
  return ((const full *)item)->key == *(const uint64_t *)key;
}

uint64_t ph__flow_key(const ph_nodeent *e, const ph__dest *to) {
  if (!to->name) return ph_pid_make(e->index, to->serial);
  return ph_hash(to->name, to->n, e->index) >> 2 | UINT64_C(1) << 62; /* a tag that no pid has */
}

static full *full_find(ph_sys *s, uint64_t key) {
  if (ph_index_count(&s->full) == 0) return NULL;
  return ph_index_find(&s->full, ph_hash64(key ^ s->seed), full_eq, &key);
}

bool ph__flow_full(ph_sys *s, uint64_t key) {
  return full_find(s, key) != NULL;
}

static void full_end(ph_sys *s, full *f, int err) {
  ph_list *l;
  while ((l = ph_list_pop(&f->waiters)))
    ph__waiter_end(PH_CONTAINER(l, ph_waiter, blocked), err, NULL, NULL);
  ph_index_remove(&s->full, ph_hash64(f->key ^ s->seed), f);
  ph_list_remove(&f->node);
  f->e->full_count--;
  ph_free(s->env, f);
}

int ph__flow_told(ph_sys *s, ph_nodeent *e, const ph__dest *who, bool on) {
  uint64_t key = ph__flow_key(e, who);
  full *f = full_find(s, key);
  if (!on || f) {
    if (!on && f) full_end(s, f, 0);
    return 0;
  }
  f = e->full_count < FULL_MAX ? ph_alloc(s->env, sizeof *f) : NULL;
  if (!f) return 0; /* nobody is held back, which is allowed */
  f->key = key;
  f->e = e;
  ph_list_init(&f->waiters);
  if (ph_index_put(&s->full, ph_hash64(key ^ s->seed), f)) {
    ph_free(s->env, f);
    return 0;
  }
  ph_list_push(&e->full, &f->node);
  e->full_count++;
  return 0;
}

ph_list *ph__flow_waiters(ph_sys *s, uint64_t key) {
  full *f = full_find(s, key);
  return f ? &f->waiters : NULL;
}

void ph__flow_deinit(ph_sys *s) {
  ph_index_iter it = {0};
  for (full *f; (f = ph_index_next(&s->full, &it));) {
    while (ph_list_pop(&f->waiters)) continue; /* they are forgotten with the system */
    ph_free(s->env, f);
  }
  ph_index_deinit(&s->full);
}

/* An XOFF that was queued before a reset may arrive over the new link, so each one is revoked. */
void ph__flow_lost(ph_sys *s, ph_nodeent *e, int err) {
  while (!ph_list_empty(&e->full)) full_end(s, PH_CONTAINER(e->full.next, full, node), err);
  while (!ph_list_empty(&e->throttles))
    release(PH_CONTAINER(e->throttles.next, ph__throttle, node));
}
