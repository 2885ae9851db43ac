/* Events about other nodes: they come and go, and children move for that. */
#include "hub/internal.h"

enum { SLICE = 2048 };

/* ---- Children that stay, and have another instance on that node: to be, or lost with it */

static void stays(const ph_fact *f, const ph_nodeent *node, bool up) {
  ph_hub *h = f->owner->hub;
  ph_member *const *at;
  ph_buf fields;
  ph_buf_init(&fields, h->env);
  ph_w_cstr(&fields, "event");
  ph_w_cstr(&fields, up ? "up" : "down");
  ph_w_cstr(&fields, "node");
  ph_w_str(&fields, node->name, node->name_len);
  ph_buf *b = ph__event_add(h, PH_E_STAYING, &fields, 2);
  ph_buf_deinit(&fields);
  if (!b) return;
  size_t n = ph__homes_by_name(h, f->row, &at), gone = 0;
  for (size_t i = 0; !up && i < n; i++) gone += at[i]->node == node;
  ph_w_map(b, 3);
  ph_w_cstr(b, "id");
  ph_w_str(b, f->row->id, f->row->id_len);
  ph_w_cstr(b, "pid");
  ph_w_id(h->sys, b, ph_pid_make(PH_SELF, f->serial));
  ph_w_cstr(b, "nodes");
  ph_w_array(b, (uint32_t)(n - gone));
  for (size_t i = 0; i < n; i++)
    if (up || at[i]->node != node) ph_w_str(b, at[i]->node->name, at[i]->node->name_len);
}

/* Is the child to have an instance there, beside the one here? */
static bool goes_there(ph_hub *h, const ph_row *r, const ph_member *there) {
  ph_member *const *at;
  bool here = false, also = false;
  size_t n = r->live ? ph__homes(h, r, &at) : 0;
  for (size_t i = 0; i < n; i++) {
    here |= at[i] == &h->self;
    also |= at[i] == there;
  }
  return here && also;
}

static ph_member *newcomer(const ph_hub *h) {
  PH_EACH(ph_member, m, &h->members.all, all)
    if (m->newcomer && m->phase == PH_INCLUDED) return m;
  return NULL;
}

/* Looks at some more children; true: there are others. */
static bool welcome(ph_hub *h) {
  ph_member *m = newcomer(h);
  if (m && !h->view.welcome.at) ph__cursor_begin(h, &h->view.welcome);
  for (int i = 0; m && i < SLICE && h->view.welcome.at && h->placement.copies > 1; i++) {
    const ph_fact *f = h->view.welcome.at;
    ph__cursor_next(h, &h->view.welcome);
    bool was_here = f->state == PH_FACT_RUNNING && f->row->child->placed != (uint32_t)h->view.hash;
    if (was_here && goes_there(h, f->row, m)) stays(f, m->node, true);
  }
  if (m && h->view.welcome.at && h->placement.copies > 1) return true;
  ph__cursor_end(&h->view.welcome);
  if (m) m->newcomer = false;
  h->events.newcomers = m != NULL;
  return h->events.newcomers;
}

/* ---- Nodes */

static void redistribution(ph_hub *h, ph_event_type type, bool up, const ph_nodeent *node) {
  ph_buf *b = ph__event_add(h, type, NULL, 0);
  if (!b) return;
  ph_w_map(b, 2);
  ph_w_cstr(b, "event");
  ph_w_cstr(b, up ? "nodeup" : "nodedown");
  ph_w_cstr(b, "node");
  ph_w_str(b, node->name, node->name_len);
  if (type == PH_E_PRE_REDISTRIBUTION) return;
  ph_list *last = h->events.noted.prev; /* this one */
  ph_list_remove(last);
  ph_list_push(&h->events.later, last);
}

void ph__event_joined(ph_hub *h, ph_member *m) {
  if (!h->events.wanted) return;
  ph__event_node(h, PH_E_POST_CLUSTER_JOIN, m->node);
  ph__event_instances(m, true);
  if (ph__event_wanted(&h->events, PH_E_STAYING)) m->newcomer = h->events.newcomers = true;
  redistribution(h, PH_E_PRE_REDISTRIBUTION, true, m->node);
  redistribution(h, PH_E_POST_REDISTRIBUTION, true, m->node);
  if (m->leaving) ph__event_goes(h, m); /* it announced its leave before it joined */
}

void ph__event_goes(ph_hub *h, const ph_member *m) {
  ph__event_node(h, PH_E_PRE_CLUSTER_LEAVE, m->node);
  if (h->placement.copies == 1 || !ph__event_wanted(&h->events, PH_E_STAYING)) return;
  PH_EACH(const ph_fact, f, &m->facts, in_owner) {
    const ph_fact *own = ph__fact_find(f->row, &h->self);
    if (f->state != PH_FACT_RUNNING || !own || own->state != PH_FACT_RUNNING) continue;
    stays(own, m->node, false);
    /* A healed partition restores this view's hash. The child must not look newly placed then. */
    f->row->child->placed = ~(uint32_t)h->view.hash;
  }
}

void ph__event_gone(ph_hub *h, ph_member *m) {
  if (!h->events.wanted) return;
  if (m->newcomer) ph__cursor_end(&h->view.welcome);
  m->newcomer = false;
  if (!m->leaving) ph__event_goes(h, m);
  ph__event_instances(m, false);
  ph__event_node(h, PH_E_POST_CLUSTER_LEAVE, m->node);
  redistribution(h, PH_E_PRE_REDISTRIBUTION, false, m->node);
  redistribution(h, PH_E_POST_REDISTRIBUTION, false, m->node);
}

/* ---- What comes of it */

static void priority(ph_hub *h, bool locked) {
  ph_events *e = &h->events;
  bool partitioned = ph__partitioned(&h->self);
  if (locked == e->locked && partitioned == e->partitioned) return;
  e->locked = locked;
  e->partitioned = partitioned;
  ph_buf *b = ph__event_add(h, PH_E_PRIORITY, NULL, 0);
  if (!b) return;
  ph_w_map(b, 2);
  ph_w_cstr(b, "level");
  ph_w_uint(b, locked || partitioned ? 10 : 0);
  ph_w_cstr(b, "options");
  ph_w_map(b, partitioned);
  if (!partitioned) return;
  ph_w_cstr(b, "partitioned");
  ph_w_bool(b, true);
}

/* Does this node have all children that it should have, and no other? */
static bool settled(const ph_hub *h, bool locked) {
  return h->view.agreed && !ph__awaits_leases(h) && !h->registry.dirty && !locked &&
         ph_list_empty(&h->children.queue) && !h->events.newcomers && !h->reconcile.all_due &&
         !ph__able_asks(h);
}

bool ph__event_moves(ph_hub *h, bool locked) {
  if (!h->events.wanted) return false;
  bool more = h->events.newcomers && h->view.agreed && welcome(h);
  if (ph__event_wanted(&h->events, PH_E_PRIORITY)) priority(h, locked);
  if (!ph_list_empty(&h->events.later) && settled(h, locked))
    ph_list_move(&h->events.noted, &h->events.later);
  return more;
}
