/* Durable children: no state that a caller was told is lost with one node.
 *
 * Each child counts what it hears, and answers calls with that count. A count that is too low
 * shows a loss, also after a network partition. A crash may lose an acknowledged count
 * only if there was a fault shortly before: then the last two nodes may have gone together.
 * Under a quorum strategy, a state is copied again only once the quorum and a majority are back.
 *
 * When both sides of a partition have started a child, the start that stays must include the counts
 * of the other one, unless a node has reported that it has dropped a state.
 *
 * A loss is accepted only if a stop or an exit may have ended the start that acknowledged the
 * count, or if its last replica crashes before it could be copied: before the cluster has
 * converged, or within COPIED_MS of another fault or of a time without a quorum or majority. A
 * leave counts as a crash before the cluster has converged, or if the hub lacks its quorum or
 * majority throughout. A replica that its node was told to drop does not count. */
#include "sim.h"

enum { COPIED_MS = 3000 };

static uint64_t hash_of(uint64_t counter, const char *requester, uint64_t incarnation) {
  return ph_hash64(counter + ph_ring_hash(requester, strlen(requester))) + incarnation;
}

uint64_t sim_start_hash(const ph_sys *sys, ph_number num) {
  return hash_of(num.counter, sys->nodes[num.node]->name, sys->nodes[num.node]->incarnation);
}

/* A stop, a failed start or an exit excuses the counts before it (sim_shaken). Later counts are
 * excused only if that event may still end the start that has told them. */
static bool may_be_deleted_with(const sim *s, int id, uint64_t start) {
  for (const sim_num *x = s->nums[id]; x && s->shaken[id]; x = x->next)
    if (hash_of(x->counter, x->name, x->incarnation) == start)
      return x->may_end || x->has_ended || x->fate != SIM_DONE;
  return s->shaken[id];
}

/* the highest count of the start that was told of, which the node keeps */
static uint64_t kept(const sim *s, int node, int id) {
  return sim_replica_count(s, node, id, s->told[id].start, true);
}

uint64_t sim_durable_without(const sim *s, int node, int id, sim_told x) {
  uint64_t here = sim_replica_count(s, node, id, x.start, true), elsewhere = 0;
  for (int i = 0; i < s->w->count; i++) {
    uint64_t there = i == node ? 0 : sim_replica_count(s, i, id, x.start, false);
    if (there > elsewhere) elsewhere = there;
  }
  return here >= x.count && elsewhere < x.count ? elsewhere : x.count;
}

void sim_durable_told(sim *s, int id, uint64_t start, uint64_t count) {
  sim_told *x = &s->told[id];
  if (count > s->most_told[id] && !may_be_deleted_with(s, id, start)) s->most_told[id] = count;
  if (x->start != start || x->count < count) *x = (sim_told){start, count};
}

void sim_durable_step(sim *s) {
  if (!(s->weather & SIM_DURABLE)) return;
  if (sim_replicas_lack_nodes(s)) s->lacked_at = sim_now(s);
  for (int i = 0; i < s->w->count; i++) {
    const ph_hub *leaver = s->n[i].leave_at ? sim_hub(s, i) : NULL;
    if (leaver && sim_replicas_can_move(leaver))
      memset(s->n[i].stranded, 0, sizeof s->n[i].stranded);
  }
}

void sim_durable_crash(sim *s, int node) {
  if (!(s->weather & SIM_DURABLE)) return;
  sim_durable_step(s);
  uint64_t copies_from = s->lacked_at > s->fault_at ? s->lacked_at : s->fault_at;
  bool alone = sim_now(s) > copies_from + PH_MS(COPIED_MS) && sim_calm(s) && !s->oom;
  for (int id = 0; id < SIM_IDS; id++)
    for (int i = 0; i < s->w->count; i++) sim_replicas_note_dropped(s, i, id);
  for (int id = 0; id < SIM_IDS; id++) sim_replicas_note_deleted(s, node, id);
  if (!alone) sim_msgs_lower_counts(s, node);
  for (int id = 0; id < SIM_IDS; id++) {
    s->most_told[id] = sim_durable_without(s, node, id, (sim_told){0, s->most_told[id]});
    uint64_t most = sim_durable_without(s, node, id, s->told[id]);
    if (most == s->told[id].count) continue;
    if (alone && sim_ables(s) > 2 && !s->shaken[id])
      sim_fail(s, "c%d has told %llu, and without node %d only %llu is left", id,
               (unsigned long long)s->told[id].count, node, (unsigned long long)most);
    s->told[id].count = most;
  }
}

void sim_durable_leave(sim *s, int node) {
  const ph_hub *h = sim_hub(s, node);
  if (!(s->weather & SIM_DURABLE) || !h || sim_replicas_can_move(h)) return;
  for (int id = 0; id < SIM_IDS; id++)
    s->n[node].stranded[id] = sim_replica_count(s, node, id, 0, true) > 0;
}

/* It may have been cut off, with nobody who could have its states. In a calm cluster, a leave
 * counts as a crash only if the hub has lacked its quorum or majority from beginning to end. */
void sim_durable_left(sim *s, int node) {
  for (int id = 0; id < SIM_IDS && s->weather & SIM_DURABLE; id++) {
    if (sim_calm(s) && !s->n[node].stranded[id]) continue;
    uint64_t most = 0, of_any_start = 0;
    for (int i = 0; i < s->w->count; i++) sim_replicas_note_dropped(s, i, id);
    for (int i = 0; i < s->w->count; i++) {
      uint64_t any = sim_replica_count(s, i, id, 0, false);
      uint64_t told = sim_replica_count(s, i, id, s->told[id].start, false);
      if (any > of_any_start) of_any_start = any;
      if (told > most) most = told;
    }
    if (of_any_start < s->most_told[id]) s->most_told[id] = of_any_start;
    if (most < s->told[id].count) s->told[id].count = most;
  }
}

const hs_kid *sim_kid_of(const sim *s, int id) {
  for (int i = 0; i < s->w->count; i++)
    PH_EACH(const hs_kid, k, &s->w->n[i].kids, list)
      if (k->id == id) return k;
  return NULL;
}

void sim_durable_check(sim *s) {
  s->majority_lost = false;
  for (int id = 0; id < SIM_IDS && s->weather & SIM_DURABLE; id++) {
    const hs_kid *k = sim_kid_of(s, id);
    int keepers = 0, nodes = 0;
    bool may_be_deleted = s->shaken[id] || s->dropped[id];
    if (k && s->most_told[id])
      sim_count(s, k->heard < s->most_told[id] ? SIM_LOSS_EXCUSED : SIM_LOSS_CHECKED);
    if (k && !s->dropped[id] && k->heard < s->most_told[id])
      sim_fail(s, "c%d has told %llu, knows of %llu, and no loss is reported", id,
               (unsigned long long)s->most_told[id], (unsigned long long)k->heard);
    s->most_told[id] = 0;
    s->dropped[id] = false;
    if (!k || sim_start_hash(k->proc->sys, k->num) != s->told[id].start) continue;
    /* A stop deletes the state. The start may run again if all who knew of the stop crash. */
    sim_num *start = sim_num_of(s, k->n, id, k->num);
    if (start && start->has_ended && may_be_deleted) {
      start->has_ended = false;
      s->told[id].count = 0;
    }
    if (k->heard < s->told[id].count && s->trace) sim_replicas_trace(s, id);
    if (k->heard < s->told[id].count)
      sim_fail(s, "c%d has told %llu, and knows of %llu", id, (unsigned long long)s->told[id].count,
               (unsigned long long)k->heard);
    for (int i = 0; i < s->w->count; i++) {
      nodes += sim_member(s, i) != NULL;
      keepers += sim_member(s, i) && kept(s, i, id) >= s->told[id].count;
    }
    if (s->told[id].count && keepers < 2 && nodes > 1)
      sim_fail(s, "%d of %d nodes keep what c%d has told", keepers, nodes, id);
  }
}
