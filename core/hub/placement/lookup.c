/* Reads of the registry for those outside: which children live, and where. */
#include "hub/host/listing.h"
#include "hub/internal.h"
#include "hub/registry/sorted.h"

ph_row *ph_hub_find(ph_hub *h, const char *id, size_t len) {
  ph_spot *s = ph__spot_find(h, id, len);
  return s && s->spec ? ph__spot_row(h, s) : NULL;
}

const char *ph_row_id(const ph_row *r, size_t *len) {
  *len = r->id_len;
  return r->id;
}

ph_spec *ph_row_spec(const ph_row *r) {
  return r->live->spec;
}
uint64_t ph_row_spec_version(const ph_row *r) {
  return r->live->clock;
}
ph_bytes *ph_row_metadata(const ph_row *r) {
  return r->live->meta;
}
size_t ph_hub_count(const ph_hub *h) {
  return h->registry.live_count;
}

size_t ph_hub_here(const ph_hub *h) {
  return h->children.count - h->children.asleep;
}

size_t ph_hub_waiting(const ph_hub *h) {
  return h->children.waiting;
}

static bool runs(const ph_fact *f) {
  return f->state == PH_FACT_RUNNING && f->owner->phase == PH_INCLUDED;
}

bool ph_row_instance(ph_hub *, const ph_row *r, size_t i, ph_pid *pid, const ph_nodeent **node) {
  const ph_fact *f = r->facts;
  while (f && !(runs(f) && i-- == 0)) f = f->next;
  if (!f) return false;
  *pid = ph_pid_make(f->owner->node->index, f->serial);
  if (node) *node = f->owner->node;
  return true;
}

ph_pid ph_row_pid(ph_hub *h, const ph_row *r) {
  const ph_fact *best = NULL;
  for (const ph_fact *f = r->facts; f; f = f->next) {
    if (!runs(f)) continue;
    if (f->owner == &h->self) return ph_pid_make(PH_SELF, f->serial);
    if (!best) best = f;
  }
  return best ? ph_pid_make(best->owner->node->index, best->serial) : 0;
}

/* Only for messages of this node, which are to go to one of them as long as both run: nodes need
 * not agree on it, as they do on which one stays (move.c) and which one is active (role.c). */
static bool reads_before(const ph_fact *a, const ph_fact *b) {
  if (a->role != b->role) return a->role > b->role;
  return a->owner->node->peer < b->owner->node->peer;
}

/* A node that joins goes by its own strategy until it has met the oldest member, and may not know
 * of the active instance yet. It knows all instances that the owner knows once both have one view.
 */
static bool may_stand_by(const ph_hub *h, const ph_fact *f) {
  return f->owner->may_have_standbys && !f->role && f->owner->view != h->view.hash;
}

/* After a cut two nodes may run the child, until one gives way. Messages go on to the active one,
 * if there were to be several, else to the one that has been in view for longer. If it stops, they
 * wait until it has given back what it has not read, which they would overtake, and has handed its
 * state to the next active one. So they do if it has crashed, and is to start again. */
static ph_pid only_reader(const ph_hub *h, const ph_row *r) {
  const ph_fact *first = NULL;
  for (const ph_fact *f = r->facts; f; f = f->next) {
    bool back = f->state == PH_FACT_STOPPING && (f->serial == PH_GIVES_BACK || f->role);
    bool again = f->state == PH_FACT_BACKOFF || f->state == PH_FACT_STARTING;
    if (!(runs(f) || back || again) || f->owner->phase != PH_INCLUDED) continue;
    if (!first || reads_before(f, first)) first = f;
  }
  if (!first || !runs(first)) return 0;
  bool is_durable = r->live && r->live->spec->durable; /* so it has no standbys */
  if (may_stand_by(h, first) && !is_durable) return 0;
  return ph_pid_make(first->owner->node->index, first->serial);
}

bool ph__one_active(const ph_hub *h) {
  const ph_redundancy *s = ph__redundancy(h);
  return s->one_active && s->one_active(ph__self(h, PH_REDUNDANCY));
}

/* Where one of several instances is active, messages wait for it: it may get the state of the last
 * one. */
ph_pid ph__row_reader(ph_hub *h, const ph_row *r) {
  if (!ph__has_replicas(h, r)) return only_reader(h, r);
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->role == PH_ACTS && runs(f)) return ph_pid_make(f->owner->node->index, f->serial);
  if (ph__one_active(h)) return 0;
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (may_stand_by(h, f)) return 0;
  return ph_row_pid(h, r);
}

/* the instance that the spot is about; 0: it does not run, or is not in the view */
static ph_pid main_pid(const ph_hub *h, const ph_spot *s) {
  if (s->state != PH_FACT_RUNNING || h->registry.owners[s->owner]->phase != PH_INCLUDED) return 0;
  return ph_pid_make(s->owner, s->serial);
}

/* false: it is not live */
static bool look(ph_hub *h, const ph_spot *s, ph_looked *out) {
  if (!s->spec) return false;
  out->row = ph__spot_row(h, s);
  out->id = s->id;
  out->id_len = s->id_len;
  out->spec = s->spec;
  out->pid = s->several ? 0 : main_pid(h, s);
  out->node = h->sys->nodes[s->owner];
  out->several = s->several;
  return true;
}

bool ph_row_look(ph_hub *h, const ph_row *r, ph_looked *out) {
  return look(h, PH_CONTAINER(r->id, ph_spot, id), out);
}

bool ph_hub_look(ph_hub *h, const char *id, size_t len, ph_looked *out) {
  const ph_spot *s = ph__spot_find(h, id, len);
  return s && look(h, s, out);
}

ph_pid ph_hub_child_pid(ph_hub *h, const char *id, size_t len) {
  const ph_spot *s = ph__spot_find(h, id, len);
  if (!s || !s->spec) return 0;
  ph_pid pid = main_pid(h, s);
  return pid || !s->several ? pid : ph_row_pid(h, ph__spot_row(h, s));
}

bool ph_row_is_here(const ph_row *r) {
  return r->child && r->child->then != PH_THEN_THERE;
}

const ph_strategy *ph_hub_strategy(const ph_hub *h, ph_kind kind) {
  return h->rules.apply.of[kind].is;
}

double ph_hub_score(ph_hub *h, const ph_nodeent *member) {
  const ph_member *m = ph__member(h, member);
  return m ? m->score : 0;
}

bool ph_hub_is_guided(const ph_hub *h) {
  return ph__distribution(h)->guided;
}

bool ph_hub_has_node(ph_hub *h, const char *name, size_t n) {
  return ph__runner_named(h, name, n) != NULL;
}

const ph_nodeent *ph_hub_target(ph_hub *h, size_t i) {
  if (!ph__ring_ready(h) || i >= h->placement.ring.node_count) return NULL;
  return ((const ph_member *)h->placement.ring.nodes[i].user)->node;
}

size_t ph_hub_instances(ph_hub *h) {
  size_t nodes = ph__ring_ready(h) ? h->placement.ring.node_count : 0;
  return h->placement.copies < nodes ? h->placement.copies : nodes;
}

bool ph_hub_is_single(const ph_hub *h) {
  return h->placement.copies == 1;
}

bool ph_hub_fits_factor(ph_hub *h, size_t nodes) {
  bool is_everywhere = h->placement.copies == SIZE_MAX;
  bool counts_drained = nodes > ph_hub_factor(h) && nodes <= h->members.others + !ph__observes(h);
  return nodes == ph_hub_factor(h) || (is_everywhere && counts_drained);
}

size_t ph_hub_factor(ph_hub *h) {
  return h->placement.copies == SIZE_MAX ? ph_hub_instances(h) : h->placement.copies;
}

/* After a failure, or asleep; NULL: it does not wait. */
static const char *waits_for(const ph_fact *f) {
  if (f->state != PH_FACT_BACKOFF && f->state != PH_FACT_FAILED) return NULL;
  if (ph__is_asleep(f)) return "asleep";
  return f->serial == PH_STUCK || ph__shows_ruin(f) ? "state" : "backoff";
}

static bool has_no_home(ph_hub *h, const ph_row *r) {
  return !r->facts && !ph__partitioned(&h->self) && h->view.agreed && !ph__home_of(h, r);
}

static const char *homeless_reason(ph_hub *h, const ph_row *r) {
  const ph_member *first = ph__first_place(h, r);
  if (!first) return r->live->spec->nodes ? "node_down" : "backoff";
  return ph__qualifies(first, r->live->spec) ? "backoff" : "labels";
}

/* A holder that no longer qualifies keeps a state that waits for another node. */
static bool awaits_labels(ph_hub *h, const ph_fact *f) {
  return !ph__qualifies(f->owner, f->row->live->spec) && !ph__home_of(h, f->row);
}

const char *ph_row_awaited_node(const ph_hub *h, const ph_row *r) {
  const ph_absentee *lost = ph__absent_awaited(h, r);
  return lost ? lost->name : ph__blocked_node(h, r);
}

const char *ph_row_waiting(ph_hub *h, const ph_row *r) {
  const char *why = ph__partitioned(&h->self) ? "partitioned"
                    : ph__restores(h)         ? "state"
                                              : "moving";
  bool has_failed = false;
  if (r->awaits) return "node_down";
  if (!r->facts && !ph__partitioned(&h->self) && ph__blocked_node(h, r)) return "blocked";
  if (has_no_home(h, r)) return homeless_reason(h, r);
  for (const ph_fact *f = r->facts; f; f = f->next) {
    if (runs(f)) return NULL;
    if (waits_for(f) && !(has_failed && ph__is_asleep(f)))
      why = !ph__is_asleep(f) && awaits_labels(h, f) ? "labels" : waits_for(f);
    has_failed |= waits_for(f) && !ph__is_asleep(f);
  }
  return why;
}

int ph_row_lacks(ph_hub *h, const ph_row *r) {
  const ph_member *first = has_no_home(h, r) ? ph__first_place(h, r) : NULL;
  return first ? ph__cannot_run(first, r->live->spec) : 0;
}

bool ph_row_holder(ph_hub *h, const ph_row *r, size_t i, ph_holder *out) {
  const ph_fact *f = r->facts;
  while (f && i-- > 0) f = f->next;
  if (!f) return false;
  *out = (ph_holder){.node = f->owner->node, .state = waits_for(f)};
  if (f->state == PH_FACT_RUNNING) out->pid = ph_pid_make(out->node->index, f->serial);
  if (!out->state)
    out->state = out->pid ? "running" : f->state == PH_FACT_STOPPING ? "stopping" : "starting";
  if (f->owner == &h->self && r->child && r->child->extra) out->reason = r->child->extra->reason;
  return true;
}

bool ph_row_guide(const ph_hub *h, const ph_row *r, ph_reader *in, const char **name, size_t *n) {
  if (ph_r_str(in, name, n, PH_MAX_ID)) return false;
  if (ph_is_no_name(*name, *n)) { /* the node that has asked for the start had no name yet */
    const ph_nodeent *asked = h->sys->nodes[r->live->num.node];
    *name = asked->name;
    *n = asked->name_len;
  }
  return true;
}

bool ph_hub_next(ph_hub *h, ph_index_iter *it, ph_looked *out) {
  const ph_spot *s;
  while ((s = ph_index_next(&h->registry.rows, it)))
    if (look(h, s, out)) return true;
  return false;
}

/* A hub that has stalled meets its members again, but keeps its registry meanwhile. */
bool ph_hub_has_met(const ph_hub *h) {
  return h->view.settled || h->stats.has_agreed;
}

int ph_hub_walk(ph_hub *h, ph_key after, bool (*visit)(void *ctx, const ph_row *r), void *ctx) {
  int err = ph__sorted_build(h);
  if (!err) ph__sorted_walk(h, after, visit, ctx);
  return err;
}

ph_row *ph_hub_next_on(ph_hub *h, const ph_nodeent *node, ph_row *prev, ph_pid *pid) {
  ph_member *m = ph__member(h, node);
  if (!m) return NULL;
  ph_list *l = prev ? ph__fact_find(prev, m)->in_owner.next : m->facts.next;
  for (; l != &m->facts; l = l->next) {
    ph_fact *f = PH_CONTAINER(l, ph_fact, in_owner);
    if (!runs(f) || !f->row->live) continue;
    *pid = ph_pid_make(node->index, f->serial);
    return f->row;
  }
  return NULL;
}
