#include "hub/reports/stats.h"

#include <stdio.h>
#include <string.h>

#include "hub/internal.h"

ph_hub_stats *ph_hub_stats_of(ph_hub *h) {
  return &h->stats;
}

void ph_count_call_error(ph_hub_stats *s, const char *code) {
  ph_error_count *e = s->call_errors, *last = e + PH_ERROR_CODES - 1;
  size_t n = strspn(code, "abcdefghijklmnopqrstuvwxyz_");
  if (n == 0 || n >= sizeof e->code || code[n] || strcmp(code, "other") == 0) e = last;
  while (e < last && e->count && strcmp(e->code, code) != 0) e++;
  if (e->count++ == 0) snprintf(e->code, sizeof e->code, "%s", e < last ? code : "other");
}

bool ph_hub_is_joining(const ph_hub *h) {
  return !h->stats.has_agreed && !ph_hub_restores(h) && !ph__refusal(h);
}

/* A hub that has started alone and empty had nothing to catch up with. The first nodes that it
 * meets may have the cluster. */
static bool has_caught_up(const ph_hub *h) {
  bool is_blank = !ph__durable_cluster_id(&h->durable) && h->members.others == 0;
  bool may_join = is_blank && (h->cfg.store || ph__quorum_size(h)) && !ph__all_met(h);
  return ph__durable_catch_up_step(&h->durable) == PH_CATCH_UP_DONE && !may_join;
}

ph_readiness ph_hub_readiness(const ph_hub *h) {
  if (ph__is_refused(h)) return PH_REFUSED;
  bool keeps_replicas = !ph__observes(h) && !h->cfg.database && !ph__refusal(h);
  if (!keeps_replicas || has_caught_up(h) || ph__awaits_absent(h)) return PH_READY;
  return ph__is_synchronised(h) && ph__durable_catch_up_step(&h->durable) == PH_CATCH_UP_CHECKS
             ? PH_REPAIRS
             : PH_JOINS;
}

bool ph_hub_is_isolated(const ph_hub *h) {
  bool has_met_member =
      h->members.others > 0 || ph__durable_has_grown(&h->durable) || ph__restores(h);
  return h->cfg.store && !has_met_member && !ph__all_joined(h);
}

void ph_hub_each_absent(ph_hub *h, void (*each)(void *ctx, ph_key name), void *ctx) {
  PH_EACH(const ph_absentee, a, &h->members.absent, list) each(ctx, (ph_key){a->name, a->len});
  PH_EACH(const ph_peer, p, ph__durable_peers(&h->durable), all) {
    bool is_absent = !p->member && p != ph__durable_self(&h->durable) && !ph__is_dead(p);
    if (p->voter && is_absent && p->name) each(ctx, (ph_key){p->name, strlen(p->name)});
  }
}

size_t ph_hub_single_copies(ph_hub *h) {
  return ph__single_copies(h);
}

const ph_nodeent *ph_hub_next_foreign(ph_hub *h, const ph_nodeent *prev) {
  const ph_list *l = prev ? &ph__member(h, prev)->all : &h->members.all;
  while ((l = l->next) != &h->members.all) {
    const ph_member *m = PH_CONTAINER(l, ph_member, all);
    if (m->foreign.cluster && m->foreign.cluster != ph__durable_cluster_id(&h->durable))
      return m->node;
  }
  return NULL;
}

const ph_nodeent *ph_hub_next_outdated(ph_hub *h, const ph_nodeent *prev) {
  const ph_list *l = prev ? &ph__member(h, prev)->all : &h->members.all;
  while ((l = l->next) != &h->members.all) {
    const ph_member *m = PH_CONTAINER(l, ph_member, all);
    if (m->kept_out && ph__runs_before(m, ph_hub_oldest_admitted(h))) return m->node;
  }
  return NULL;
}

uint32_t ph_hub_founders_needed(const ph_hub *h) {
  return ph__lacks_founders(h) ? h->cfg.founding_size : 0;
}

size_t ph_hub_quorum(const ph_hub *h) {
  if (ph__observes(h)) return 0;
  size_t voters = ph__roster_size(h), majority = voters ? voters / 2 + 1 : 0;
  return majority > ph__quorum_size(h) ? majority : ph__quorum_size(h);
}

bool ph_hub_is_drained(ph_hub *h, const ph_nodeent *member) {
  const ph_member *m = member == h->self.node ? &h->self : ph__member(h, member);
  return m && ph__is_drained_by_user(m);
}

bool ph_hub_missing_voter(ph_hub *h, ph_index_iter *it, ph_key *name) {
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  if (!t->missing_voter || ph__observes(h)) return false;
  return t->missing_voter(ph__self(h, PH_PARTITION_TOLERANCE), h, it, name);
}

static bool remembers(ph_hub *h, const char *name, size_t len) {
  ph_index_iter it = {0};
  for (ph_key voter; ph_hub_missing_voter(h, &it, &voter);)
    if (ph_key_is(&voter, name, len)) return true;
  for (const char *awaited = NULL; (awaited = ph_hub_awaited(h, awaited));)
    if (ph_same(awaited, strlen(awaited), name, len)) return true;
  for (const ph_requester *q = NULL; (q = ph__requester_after(h, q));)
    if (ph_same(q->name, q->name_len, name, len)) return true;
  return false;
}

bool ph_node_remembers(ph_node *n, const char *name, size_t len) {
  for (uint32_t i = 0; i < n->sys.node_count; i++)
    if (ph_same(n->sys.nodes[i]->name, n->sys.nodes[i]->name_len, name, len)) return true;
  PH_EACH(ph_hub, h, &n->hubs, all)
    if (remembers(h, name, len)) return true;
  const char *target;
  for (size_t i = 0; (target = ph_node_silent_target(n, i)); i++)
    if (ph_same(target, strlen(target), name, len)) return true;
  return false;
}
