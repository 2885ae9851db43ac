/* What phub's own strategies answer when a strategy of the host's asks them: from their options and
 * from what the hub knows. */
#include <string.h>

#include "hub/internal.h"

static void end_consulted(ph_hub *h, ph_acting *c) {
  if (!c->is) return;
  if (c->is->end) c->is->end(c->self, h);
  ph__strategy_free(h->env, c);
  c->is = NULL;
}

void ph__consulted_end(ph_hub *h) {
  for (int k = 0; k < PH_KINDS; k++) end_consulted(h, &h->rules.consulted[k]);
}

/* Leases and votes are only good between hubs that all go by them. */
bool ph_strategy_gathers(const ph_strategy *t, ph_kind kind) {
  bool leases = kind == PH_PARTITION_TOLERANCE && ((const ph_partition_tolerance *)t)->leases;
  return t->begin && !leases;
}

int ph_hub_consult(ph_hub *h, ph_kind kind, const void *how, size_t n) {
  ph_acting next;
  int err = ph__strategy_read(h->env, kind, how, n, &next);
  if (err) return err;
  /* The host's strategy may replace the one that applies now, as a former strategy does. */
  bool always_applies = h->rules.apply.of[kind].is == next.is && !h->cfg.own[kind];
  bool needed = ph_strategy_gathers(next.is, kind) && !always_applies;
  if (needed) err = next.is->begin(next.self, h);
  if (err || !needed) {
    ph__strategy_free(h->env, &next);
    return err;
  }
  end_consulted(h, &h->rules.consulted[kind]);
  h->rules.consulted[kind] = next;
  return 0;
}

void *ph__strategy_state(const ph_hub *h, ph_kind kind, const ph_strategy *t) {
  if (h->rules.apply.of[kind].is == t) return ph__self(h, kind);
  return h->rules.consulted[kind].is == t ? h->rules.consulted[kind].self : NULL;
}

bool ph_hub_asks(const ph_hub *h, ph_kind kind, const ph_strategy *t) {
  return ph__strategy_state(h, kind, t) != NULL;
}

/* The child, or one that would be new. */
static const ph_row *row_of(ph_hub *h, const char *id, size_t len, ph_row *as_new) {
  const ph_row *r = ph_hub_find(h, id, len);
  *as_new = (ph_row){.id = id, .id_len = (uint16_t)len, .hash = ph_ring_hash(id, len)};
  return r ? r : as_new;
}

/* That it was asked changes nothing. */
int ph_hub_places(ph_hub *h, const void *how, size_t n, const char *id, size_t len,
                  const ph_nodeent **out) {
  ph_acting s;
  ph_row as_new;
  const ph_row *r = row_of(h, id, len, &as_new);
  uint32_t placed = r->child ? r->child->placed : 0;
  int err = ph__strategy_read(h->env, PH_DISTRIBUTION, how, n, &s);
  if (err) return err;
  size_t all = ph__ring_ready(h) ? h->placement.ring.node_count : 0;
  ph_member **at = h->placement.order;
  size_t count = all ? ((const ph_distribution *)s.is)->place(s.self, h, r, all, at) : 0;
  for (size_t i = 0; i < count; i++) out[i] = at[i]->node;
  if (r->child) r->child->placed = placed;
  ph__strategy_free(h->env, &s);
  return (int)count;
}

int ph_strategy_copies(const ph_env *env, const void *how, size_t n, size_t *copies) {
  ph_acting s;
  int err = ph__strategy_read(env, PH_REDUNDANCY, how, n, &s);
  if (err) return err;
  *copies = ((const ph_redundancy *)s.is)->copies(s.self);
  ph__strategy_free(env, &s);
  return 0;
}

/* as role.c has it when no strategy chooses */
size_t ph_hub_active(ph_hub *h, const char *id, size_t len, size_t count,
                     const char *const *nodes) {
  ph_row as_new;
  ph_member *const *home;
  const ph_row *r = row_of(h, id, len, &as_new);
  size_t n = ph__homes(h, r, &home), best = 0, least = SIZE_MAX;
  for (size_t i = 0; i < count; i++) {
    size_t at = 0;
    while (at < n && strcmp(home[at]->node->name, nodes[i]) != 0) at++;
    const ph_fact *f = r->facts;
    while (f && strcmp(f->owner->node->name, nodes[i]) != 0) f = f->next;
    at = ph__role_rank(f, at, n);
    if (at > least || (at == least && strcmp(nodes[i], nodes[best]) >= 0)) continue;
    best = i;
    least = at;
  }
  return best;
}

/* It may go by other options than when it was consulted. */
static void take_options(const ph_strategy *t, double *state, const double *given) {
  for (size_t i = 0; t->options && t->options[i].name; i++) state[i] = given[i];
}

int ph_hub_enough(ph_hub *h, const void *how, size_t n) {
  ph_acting s;
  int err = ph__strategy_read(h->env, PH_PARTITION_TOLERANCE, how, n, &s);
  if (err) return err;
  const ph_partition_tolerance *t = (const ph_partition_tolerance *)s.is;
  void *state = ph__strategy_state(h, PH_PARTITION_TOLERANCE, s.is);
  int enough = PH_ENOTSUP;
  if (ph__partition_tolerance(h) == t) {
    enough = !ph__partitioned(&h->self);
  } else if (state) {
    take_options(s.is, state, s.self);
    enough = t->may_run(state, h);
  } else if (t->enough) {
    enough = t->enough(s.self, h);
  }
  ph__strategy_free(h->env, &s);
  return enough;
}
