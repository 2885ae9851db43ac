/* At rest some nodes are down. Nobody can say whether they come back, so now and then one of the
 * others is told that they have gone for good (node.forget). */
#include "hub/reports/stats.h"
#include "sim.h"

enum { FORGET_MS = 61000, LOST_MS = 12000, REMEDY_MS = 1000 };

static bool is_up(const sim *s, const char *name) {
  for (int i = 0; i < s->w->count; i++)
    if (s->w->n[i].up && strcmp(s->w->n[i].name, name) == 0) return true;
  return false;
}

/* Does a child live that this name has started? When it ends, its number is kept again. */
static bool has_started(const sim *s, const char *name) {
  for (int id = 0; id < SIM_IDS; id++)
    for (const sim_num *x = s->nums[id]; x; x = x->next)
      if (strcmp(x->name, name) == 0) return true;
  return false;
}

static void check(sim *s, int i, const char *name) {
  const ph_hub *h = sim_hub(s, i);
  size_t len = strlen(name);
  if (s->w->durable) return; /* with a roster, ended starts are kept */
  for (const ph_requester *q = NULL; h && (q = ph__requester_after(h, q));)
    if (!q->forgotten && q->name_len == len && memcmp(q->name, name, len) == 0 &&
        !has_started(s, name))
      sim_fail(s, "node %d keeps what %s has started, which was forgotten", i, name);
}

typedef struct lost {
  hs_node *by;
  const char *name;
} lost;

static bool is_lost(hs *, void *arg) {
  const lost *x = arg;
  return !ph_sys_node_named(&x->by->node.sys, x->name, strlen(x->name));
}

void sim_forget(sim *s) {
  int node = 0, forgotten = 0;
  while (node < s->w->count && !sim_able(s, node)) node++;
  /* Nobody looks for a forgotten node, and one that comes back may not find the others by seeds. */
  if (node == s->w->count || s->events % 2 || s->weather & SIM_SEEDS) return;
  for (int i = 0; i < s->w->count; i++) {
    const char *name = s->w->n[i].name;
    if (is_up(s, name)) continue;
    /* One without a hub may have crashed just now: nobody has waited for that to be noticed. */
    (void)sim_until(s, is_lost, &(lost){&s->w->n[node], name}, LOST_MS);
    TELL(s, node, "is told to forget %s", name);
    int err = ph_node_forget(&s->w->n[node].node, name, strlen(name));
    if (err) sim_fail(s, "node %d does not forget %s: %s", node, name, ph_err_text(err));
    forgotten++;
  }
  if (!forgotten) return;
  sim_count(s, "nodes that are down are forgotten");
  /* It takes a minute, and who was late compares what it has with the others after that. */
  sim_run(s, FORGET_MS + 2 * ph__sync_interval(sim_hub(s, node)));
  for (int i = 0; i < s->w->count; i++)
    for (int k = 0; k < s->w->count; k++)
      if (!is_up(s, s->w->n[k].name)) check(s, i, s->w->n[k].name);
}

/* ---- Remedies */

/* Under a quorum strategy, the operator starts all nodes again instead. */
void sim_forget_awaited(sim *s) {
  bool forgets = s->weather & SIM_DURABLE && !(s->weather & SIM_QUORUM);
  if (!forgets || sim_now(s) < s->forgets_at) return;
  s->forgets_at = sim_now(s) + PH_MS(REMEDY_MS);
  if (!hs_formed(s->w, NULL) || !sim_replicas_lack_nodes(s)) return;
  sim_count(s, SIM_FORGETS_AWAITED);
  for (int i = 0; i < s->w->count; i++) {
    const char *name = s->w->n[i].name;
    if (is_up(s, name)) continue;
    TELL(s, -1, "%s is forgotten", name);
    for (int k = 0; k < s->w->count; k++)
      if (sim_member(s, k)) (void)ph_node_forget(&s->w->n[k].node, name, strlen(name));
  }
  s->w->touched = true;
}

/* Nodes that have lost their memory found a new cluster if they are a majority, or know of no other
 * node. Under a quorum strategy or with storages, that cluster and the survivors of the old one
 * refuse each other. The larger one stays. */
bool sim_end_foreign(sim *s) {
  const ph_hub *largest = NULL;
  for (int i = 0; i < s->w->count; i++) {
    ph_hub *h = sim_member(s, i) ? sim_hub(s, i) : NULL;
    if (!h || !h->durable.cluster.id || !ph_hub_next_foreign(h, NULL)) continue;
    if (!ph__quorum_size(h) && !s->w->disks) continue;
    if (!largest || h->members.others > largest->members.others) largest = h;
  }
  if (!largest) return false;
  sim_count(s, "nodes of another cluster are ended");
  uint64_t cluster = largest->durable.cluster.id;
  for (int i = 0; i < s->w->count; i++)
    if (sim_hub(s, i) && sim_hub(s, i)->durable.cluster.id != cluster) sim_crash(s, i);
  return true;
}
