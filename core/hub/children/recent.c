/* Notes the moves and restarts of this node's children: see hub/reports/inspect.h. */
#include <stdio.h>
#include <string.h>

#include "hub/internal.h"

/* The member that is still giving the child up. Among replicas, other holders say nothing. */
static const ph_member *last_holder(const ph_child *c) {
  ph_hub *h = c->hub;
  const ph_move *move = ph__move_of(c);
  if (move && move->peer) return ph__member(h, move->peer);
  if (ph__has_replicas(h, c->row)) return NULL;
  for (const ph_fact *f = c->row->facts; f; f = f->next)
    if (f->owner != &h->self) return f->owner;
  return NULL;
}

/* A replica goes after its successor has started, unless its node is lost. So any other departure
 * that the intent remembers belongs to an earlier move. */
static bool knows_source(const ph_child *c) {
  const ph_intent *in = c->row->live;
  if (!in || in->source == PH_SELF) return false;
  return in->source_cause == PH_MOVED_BY_LOSS || !ph__has_replicas(c->hub, c->row);
}

static void set_source(ph_recent_event *event, const ph_child *c) {
  const ph_member *holder = last_holder(c);
  if (!holder && !knows_source(c)) return;
  const ph_intent *in = c->row->live;
  const ph_nodeent *from = holder ? holder->node : ph_sys_node_at(c->hub->sys, in->source);
  snprintf(event->from, sizeof event->from, "%s", from->name);
  event->cause = holder ? ph__cause_of_departure(c->row, holder) : (ph_move_cause)in->source_cause;
  bool is_pinned_here = c->row->live && ph__pinned(c->row, &c->hub->self);
  if (event->cause == PH_MOVED_BY_PLACEMENT && is_pinned_here) event->cause = PH_MOVED_BY_REQUEST;
}

void ph__note_recent(const ph_child *c, ph_recent_kind kind) {
  ph_recent *recent = &c->hub->children.recent;
  ph_recent_event *event = &recent->events[recent->count++ % PH_RECENT_EVENTS];
  size_t id_len = c->row->id_len;
  event->wall = ph_wall(c->hub->env);
  event->kind = kind;
  event->is_cut = id_len > sizeof event->id;
  event->id_len = (uint8_t)(event->is_cut ? sizeof event->id : id_len);
  memcpy(event->id, c->row->id, event->id_len);
  event->from[0] = '\0';
  if (kind == PH_RECENT_MOVE) set_source(event, c);
}
