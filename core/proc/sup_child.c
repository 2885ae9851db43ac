/* A supervisor's children, and its answers to those who ask. */
#include <stdio.h>
#include <string.h>

#include "proc/sup_int.h"

/* ---- Children -------------------------------------------------------------------------------- */

typedef struct id_key {
  const char *id;
  size_t n;
} id_key;

static bool id_eq(const void *item, const void *key) {
  const ph_sup_child *c = item;
  const id_key *k = key;
  return c->id_len == k->n && memcmp(c->id, k->id, k->n) == 0;
}

static uint64_t id_hash(const ph_sup *s, const char *id, size_t n) {
  return ph_hash(id, n, s->sys->seed);
}

ph_sup_child *ph__sup_child_find(const ph_sup *s, const char *id, size_t n) {
  return ph_index_find(&s->ids, id_hash(s, id, n), id_eq, &(id_key){id, n});
}

int ph_sup_child_new(ph_sup *s, const ph_sup_spec *spec, ph_sup_child **out) {
  ph_sup_child *c = ph_zalloc(s->env, sizeof *c + spec->id_len + 1);
  if (!c) return PH_ENOMEM;
  c->sup = s;
  c->user = spec->user;
  c->shutdown = spec->shutdown;
  c->restart = (uint8_t)spec->restart;
  c->supervisor = spec->supervisor;
  c->id_len = spec->id_len;
  memcpy(c->id, spec->id, spec->id_len);
  ph_list_init(&c->all);
  ph_list_init(&c->due);
  *out = c;
  return 0;
}

void ph_sup_child_free(ph_sup_child *c) {
  ph_sup *s = c->sup;
  s->host.drop(s->host.ctx, c->user);
  ph_bytes_unref(s->env, c->reason);
  ph_free(s->env, c);
}

int ph_sup_add(ph_sup *s, ph_sup_child *c) {
  if (ph__sup_child_find(s, c->id, c->id_len)) return PH_EDUPID;
  if (ph_index_put(&s->ids, id_hash(s, c->id, c->id_len), c)) return PH_ENOMEM;
  ph_list_push(&s->children, &c->all);
  s->counts.specs++;
  s->counts.supervisors += c->supervisor;
  return 0;
}

void ph__sup_forget(ph_sup_child *c) {
  ph_list_remove(&c->due);
  ph_bytes_unref(c->sup->env, c->reason);
  c->reason = NULL;
  c->restarting = false;
}

void ph__sup_discard(ph_sup_child *c) {
  ph_sup *s = c->sup;
  ph__sup_forget(c);
  ph_index_remove(&s->ids, id_hash(s, c->id, c->id_len), c);
  ph_list_remove(&c->all);
  s->counts.specs--;
  s->counts.supervisors -= c->supervisor;
  ph_sup_child_free(c);
}

ph_sup_counts ph_sup_count(const ph_sup *s) {
  return s->counts;
}

ph_sup_child *ph_sup_next(const ph_sup *s, const ph_sup_child *prev) {
  const ph_list *l = prev ? prev->all.next : s->children.next;
  return l == &s->children ? NULL : PH_CONTAINER(l, ph_sup_child, all);
}

ph_sup_child *ph__sup_previous(const ph_sup *s, const ph_sup_child *c) {
  const ph_list *l = c ? c->all.prev : s->children.prev;
  return l == &s->children ? NULL : PH_CONTAINER(l, ph_sup_child, all);
}

void ph__sup_release(ph_sup_child *c) {
  if (!c->ended) return;
  c->ended = false;
  c->sup->host.release(c->sup->host.ctx, c);
}

static ph_pid pid_of_parent(const void *owner) {
  return ((const ph_sup_child *)owner)->sup->p->pid;
}

static void child_ended(ph_proc *p, void *owner, ph_bytes *reason) {
  ph_sup_child *c = owner;
  ph_sup *s = c->sup;
  bool restarts = !c->stopping && !c->held && c->restart == PH_RESTART_PERMANENT;
  if (restarts && ph_reason_clean(reason)) p->displaced = true;
  c->proc = NULL;
  s->counts.active--;
  c->ended = true;
  if (!c->stopping) {
    c->reason = ph_bytes_ref(reason);
    ph_list_push(&s->dead, &c->due);
  }
  ph_ready(s->p);
}

/* A supervisor may be a child itself. Each name takes some of the room, so there is an end. */
static void show_child(const void *owner, char *out, size_t size) {
  const ph_sup_child *c = owner;
  const ph_proc *p = c->sup->p;
  int id_len = (int)(c->id_len < PH_SHOWN_ID ? c->id_len : PH_SHOWN_ID);
  int n = snprintf(out, size, "child %.*s of ", id_len, c->id);
  if (n < 0 || (size_t)n >= size) return;
  if (p->parent)
    p->parent->show(p->owner, out + n, size - (size_t)n);
  else
    snprintf(out + n, size - (size_t)n, "a supervisor");
}

const ph_parent ph__sup_parent = {.ended = child_ended, .pid = pid_of_parent, .show = show_child};

ph_sup_child *ph_sup_child_of(const ph_proc *p) {
  return p->parent == &ph__sup_parent ? p->owner : NULL;
}

void ph_sup_hold(ph_sup_child *c) {
  c->held = true;
}

void ph_sup_hold_starting(ph_sup *s) {
  if (s->asked) ph_sup_hold(s->at);
}

/* ---- Answers --------------------------------------------------------------------------------- */

typedef struct answer_head {
  ph_pid pid;
  size_t reason_len, id_len;
  int err;
} answer_head;

void ph_sup_answer_read(const ph_msg *m, ph_sup_answer *out) {
  answer_head h;
  memcpy(&h, m->data, sizeof h);
  *out =
      (ph_sup_answer){.err = h.err, .pid = h.pid, .reason_len = h.reason_len, .id_len = h.id_len};
  out->reason = m->data + sizeof h;
  out->id = (const char *)out->reason + h.reason_len;
}

void ph__sup_no_memory(ph_sup *s) {
  ph_waiter *w = ph_waiter_find(s->sys, s->ref);
  if (w) ph_wake(w, PH_ENOMEM, NULL);
}

void ph__sup_answer(ph_sup *s, int err, ph_pid pid, const ph_sup_child *c) {
  answer_head h = {.pid = pid, .err = err};
  if (c) {
    h.reason_len = s->reason->len;
    h.id_len = c->id_len;
  }
  size_t n = sizeof h + h.reason_len + h.id_len;
  uint8_t *b = ph_alloc(s->env, n);
  ph_msg *m = NULL;
  if (b) {
    memcpy(b, &h, sizeof h);
    if (c) {
      memcpy(b + sizeof h, s->reason->data, h.reason_len);
      memcpy(b + sizeof h + h.reason_len, c->id, h.id_len);
    }
    m = ph_msg_bytes(s->sys, PH_C_REPLY, b, n);
    ph_free(s->env, b);
  }
  if (m && ph_reply(s->sys, s->from, s->ref, m) == 0) return;
  ph_msg_free(s->sys, m);
  ph__sup_no_memory(s);
}

static void say(const ph_sup *s, int level, const char *what, const ph_sup_child *c,
                const char *why) {
  char who[PH_PROC_TEXT];
  ph_logf(s->env, level, "supervisor %s: %s%s%.*s%s%s", ph_proc_show(s->sys, s->p->pid, who), what,
          c ? ": child " : "", c ? (int)c->id_len : 0, c ? c->id : "", why ? ": " : "",
          why ? why : "");
}

void ph__sup_say(const ph_sup *s, int level, const char *what, const ph_sup_child *c) {
  say(s, level, what, c, NULL);
}

void ph__sup_say_why(const ph_sup *s, int level, const char *what, const ph_sup_child *c,
                     const ph_bytes *reason) {
  char text[PH_REASON_TEXT];
  say(s, level, what, c, ph_reason_show(s->sys, reason, text));
}
