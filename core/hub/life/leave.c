/* A graceful leave: children are taken over, everyone hears all that this node knows, and what was
 * accepted here is finished. Messages by id reach their children, or the nodes that start them.
 *
 * Once its own children have gone, a hub still works like an observer:
 *  1. for as long as another hub of its leaving node has children, which may call this one;
 *  2. then for at most GRACE_MS, while it has requests, or the relay of a durable subscriber. */
#include "hub/children/subscriptions.h"
#include "hub/host/verify.h"
#include "hub/internal.h"

enum { ASK_MS = 100 };
enum { GRACE_MS = 4500 }; /* leaves time to withdraw what is unfinished, within 5 s */

/* Has everyone in view heard of the leave, and everything this node knows? Each has been sent what
 * it lacked, and has acknowledged that. Those that only join hold nobody up. One that stands
 * still may lack some of it, if another one stays that has all. */
static bool everyone_knows(ph_hub *h) {
  ph_fence *f = &h->life.fence;
  bool sent = true, known = f->flush != 0, lacks = false, kept = false;
  PH_EACH(ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED) continue;
    bool heard = m->view == h->view.hash && m->matched_at >= h->life.leave_at;
    if (!heard && !ph__left_out(m)) sent = false;
    if (!ph__knows(m, f->flush)) known = false;
    if (!m->ready) lacks = true;
    if (m->ready && !m->leaving) kept = true;
  }
  if (sent && !f->flush) ph__fence(h, f, PH_ALL, NULL);
  return sent && known && (kept || !lacks);
}

static bool has_called(const ph_hub *h) {
  return h->life.search == PH_SEARCH_CALLED || h->life.search == PH_SEARCH_RECALLED;
}

static bool has_seen_return(const ph_hub *h) {
  return h->life.search == PH_SEARCH_RETURNED || h->life.search == PH_SEARCH_RECALLED;
}

/* Hubs that stand apart are asked to take the children of the last one. */
static void look_for_heirs(ph_hub *h) {
  if (!h->life.stops || has_called(h) || ph__observes(h)) return;
  if (!ph__sees_no_successor(h) || !ph__call_others(h, true)) return;
  ph__search_advance(h, PH_ON_CALL);
  h->life.answers_due = ph_due(h->env, PH_ANSWER_MS);
}

/* ---- What was accepted */

static bool is_proposal(const ph_op *op) {
  return op->proposal;
}

static bool is_start(const ph_op *op) {
  return op->kind == PH_OP_START;
}

static void give_up(ph_hub *h, bool (*test)(const ph_op *)) {
  PH_EACH(ph_op, op, &h->requests.ops, all)
    if (test(op)) ph__op_give_up(op);
}

/* No node can start a child any more. Starts for messages may still run here, and the children wait
 * for those. True if none is left. */
static bool end_starts(ph_hub *h) {
  give_up(h, is_start);
  PH_EACH(const ph_op, op, &h->requests.ops, all)
    if (is_start(op) && !ph__need_is_over(op)) return false;
  return true;
}

static bool can_route(const ph_hub *h) {
  return ph__others_stay(h) && !ph__partitioned(&h->self) && ph__leave_left(h) > 0;
}

/* Step 1. The last hub to lose its children wakes the others. */
static bool serves_other_hubs(ph_hub *h) {
  bool serves = ph__node_has_children(h) && can_route(h);
  if (serves && !h->life.serves) ph__route_view(h); /* some callers may wait in vain */
  h->life.serves = serves;
  if (serves || ph__node_has_children(h)) return serves;
  PH_EACH(ph_hub, other, &h->node->hubs, all)
    if (other->life.serves) ph__kick(other);
  return false;
}

/* False if all its children have yet to start for the first time, maybe for its own requests. */
static bool has_working_children(const ph_hub *h) {
  PH_EACH(const ph_child, c, &h->children.all, list)
    if (c->proc || c->ran) return true;
  return !ph_list_empty(&h->moves.holding);
}

/* True until step 2 is over. */
static bool has_grace(ph_hub *h) {
  if (ph__leave_left(h) == 0) return false;
  if (h->life.grace_due) return ph_now(h->env) < h->life.grace_due;
  PH_EACH(const ph_hub, other, &h->node->hubs, all) {
    bool counts = other == h || (h->life.with_node && other->life.with_node);
    if (counts && has_working_children(other)) return true;
  }
  h->life.grace_due = ph_due(h->env, GRACE_MS);
  return true;
}

static void limit_requests(ph_hub *h) {
  if (!has_grace(h)) ph__ops_over(h, PH_ENOTALIVE);
  if (!ph__ops_done(h)) ph__arm(h, &h->turns.interval, ph_due(h->env, ASK_MS));
}

/* For a hub without children. Its requests are limited separately. */
static bool is_still_needed(ph_hub *h) {
  if (!h->life.with_node || h->life.stage == PH_CLOSED) return false;
  return serves_other_hubs(h) || (can_route(h) && has_grace(h) && ph__has_relay_for_successor(h));
}

/* ---- The leave */

void ph_node_leaves(ph_node *n) {
  PH_EACH(ph_hub, h, &n->hubs, all) h->life.with_node = true;
}

void ph__leave_begin(ph_hub *h) {
  h->life.stops = true;
  if (h->life.stage == PH_WORKS) ph__enter(h, PH_LEAVES);
  ph__pins_drop(h);
  ph__event_shutdown(h, "shutdown");
  ph__leave_timed(h);
  if (h->self.leaving) ph__children_hurry(h);
  h->life.answers_due = ph_due(h->env, PH_ANSWER_MS);
  if (h->life.stop_deadline > h->node->leave_due) h->node->leave_due = h->life.stop_deadline;
  h->life.joins_due = ph_due(h->env, GRACE_MS);
  if (h->life.stage == PH_APART) ph__ops_over(h, PH_ENOTALIVE);
  give_up(h, is_proposal); /* static children are proposed by the hubs that stay */
  look_for_heirs(h);
  if (h->life.stage != PH_APART && !has_called(h) && !ph__observes(h))
    (void)ph__call_others(h, false);
  ph__view_changed(h);
  ph__arm(h, &h->turns.interval, ph_due(h->env, ASK_MS));
  ph__kick(h);
}

/* What was asked may have been lost: it is asked again. */
static void ask_again(ph_hub *h, uint64_t now) {
  if (now - h->life.leave_asked >= PH_MS(ASK_MS)) {
    h->life.leave_asked = now;
    ph__send_digest(h, NULL, true);
  }
  ph__arm(h, &h->turns.interval, ph_due(h->env, ASK_MS));
}

static bool has_successor(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && m->standing == PH_AWAKE && !m->leaving && !ph__partitioned(m))
      return ph__durable_format_1_rows(&h->durable) == 0; /* only this node's disk has them */
  return false;
}

/* A leaver that has given up its handover because of a silent member still waits for that member
 * in everyone_knows. Once the member counts as down, the handover can succeed and is resumed. */
static void resume_handover(ph_hub *h) {
  if (!h->life.leave_at || h->life.stage == PH_CLOSED || !ph__durable_resumes_handover(h)) return;
  h->life.leave_at = 0;
  ph__fence_end(&h->life.fence);
}

static bool has_left(ph_hub *h) {
  uint64_t now = ph_now(h->env);
  bool apart = h->life.stage == PH_APART;
  if (h->life.stage == PH_WORKS || (apart && !h->life.stops)) return false;
  if (now >= h->life.stop_deadline) return true;
  if (h->life.stops) limit_requests(h);
  if (!ph_list_empty(&h->events.noted)) return false;
  if (apart) return ph__ops_done(h); /* it has nothing to hand over */
  if (!ph_list_empty(&h->relays.sent) && h->members.others > 0)
    return false; /* others may ask for them */
  look_for_heirs(h);
  bool met = ph__all_met(h); /* one that comes is to know all that this node knows */
  if (!met || !ph__others_stay(h)) ph__arm(h, &h->turns.interval, ph_due(h->env, ASK_MS));
  if (ph__is_last(h)) {
    if (h->life.stops && !end_starts(h)) return false;
    ph__children_last(h);
    ph__arm(h, &h->turns.interval, ph_due(h->env, ASK_MS));
  } else {
    h->children.end = false; /* somebody has come who takes them over */
    h->children.rounds = 0;
  }
  if (h->children.count > 0) return false;
  if (is_still_needed(h)) {
    ph__arm(h, &h->turns.interval, ph_due(h->env, ASK_MS));
    return false;
  }
  if (!ph__ops_done(h)) return false;
  if (!ph__is_last(h) && !ph__others_stay(h)) return false; /* all leave but one that comes */
  if (h->members.others == 0) return met;
  resume_handover(h);
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  bool awaits_heirs = has_seen_return(h) && ph__awaits_return(h); /* for their quorum */
  if (awaits_heirs || (t->must_stay && t->must_stay(ph__self(h, PH_PARTITION_TOLERANCE), h)) ||
      (!h->life.leave_at && !ph__durable_handed_over(h))) {
    ask_again(h, now);
    return false;
  }
  if (!h->life.leave_at) {
    h->life.leave_at = now;
    h->life.heir = has_successor(h);
  }
  /* An observer is nobody's second holder, so it waits only briefly for members that are busy. */
  bool late = ph__observes(h) && now >= h->life.answers_due;
  if (everyone_knows(h) || late) {
    ph__enter(h, PH_CLOSED);
    h->life.handed_on = h->life.heir && !ph__restores(h) && !h->company.missed;
    if (ph__mail_over(h)) return true;
  }
  ask_again(h, now);
  return false;
}

static bool is_stored(ph_hub *h) {
  ph_fence *f = &h->life.stored;
  if (!h->cfg.store || ph_now(h->env) >= h->life.stop_deadline) return true;
  if (!f->flush && h->life.stops) ph__durable_closes(h);
  if (!f->flush) ph__fence(h, f, PH_DISK, NULL);
  return !ph__fence_waits(f);
}

/* If no member stays, the whole hub stops, and nobody expects the states to last. */
static void warn_of_dropped_states(ph_hub *h) {
  size_t count = h->life.dropped_states;
  h->life.dropped_states = 0;
  if (count == 0 || !ph__others_stay(h)) return;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: no node was ready to take over: %zu child%s ended without a handover", h->id,
          count, count == 1 ? " has" : "ren have");
}

/* Likewise, the last node of a hub is expected to have the only copies. */
static void warn_of_only_copies(const ph_hub *h) {
  if (!h->life.stops || !ph__others_stay(h)) return;
  size_t count = ph_hub_last_copies(h, h->self.node->name, h->self.node->name_len).only;
  if (count == 0) return;
  const char *consequence = h->cfg.store ? "Start it again with the same directory, and do not "
                                           "forget it"
                                         : "It has no storage that could keep them";
  ph_logf(h->env, PH_LOG_WARN, "hub %s: this node leaves with the only copy of %zu state%s. %s",
          h->id, count, count == 1 ? "" : "s", consequence);
}

static void warn_of_remaining_states(ph_hub *h) {
  const char *why = "dsup_shutdown_timeout has expired";
  PH_EACH(const ph_child, c, &h->children.all, list)
    if (!ph__move_of(c) && !ph__is_standby(c)) ph__state_lost(h, c, why);
  PH_EACH(const ph_move, m, &h->moves.all, all)
    if (!ph__is_secret(m->child)) ph__state_lost(h, m->child, why);
}

bool ph__leave_done(ph_hub *h) {
  if (!has_left(h) || !is_stored(h) || (h->life.stops && !ph__durable_leaves(h))) return false;
  h->life.stored.flush = 0;
  if (ph_now(h->env) >= h->life.stop_deadline) {
    ph__mail_pass_on(h); /* whatever has held up the leave must not cost other children's mail */
    ph_logf(h->env, PH_LOG_WARN, "hub %s: not everything could be handed over in time", h->id);
  }
  warn_of_dropped_states(h);
  warn_of_only_copies(h);
  warn_of_remaining_states(h);
  return true;
}
