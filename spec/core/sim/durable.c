/* Durable children: no state that a caller was told is lost with one node.
 *
 * Each child counts what it hears, and answers calls with that count. Merged counts are added, so
 * one that is too low shows that something is lost, also after a cut. A crash may take a told count
 * along only if there was a fault shortly before: then the last two nodes may have gone together.
 */
#include "sim.h"

enum { COPIED_MS = 3000 };

uint64_t sim_count_of(const ph_backup *k) {
  ph_reader r;
  uint64_t n = 0;
  ph_reader_init(&r, k->state->data, k->state->len);
  return ph_r_uint(&r, &n) ? 0 : n;
}

uint64_t sim_start_hash(const ph_sys *sys, ph_number num) {
  const ph_nodeent *by = sys->nodes[num.node];
  return ph_hash64(num.counter + ph_ring_hash(by->name, by->name_len)) + by->incarnation;
}

typedef struct copy { /* a state that a node keeps */
  ph_hub *hub;
  const ph_backup *k;
} copy;

static copy first_copy(const sim *s, int node, int id) {
  ph_hub *h = sim_hub(s, node);
  const ph_row *r = h ? hs_row(s->w, node, id) : NULL;
  return (copy){h, r ? r->backups : NULL};
}

#define EACH_COPY(c, s, node, id) for (copy c = first_copy(s, node, id); c.k; c.k = c.k->next)

static uint64_t start_of(copy c) {
  return sim_start_hash(c.hub->sys, c.k->num);
}

static bool includes(copy a, copy b) {
  const ph_nodeent *x = a.hub->sys->nodes[a.k->writer], *y = b.hub->sys->nodes[b.k->writer];
  bool same_writer = x->incarnation == y->incarnation && strcmp(x->name, y->name) == 0;
  if (start_of(a) != start_of(b)) return false;
  return same_writer ? b.k->n <= a.k->n : ph__line_has(a.k->line, y, b.k->n);
}

/* Once two nodes have a state, the others are told to drop what it includes. Both of the two may
 * crash while word of that is on its way. So such copies count no more. */
static void note_given_up(sim *s, int node, int id) {
  const ph_row *r = sim_hub(s, node) ? hs_row(s->w, node, id) : NULL;
  const ph_saver *saver = r && r->child ? ph__saver_of(r->child) : NULL;
  if (!saver || !saver->own || !saver->second || saver->tell) return;
  int second = hs_node_at(s->w, saver->second->name, saver->second->incarnation);
  for (int i = 0; i < s->w->count; i++) {
    uint64_t *upto = &s->given_up[i][id];
    if (i == node || i == second) *upto = 0;
    EACH_COPY(c, s, i, id)
      if (i != node && i != second && c.k->n > *upto &&
          includes((copy){sim_hub(s, node), saver->own}, c))
        *upto = c.k->n;
  }
}

/* the highest count of the start that was told of, which the node keeps */
static uint64_t kept(const sim *s, int node, int id) {
  uint64_t most = 0;
  EACH_COPY(c, s, node, id)
    if (start_of(c) == s->told[id].start && sim_count_of(c.k) > most) most = sim_count_of(c.k);
  return most;
}

uint64_t sim_durable_without(const sim *s, int node, int id, sim_told x) {
  uint64_t here = 0, elsewhere = 0;
  for (int i = 0; i < s->w->count; i++)
    EACH_COPY(c, s, i, id) {
      uint64_t *most = i == node ? &here : &elsewhere;
      if (start_of(c) != x.start || (i != node && c.k->n <= s->given_up[i][id])) continue;
      if (sim_count_of(c.k) > *most) *most = sim_count_of(c.k);
    }
  return here >= x.count && elsewhere < x.count ? elsewhere : x.count;
}

void sim_durable_told(sim *s, int id, uint64_t start, uint64_t count) {
  sim_told *x = &s->told[id];
  if (x->start != start || x->count < count) *x = (sim_told){start, count};
}

void sim_durable_crash(sim *s, int node) {
  if (!(s->weather & SIM_DURABLE)) return;
  bool alone = sim_now(s) > s->fault_at + PH_MS(COPIED_MS) && sim_calm(s) && !s->oom;
  for (int id = 0; id < SIM_IDS; id++)
    for (int i = 0; i < s->w->count; i++) note_given_up(s, i, id);
  if (!alone) sim_msgs_lower_counts(s, node);
  for (int id = 0; id < SIM_IDS; id++) {
    uint64_t most = sim_durable_without(s, node, id, s->told[id]);
    if (most == s->told[id].count) continue;
    if (alone && sim_ables(s) > 2 && !s->shaken[id])
      sim_fail(s, "c%d has told %llu, and without node %d only %llu is left", id,
               (unsigned long long)s->told[id].count, node, (unsigned long long)most);
    s->told[id].count = most;
  }
}

/* Its next hub writes under the same name. If the second node is out of reach just then, that
 * replaces what it keeps: see the known limits in doc/dev/testing.md. */
void sim_durable_hub_ends(sim *s, int node) {
  bool apart = sim_is_cut(s);
  for (int i = 0; i < s->w->count; i++) apart |= s->w->n[i].up && s->w->n[i].paused;
  for (int id = 0; id < SIM_IDS && s->weather & SIM_DURABLE && apart; id++)
    if (s->w->live[node][id]) s->told[id].count = 0;
}

/* It may have been cut off, with nobody who could have its states. */
void sim_durable_left(sim *s) {
  for (int id = 0; id < SIM_IDS && s->weather & SIM_DURABLE && !sim_calm(s); id++) {
    uint64_t most = 0;
    for (int i = 0; i < s->w->count; i++)
      if (kept(s, i, id) > most) most = kept(s, i, id);
    if (most < s->told[id].count) s->told[id].count = most;
  }
}

static const hs_kid *kid_of(const sim *s, int id) {
  for (int i = 0; i < s->w->count; i++)
    PH_EACH(const hs_kid, k, &s->w->n[i].kids, list)
      if (k->id == id) return k;
  return NULL;
}

void sim_durable_check(sim *s) {
  for (int id = 0; id < SIM_IDS && s->weather & SIM_DURABLE; id++) {
    const hs_kid *k = kid_of(s, id);
    int keepers = 0, nodes = 0;
    if (!k || sim_start_hash(k->proc->sys, k->num) != s->told[id].start) continue;
    /* A start that has ended loses its states. It may run again if all who knew of the end crash.
     */
    sim_num *start = sim_num_of(s, k->n, id, k->num);
    if (start && start->has_ended) {
      start->has_ended = false;
      s->told[id].count = 0;
    }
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

size_t sim_durable_orphans(const sim *s, int node) {
  size_t n = 0;
  ph_hub *h = sim_hub(s, node);
  for (int id = 0; id < SIM_IDS; id++) {
    const ph_row *r = hs_row(s->w, node, id);
    const ph_backup *k = r && !r->live ? r->backups : NULL;
    n += k && !ph__is_ended(h, k->num) && s->lost_starts[id] & sim_start_bit(k->num.counter);
  }
  return n;
}
