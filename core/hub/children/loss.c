/* Reports each state that a handover loses: in the log, in a counter, and to the drains under way.
 * Durable children have their own reports (durable/store/report.c). */
#include "hub/host/state.h"
#include "hub/internal.h"

bool ph__has_unsaved_state(const ph_hub *h, const ph_child *c) {
  if (!ph__keeps_state_of(h, c) || c->spec->durable) return false;
  return c->proc && c->proc->handover != PH_HANDS_NOTHING;
}

void ph__drains_add_loss(ph_hub *h, const ph_row *r) {
  PH_EACH(ph_drain, d, &h->moves.drains, list) ph_w_str(&d->lost, r->id, r->id_len);
}

static const char *describe(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  if (ph__is_standby(c)) return "loses the state of a standby";
  bool was_sent = m && (m->step == PH_AWAITS_PREPARED || m->step == PH_AWAITS_TAKEN);
  if (was_sent) return "may lose its state";
  bool is_duplicate = m && ph__is_merge(m) && !ph__is_active_leaver(ph__own_fact(c));
  return is_duplicate ? "loses the state that it had here" : "loses its state";
}

static void count(ph_hub *h, const ph_child *c) {
  h->stats.lost_handovers++;
  ph__drains_add_loss(h, c->row);
}

static void report(ph_hub *h, const ph_child *c, const char *why) {
  ph__move_log(c, PH_LOG_WARN, describe(c), why);
  if (!ph__is_standby(c)) count(h, c); /* or else the active replica has the child's state */
}

/* Nobody expects the processes of the last node to outlast it. */
static bool has_state_to_lose(const ph_hub *h, const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  if (!m) return c->state == PH_CH_RUNNING && ph__has_unsaved_state(h, c) && !ph__is_last(h);
  if (m->state) return !m->is_reported && !c->spec->durable;
  return m->step == PH_AWAITS_CAPTURE || ph__has_unsaved_state(h, c);
}

void ph__state_lost(ph_hub *h, const ph_child *c, const char *why) {
  if (!has_state_to_lose(h, c)) return;
  report(h, c, why);
  if (ph__move_of(c)) ph__move_of(c)->is_reported = true;
}

void ph_hub_state_refused(const ph_proc *p, const ph_msg *alter) {
  const ph_child *c = ph_child_of(p);
  if (!c || c->blank) return; /* the move still has the state */
  ph_hub *h = c->hub;
  bool was_standby = !alter->ref;
  if (was_standby) { /* the state was the active replica's, even if this one is moving by now */
    ph__move_log(c, PH_LOG_WARN, "loses its state", "its standby cannot take it over");
    count(h, c);
  } else {
    report(h, c, "it cannot take it over");
  }
  if (c->extra && c->row->live && !ph__is_outdated(c))
    c->extra->refused_clock = c->row->live->clock;
  ph_moving notice = {.id = c->row->id, .id_len = c->row->id_len, .num = ph__child_num(c)};
  PH_EACH(ph_member, m, &h->members.all, all) {
    bool may_be_draining = m->phase == PH_INCLUDED && ph__drained(m);
    bool may_be_sender = !was_standby || m->node->index == ph_id_node(alter->from);
    if (may_be_draining && may_be_sender) ph__move_answer(h, m, &notice, PH_MOVE_LOST);
  }
}
