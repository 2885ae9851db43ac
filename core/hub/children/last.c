/* How the children of the last node end. Nobody takes over what they have yet to read, so they read
 * it themselves:
 *
 *  1. Each child with unread messages by id gets a mark behind them, and works on until it has come
 *     to that. All children still reach each other meanwhile.
 *  2. What they have sent each other in doing so is read in the same way, for another second.
 *  3. Nobody reaches them any more. Once no message can be on its way to a child, it reads the rest
 *     and ends.
 *
 * Nobody waits for a child that takes no message for as long as its `shutdown` allows, unless
 * the child is in a step (once.c). */
#include "hub/internal.h"

enum { MORE_MS = 1000, PATIENCE_MS = 5000 };

/* Messages by child id, states of other instances, and a callback that may call other children */
static bool has_mail(const ph_child *c) {
  if (ph__once_is_busy(c)) return true;
  if (ph__once_is_suspended(c)) return false;
  const ph_msg *m = c->proc && c->proc->handover != PH_HANDS_NOTHING ? c->proc->mailbox.head : NULL;
  while (m && !m->by_id && !ph_msg_hands_over(m)) m = m->next;
  return m != NULL;
}

static uint64_t patience(const ph_child *c) {
  return c->spec->shutdown == PH_SHUTDOWN_BRUTAL ? PATIENCE_MS : c->spec->shutdown;
}

/* Only the process changes this number, whatever is sent to it meanwhile. */
static uint32_t count_before_mark(const ph_proc *p) {
  uint32_t count = 0, before_mark = 0;
  for (const ph_msg *m = p->mailbox.head; m; m = m->next, count++)
    if (m->cls == PH_C_MARK) before_mark = count;
  return before_mark;
}

/* false: it has read all, takes no messages, or there is no memory for the mark */
static bool mark(ph_hub *h, ph_child *c) {
  if (c->stuck || !has_mail(c) || !ph__child_extra(c)) return false;
  ph_msg *m = ph_msg_bytes(h->sys, PH_C_MARK, NULL, 0);
  if (!m) return false;
  ph_deliver(c->proc, m);
  c->reads = true;
  c->extra->instance.unread = count_before_mark(c->proc);
  h->children.reading++;
  ph__child_allow_time(c, patience(c));
  return c->reads;
}

void ph__child_read(ph_child *c, bool all) {
  ph_hub *h = c->hub;
  if (!c->reads) return;
  c->reads = false;
  ph__child_stop_timer(c);
  h->children.reading--;
  ph__kick(h);
  if (!all) ph__note(h, "a child of the last node leaves messages unread", c->row);
  if (c->state == PH_CH_STOPPING && c->proc) ph__child_signal(h, c);
}

void ph__child_looks(ph_child *c) {
  uint32_t unread = count_before_mark(c->proc);
  if (unread == c->extra->instance.unread || !ph__leave_left(c->hub)) {
    c->stuck = true;
    ph__child_read(c, false);
    return;
  }
  c->extra->instance.unread = unread;
  ph__child_allow_time(c, patience(c));
}

bool ph__child_reads(ph_hub *h, ph_child *c) {
  return c->reads ||
         (h->children.end && !c->blank && ph__leave_left(h) && !PH_BROKEN(UNREAD) && mark(h, c));
}

/* It has failed or slept, and starts again: its next instance reads what waits for it. */
static bool comes_back(ph_hub *h, const ph_child *c) {
  const ph_row *r = c->row;
  bool begins = c->state == PH_CH_QUEUED || c->state == PH_CH_STARTING;
  bool wakes = c->spec->sleep_after && !ph__has_failed(c);
  return ((begins && c->ran) || wakes) && ph__pending_find(h, r->id, r->id_len);
}

/* Their new place leaves, too: it refuses them soon, or runs the child. */
static bool any_moves(const ph_hub *h) {
  PH_EACH(const ph_move, m, &h->moves.all, all)
    if (m->step != PH_AWAITS_RETRY) return true;
  return false;
}

/* Those that were about to move stay. true: there were some. */
static bool call_back(ph_hub *h) {
  bool any = false;
  PH_EACH_SAFE(ph_child, c, &h->moves.holding, list) {
    /* The record of its move leads; or its start is over, and it would hold again at once. */
    if (ph__move_of(c) || ph__is_over(c)) continue;
    ph__move_cancel(h, c);
    any = true;
  }
  return any;
}

/* Begins a round. false: nobody has anything to read. */
static bool read_more(ph_hub *h) {
  bool any = call_back(h);
  any |= any_moves(h);
  PH_EACH_SAFE(ph_child, c, &h->children.all, list)
    any |= comes_back(h, c) || (c->state == PH_CH_RUNNING && mark(h, c));
  PH_EACH(ph_child, c, &h->children.queue, list) any |= comes_back(h, c);
  return any;
}

static void warn_of_late_successor(ph_hub *h) {
  if (h->children.count == 0) return;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (!m->will_return) continue;
    ph_logf(h->env, PH_LOG_WARN,
            "hub %s: %s has not taken over in time: the children here end without a handover",
            h->id, m->node->name);
    return;
  }
}

/* Those that run are held until every member knows (moves/move.c). */
static void end_all(ph_hub *h) {
  ph_list all; /* each goes into the list of its new state */
  warn_of_late_successor(h);
  h->children.end = true;
  ph_list_init(&all);
  ph_list_move(&all, &h->children.all);
  ph_list_move(&all, &h->children.queue);
  while (!ph_list_empty(&all)) {
    ph_list *l = ph_list_pop(&all);
    ph_child *c = PH_CONTAINER(l, ph_child, list);
    ph_list_push(&h->children.all, l);
    if (c->state == PH_CH_RUNNING) {
      h->life.dropped_states += ph__has_unsaved_state(h, c);
      ph__child_becomes(c, PH_CH_HOLDING);
      ph__move_fence(h, c);
    } else {
      if (ph__owns_state(ph__move_of(c))) ph__state_lost(h, c, "no other node can have it");
      ph__child_stop(h, c);
    }
  }
}

void ph__children_last(ph_hub *h) {
  ph_children *x = &h->children;
  uint64_t now = ph_now(h->env);
  bool in_time = ph__leave_left(h) > 0;
  if (x->end || (x->reading && in_time)) return;
  if (x->rounds++ == 1) x->more_until = now + PH_MS(MORE_MS);
  if (x->rounds > 1 && now >= x->more_until) in_time = false;
  if (!in_time || PH_BROKEN(UNREAD) || !read_more(h)) end_all(h);
}
