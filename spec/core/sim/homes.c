/* Where children belong, worked out apart from the core.
 *
 *  - By consistent hashing, see core/hub/test/hubhome.c.
 *  - Guided ones: on those nodes that their start has named. They never move.
 *  - With the load balancer: on any node, as long as that is there. */
#include "sim.h"

bool sim_guide(sim *s, int node, int8_t *to) {
  ph_hub *h = s->w->n[node].hub;
  int n = 0, most = (int)ph_hub_instances(h), first = sim_below(s, s->w->count),
      hosts[SIM_COPIES_MOST];
  for (int k = 0; k < s->w->count && n < most; k++) {
    int i = (first + k) % s->w->count;
    const char *name = s->w->n[i].name;
    bool named = !ph_hub_has_node(h, name, strlen(name));
    for (int j = 0; j < n; j++) named |= strcmp(s->w->n[hosts[j]].name, name) == 0;
    if (!named) hosts[n++] = i;
  }
  for (int j = 0; j < SIM_COPIES_MOST; j++) to[j] = (int8_t)(j < n ? hosts[j] : -1);
  hs_guide(s->w, hosts, n);
  return n > 0;
}

/* the host of the process that has this name, can start the child and does not leave; -1: none */
static int host_of(const sim *s, const char *name, char kind) {
  for (int i = 0; i < s->w->count; i++) {
    const ph_hub *h = sim_hub(s, i);
    if (h && strcmp(s->w->n[i].name, name) == 0)
      return hs_may_run(s->w, &s->w->n[i], kind) ? i : -1;
  }
  return -1;
}

int sim_homes(const sim *s, const ph_row *r, const sim_num *x, int *out) {
  char kind = r->live->spec->function[0];
  int n = 0;
  if (!s->guided || !x) return hs_homes(s->w, r->id, r->id_len, kind, s->copies, out);
  for (int i = 0; i < SIM_COPIES_MOST && x->guided[i] >= 0; i++)
    if ((out[n] = host_of(s, s->w->n[x->guided[i]].name, kind)) >= 0) n++;
  return n;
}

/* A guided child has no other place than its node, also while that is drained for being unsteady.
 */
static bool is_named_and_drained(const sim *s, const sim_num *x, int host) {
  const ph_hub *h = host < 0 ? NULL : sim_hub(s, host);
  for (int i = 0; h && i < SIM_COPIES_MOST && x->guided[i] >= 0; i++)
    if (strcmp(s->w->n[x->guided[i]].name, s->w->n[host].name) == 0) return ph__drained(&h->self);
  return false;
}

bool sim_belongs(const sim *s, const ph_row *r, const sim_num *x, int host) {
  int homes[SIM_COPIES_MOST], n = sim_homes(s, r, x, homes);
  if (s->balanced) return host_of(s, s->w->n[host].name, r->live->spec->function[0]) == host;
  if (n == 0 && s->guided && x) return is_named_and_drained(s, x, host);
  while (n > 0 && homes[n - 1] != host) n--;
  return n > 0;
}

/* A running child stops here, to begin on another node. */
void sim_moves(sim *s, const hs_node *n, const char *id, size_t len) {
  const ph_row *r = hs_row(s->w, n->host, hs_id_of(id, len));
  const ph_nodeent *to = ph__home_of(n->hub, r)->node;
  int host = hs_node_at(s->w, to->name, to->incarnation);
  if (host >= 0 && s->w->n[host].lacks & HS_KIND(r->live->spec->function[0]))
    sim_fail(s, "%.*s stops on node %d for node %d, which lacks its start function", (int)len, id,
             n->host, host);
  bool stays = s->balanced || (s->guided && r->live->spec->nodes);
  if (stays && hs_takes_children(s->w, n))
    sim_fail(s, "%.*s stops on node %d for node %d, though it is not to move", (int)len, id,
             n->host, host);
}
