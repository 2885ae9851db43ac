/* Which of the queued children begin next: at most max_concurrent_starts at a time. */
#include "hub/internal.h"

enum { LOOK_MS = 10, SLICE = 128, SLICE_MS = 1, ASKED_MOST = 4096 };

static int begin(ph_hub *h, ph_child *c) {
  c->token = h->children.next_token + 1;
  int err = ph__saved_begins(h, c);
  if (!err) err = ph_index_put(&h->children.tokens, ph_hash64(c->token), c);
  if (err) return err;
  h->children.next_token++;
  ph__child_becomes(c, PH_CH_STARTING);
  h->children.starting++;
  if (!c->is_first && !c->ran) ph__slow_starts_watch(h);
  /* Placement names no such node. But the spec may have changed since the child came here, and no
   * start function may run on a node without the labels. */
  if (!ph__qualifies(&h->self, c->spec)) {
    ph_hub_lacks(h, c->token, PH_EPLACEMENT, NULL);
    return 0;
  }
  ph_node_rests(h->node);
  h->node->hub_host.start(h->node->hub_host.ctx, h, c->row->id, c->row->id_len, c->spec, c->token);
  ph_node_acts(h->node);
  return 0;
}

/* Moves a child from the queue to `first`, if it is there; returns how many that were. */
static size_t take_queued(ph_hub *h, const char *id, size_t n, ph_list *first) {
  const ph_row *r = ph_hub_find(h, id, n);
  if (!r || !r->child || r->child->state != PH_CH_QUEUED) return 0;
  ph_list_remove(&r->child->list);
  ph_list_push(first, &r->child->list);
  return 1;
}

/* Children that are called by id here, or that a start function has asked for, go to the front of
 * the queue. Returns how many they are. Start functions may have asked for a million: some of these
 * are looked at each time. */
static size_t needed_first(ph_hub *h) {
  ph_index_iter calls = {0}, starts = {0};
  size_t count = 0, most = ASKED_MOST / (ph_index_count(&h->requests.askers) + 1) + 1;
  ph_list first;
  ph_list_init(&first);
  for (const ph_pending *p; (p = ph_index_next(&h->mail.pendings, &calls));)
    count += take_queued(h, p->id, p->id_len, &first);
  for (ph_op *op; (op = ph_index_next(&h->requests.askers, &starts));)
    for (size_t i = 0; i < op->count && i < most; i++) {
      const ph_req *q = &op->rows[op->looked++ % op->count];
      count += take_queued(h, q->id, q->id_len, &first);
    }
  ph_list_move(&first, &h->children.queue);
  ph_list_move(&h->children.queue, &first);
  return count;
}

/* The limit is reached. Start functions that wait for another child do not count, for that child
 * may be in the queue. But once it runs they all go on, so only those children begin that are known
 * to be needed. There may be none: the awaited child is on another node, or itself waits for
 * others, or is slow. Then one more child begins, and further ones the longer that lasts. */
static void look(ph_hub *h) {
  const ph_hub_host *host = &h->node->hub_host;
  uint64_t now = ph_now(h->env), most = h->cfg.max_concurrent_starts;
  size_t waiting = host->waiting(host->ctx, h), busy = h->children.starting - waiting;
  size_t room = busy < most ? most - busy : 0;
  h->children.look_at = now + PH_MS(LOOK_MS);
  h->children.needed = room ? needed_first(h) : 0;
  h->children.most_starting = 0;
  if (h->children.needed > room) h->children.needed = room;
  if (!room || h->children.needed) {
    h->children.stuck_at = 0;
    return;
  }
  if (!h->children.stuck_at) h->children.stuck_at = now;
  uint64_t more =
      1 + (now - h->children.stuck_at) / PH_MS(1) * (most + 10) / 1000; /* `most` a second */
  h->children.most_starting = most + (more < waiting ? more : waiting);
}

/* The child to begin now, still in the queue, or NULL. Past the limit, when none is known to be
 * needed, the newest begins: a start function that waits has probably asked for it since. */
static ph_child *next_start(ph_hub *h) {
  ph_list *next = h->children.queue.next;
  if (ph_list_empty(&h->children.queue) || !h->proc) return NULL;
  if (h->children.starting < h->cfg.max_concurrent_starts) {
    h->children.stuck_at = h->children.needed = h->children.most_starting = 0;
  } else {
    if (!h->node->hub_host.waiting) return NULL;
    if (ph_now(h->env) >= h->children.look_at) look(h);
    next = h->children.needed ? h->children.queue.next : h->children.queue.prev;
    if (h->children.needed)
      h->children.needed--;
    else if (h->children.starting >= h->children.most_starting)
      return NULL;
  }
  return PH_CONTAINER(next, ph_child, list);
}

uint64_t ph__children_look_at(const ph_hub *h) {
  bool full =
      h->children.starting >= h->cfg.max_concurrent_starts && !ph_list_empty(&h->children.queue);
  return full && h->proc && h->node->hub_host.waiting ? h->children.look_at : PH_NEVER;
}

/* True if the child's move carries a state that must not be lost. */
static bool keeps_state(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  return m && (c->ran || ph__is_secret(c) || ph__holds_only_state(m));
}

bool ph__children_slice(ph_hub *h) {
  uint64_t end = ph_due(h->env, SLICE_MS);
  if (!ph_list_empty(&h->children.queue)) ph__flush(h); /* Start functions may take long. */
  for (int i = 0; i < SLICE; i++) {
    ph_child *c = next_start(h);
    if (!c) return false;
    if (i > 0 && ph_now(h->env) >= end) return true; /* others wait for what has started */
    /* Another holder has come into view. Should it go, reconcile.c looks again. What this one has
     * not read goes back before it ends. */
    if (ph__copy_full(h, c->row) && !keeps_state(c) && !PH_BROKEN(HOLDER)) {
      ph__note(h, "a start that was queued meets another holder", c->row);
      bool has_mail = c->ran && !ph__has_replicas(h, c->row);
      has_mail ? ph__child_defers(c) : ph__child_stop(h, c);
      continue;
    }
    if (ph__saved_waits(h, c)) continue;
    if (ph__child_announce(c)) return true; /* its hook runs first */
    if (begin(h, c)) {
      ph__oom(h);
      return false;
    }
  }
  return true;
}
