/* Links and exit signals. A link is a record on each local side; one of them is in the index. */
#include <stdio.h>

#include "proc/inspect.h"
#include "proc/proc_int.h"

typedef struct link_key {
  ph_pid a, b;
} link_key;

static bool link_eq(const void *item, const void *key) {
  const ph_link *l = item;
  const link_key *k = key;
  return (l->self->pid == k->a && l->other == k->b) || (l->self->pid == k->b && l->other == k->a);
}

static uint64_t link_hash(const ph_sys *s, ph_pid a, ph_pid b) {
  return a < b ? ph_hash64(a ^ ph_hash64(b ^ s->seed)) : ph_hash64(b ^ ph_hash64(a ^ s->seed));
}

ph_link *ph__link_find(ph_proc *p, ph_pid other) {
  ph_sys *s = p->sys;
  link_key k = {p->pid, other};
  ph_link *l = ph_index_find(&s->links, link_hash(s, p->pid, other), link_eq, &k);
  return l && l->self != p ? l->twin : l;
}

bool ph_is_linked(ph_proc *p, ph_pid other) {
  return ph__link_find(p, other) != NULL;
}

static ph_link *record(ph_proc *p, ph_pid other, bool remote) {
  size_t size = remote ? sizeof(ph_link) : offsetof(ph_link, node);
  ph_link *l = ph__ties(p) ? ph_alloc(p->sys->env, size) : NULL;
  if (!l) return NULL;
  l->self = p;
  l->twin = NULL;
  l->other = other;
  ph_list_init(&l->proc);
  if (remote) ph_list_init(&l->node);
  return l;
}

/* e: the node of a remote process; NULL: `other` is local and lives */
int ph__link_add(ph_proc *p, ph_pid other, ph_nodeent *e, ph_link **out) {
  ph_sys *s = p->sys;
  ph_proc *q = e ? NULL : ph_proc_find(s, other);
  ph_link *l = record(p, other, !q), *twin = q ? record(q, p->pid, false) : NULL;
  if (!l || (q && !twin) || ph_index_put(&s->links, link_hash(s, p->pid, other), l)) {
    ph_free(s->env, l);
    ph_free(s->env, twin);
    return PH_ENOMEM;
  }
  ph_list_push(&p->ties->links, &l->proc);
  if (q) {
    l->twin = twin;
    twin->twin = l;
    ph_list_push(&q->ties->links, &twin->proc);
  } else {
    ph_list_push(&e->links, &l->node);
  }
  if (out) *out = l;
  return 0;
}

void ph__link_remove(ph_link *l, bool free_it) {
  ph_sys *s = l->self->sys;
  uint64_t hash = link_hash(s, l->self->pid, l->other);
  if (!ph_index_remove(&s->links, hash, l) && l->twin) ph_index_remove(&s->links, hash, l->twin);
  ph_list_remove(&l->proc);
  if (!l->twin) ph_list_remove(&l->node);
  if (free_it) ph_free(s->env, l);
}

static uint32_t count_read(const ph_proc *p) {
  return (uint32_t)(p->received - p->mailbox.count);
}

/* A process that traps exits follows a signal if it ends before it has read a later message. */
bool ph_is_displaced(const ph_proc *p) {
  if (p->displaced || p->sys->leaves || p->sys->closing) return true;
  const ph_ties *t = p->ties;
  if (p->killed || !t || !t->last_displacing) return false;
  return count_read(p) >= t->first_displacing && count_read(p) <= t->last_displacing;
}

static unsigned flags_from(const ph_proc *sender) {
  return sender && ph_is_displaced(sender) ? PH_EXIT_DISPLACES : 0;
}

/* For the last message of the mailbox. A process that lacks memory for its ties has no links. */
static void note_displacing(ph_proc *p) {
  ph_ties *t = ph__ties(p);
  if (!t) return;
  bool has_survived_earlier = !t->last_displacing || count_read(p) > t->last_displacing;
  if (has_survived_earlier) t->first_displacing = (uint32_t)p->received;
  t->last_displacing = (uint32_t)p->received;
}

void ph_displace(ph_proc *p, ph_bytes *reason) {
  if (p->killed) return;
  p->killed = ph_bytes_ref(reason);
  p->displaced = true;
  ph_ready(p);
}

static bool is_deferred_by_parent(ph_proc *p, ph_bytes *reason) {
  const ph_parent *parent = p->parent;
  if (p->killed || !parent || !parent->defers_displacement) return false;
  return parent->defers_displacement(p->owner, reason);
}

int ph__exit_signal(ph_proc *to, ph_pid from, ph_bytes *reason, unsigned flags, void *mem) {
  ph_sys *s = to->sys;
  bool kill = flags & PH_EXIT_SENT, displaces = flags & PH_EXIT_DISPLACES;
  if (kill && ph_reason_is(reason, "kill")) {
    reason = ph_reason_get(s, PH_REASON_KILLED);
  } else if (to->trap_exit) {
    ph_msg *m = ph__msg_notice(s, mem, PH_C_EXIT, from, kill ? PH_SENT_SIGNAL : 0, reason);
    if (!m) return PH_ENOMEM;
    ph_deliver(to, m);
    if (displaces) note_displacing(to);
    return 0;
  } else if (from != to->pid && ph_reason_is(reason, "normal")) {
    ph_free(s->env, mem);
    return 0;
  }
  bool is_caught = displaces && !kill && is_deferred_by_parent(to, reason);
  if (!is_caught && to->exactly_once && !kill && s->interrupt)
    is_caught = s->interrupt(to, from, reason);
  if (!to->killed && !is_caught) {
    to->killed = ph_bytes_ref(reason);
    to->displaced |= displaces;
    ph_ready(to);
  }
  ph_free(s->env, mem);
  return 0;
}

static int link_remote(ph_proc *p, ph_pid other) {
  ph_sys *s = p->sys;
  ph_nodeent *e = ph__node_of(s, other);
  if (!e) return PH_EINVAL;
  if (!e->peer) return ph__exit_signal(p, other, ph_reason_get(s, PH_REASON_NOCONN), 0, NULL);
  ph_link *l;
  int rc = ph__link_add(p, other, e, &l);
  if (rc) return rc;
  rc = ph__tell_link(s, e, ph_id_serial(other), p->pid);
  if (rc) ph__link_remove(l, true);
  return rc;
}

/* Of the two processes, the one that is linked to the other as its child; NULL: neither is. */
static ph_proc *tied(ph_proc *p, ph_pid other) {
  ph_proc *q = ph_proc_find(p->sys, other);
  if (p->tied && p->parent->pid(p->owner) == other) return p;
  return q && q->tied && q->parent->pid(q->owner) == p->pid ? q : NULL;
}

int ph_link_procs(ph_proc *p, ph_pid other) {
  ph_sys *s = p->sys;
  if (!ph_is_pid(other)) return PH_EINVAL;
  if (other == p->pid || ph__link_find(p, other) || tied(p, other)) return 0;
  if (ph_id_node(other) != PH_SELF) return link_remote(p, other);
  if (ph_proc_find(s, other)) return ph__link_add(p, other, NULL, NULL);
  return ph__exit_signal(p, other, ph_reason_get(s, PH_REASON_NOPROC), 0, NULL);
}

void ph_unlink(ph_proc *p, ph_pid other) {
  ph_proc *child = tied(p, other);
  if (child) child->tied = 0;
  ph_link *l = ph__link_find(p, other), *twin = l ? l->twin : NULL;
  if (!l) return;
  ph__link_remove(l, true);
  if (twin) {
    ph_list_remove(&twin->proc);
    ph_free(p->sys->env, twin);
  } else {
    ph__tell_unlink(p->sys, ph__node_of(p->sys, other), ph_id_serial(other), p->pid);
  }
}

void ph_adopt(ph_proc *p, const ph_parent *parent, void *owner) {
  ph_pid pid = parent->pid(owner);
  bool linked = ph__link_find(p, pid) != NULL;
  if (linked) ph_unlink(p, pid);
  ph__ties_release(p);
  p->parent = parent;
  p->owner = owner;
  p->tied = linked;
}

void ph_parent_ended(ph_proc *p, ph_bytes *reason) {
  if (!p->tied) return;
  p->tied = 0;
  if (ph__exit_signal(p, p->parent->pid(p->owner), reason, 0, NULL) == 0 || p->killed) return;
  p->killed = ph_bytes_ref(reason);
  ph_ready(p);
}

void ph_abandon(ph_proc *p) {
  p->parent = NULL;
  p->owner = NULL;
  p->tied = 0;
  p->replaced = 0;
}

const char *ph_proc_show(ph_sys *s, ph_pid pid, char out[PH_PROC_TEXT]) {
  const ph_proc *p = ph_proc_find(s, pid);
  const ph_nodeent *e = ph_sys_node_at(s, ph_id_node(pid));
  char child[PH_PROC_TEXT / 2] = "";
  if (p && p->parent) p->parent->show(p->owner, child, sizeof child);
  snprintf(out, PH_PROC_TEXT, "<%.*s.%llu>%s%s%s", PH_SHOWN_ID, e ? e->name : "?",
           (unsigned long long)ph_id_serial(pid), *child ? " (" : "", child, *child ? ")" : "");
  return out;
}

void ph__links_end(ph_proc *p, ph_bytes *reason) {
  ph_sys *s = p->sys;
  while (p->ties && !ph_list_empty(&p->ties->links)) {
    unsigned flags = flags_from(p);
    ph_link *l = PH_CONTAINER(p->ties->links.next, ph_link, proc), *twin = l->twin;
    ph_pid other = l->other;
    ph__link_remove(l, true);
    if (!twin) {
      ph__tell_exit_surely(s, ph__node_of(s, other), ph_id_serial(other), p->pid, flags, reason);
      continue;
    }
    ph_proc *q = twin->self;
    ph_list_remove(&twin->proc);
    (void)ph__exit_signal(q, p->pid, reason, flags, twin); /* cannot fail: it has memory */
  }
}

void ph__links_lost(ph_sys *s, ph_nodeent *e) {
  ph_bytes *reason = ph_reason_get(s, PH_REASON_NOCONN);
  while (!ph_list_empty(&e->links)) {
    ph_link *l = PH_CONTAINER(e->links.next, ph_link, node);
    ph_proc *p = l->self;
    ph_pid other = l->other;
    ph__link_remove(l, false);
    ph__tell_exit_surely(s, e, ph_id_serial(other), p->pid, 0, reason);
    (void)ph__exit_signal(p, other, reason, 0, l); /* cannot fail: it has memory */
  }
}

int ph_signal(ph_sys *s, ph_pid from, ph_pid to, ph_bytes *reason, bool kill) {
  if (!ph_is_pid(to)) return PH_EINVAL;
  unsigned flags = flags_from(ph_proc_find(s, from)) | (kill ? PH_EXIT_SENT : 0);
  if (ph_id_node(to) == PH_SELF) {
    ph_proc *p = ph__proc_at(s, ph_id_serial(to));
    return p ? ph__exit_signal(p, from, reason, flags, NULL) : 0;
  }
  ph_nodeent *e = ph__node_of(s, to);
  if (!e) return PH_EINVAL;
  return e->peer ? ph__tell_exit(s, e, ph_id_serial(to), from, flags, reason) : 0;
}
