/* Static children (ids from SIM_IDS on): every hub proposes them as it comes up. One that nobody
 * stopped lives; one that was stopped never does again, whoever comes and proposes it, as long as
 * anybody knows.
 *
 * In some histories the list of them changes: hubs come with the newest release, or with an older
 * one. The highest that any hub has come with counts for all. */
#include "sim.h"

enum { CHANGE = 4 /* one child in so many */ };

/* Not from s->draws: there a fault would draw more than it did. */
static int pick(sim *s, int n) {
  return (int)(ph_hash64(s->seed ^ ph_hash64(++s->picks)) % (uint64_t)n);
}

static void new_release(sim *s) {
  const char *last = s->releases[s->newest];
  char *next = s->releases[++s->newest];
  for (int k = 0; k < SIM_STATIC; k++) next[k] = pick(s, CHANGE) ? last[k] : "os-"[pick(s, 3)];
}

void sim_propose(sim *s, int i) {
  if (!sim_member(s, i)) return;
  if (!*s->releases[0]) memset(s->releases[0], 'o', SIM_STATIC);
  if (s->variant % 3 == 0 && s->newest + 1 < SIM_RELEASES && pick(s, 3) == 0) new_release(s);
  int version = pick(s, 3) ? s->newest : pick(s, s->newest + 1);
  s->came_with[i] = version;
  hs_release(s->w, i, SIM_IDS, (uint64_t)version, s->releases[version]);
}

static const ph_row *row_of(const sim *s, int host, int k) {
  return hs_row(s->w, host, SIM_IDS + k);
}

static bool is_tomb(const ph_row *r) {
  return r && ph__is_stopped(r);
}

static int holders(const sim *s, int k, int but) {
  int n = 0;
  for (int i = 0; i < s->w->count; i++)
    n += i != but && sim_member(s, i) && is_tomb(row_of(s, i, k));
  return n;
}

void sim_static_stop(sim *s, int node, int k, int n) {
  for (int i = k; i < k + n; i++) {
    if (s->statics[i] == SIM_LIVES) s->statics[i] = SIM_MAYBE;
    s->stop_asked[i] = s->newest + 1;
  }
  sim_stop(s, node, SIM_IDS + k, n);
}

void sim_static_stop_over(sim *s, int id) {
  s->stop_asked[id - SIM_IDS] = s->newest + 1;
}

void sim_static_stopped(sim *s, const sim_act *a, int id) {
  int k = id - SIM_IDS, n = holders(s, k, -1);
  if (s->newest) return; /* a list may have ended the stop since */
  s->statics[k] = n ? SIM_STOPPED : SIM_MAYBE;
  for (int i = 0; i < s->w->count; i++) n += sim_is_sealed(s, i);
  if (sim_enough(s, a, n)) return;
  if (a->op.op->alone) return;
  sim_fail(s, "node %d is told that the static child c%d has ended, and only %d others know",
           a->node, id, n);
}

void sim_static_lost(sim *s, int but) {
  for (int k = 0; k < SIM_STATIC; k++)
    if (s->statics[k] == SIM_STOPPED && holders(s, k, but) == 0) s->statics[k] = SIM_MAYBE;
}

/* May it be stopped under this release? Not if its spec was another one as long as a stop was
 * under way. */
static bool may_be_stopped(const sim *s, int k, int version) {
  for (int v = 0; v < s->stop_asked[k]; v++)
    if (s->releases[v][k] == s->releases[version][k]) return true;
  return false;
}

static const char *release_wrong(const sim *s, int host, int *id) {
  const ph_statics *l = sim_hub(s, host)->statics.highest;
  int version = l ? (int)l->version : 0;
  *id = SIM_IDS;
  for (int i = 0; i < s->w->count; i++)
    if (sim_member(s, i) && s->came_with[i] > version) return "is not by the highest list";
  for (int k = 0; version && k < SIM_STATIC; k++) {
    const ph_row *r = row_of(s, host, k);
    char listed = s->releases[version][k], runs = r && r->live ? *r->live->spec->function : '-';
    *id = SIM_IDS + k;
    if (runs == '-' && listed != '-' && !may_be_stopped(s, k, version))
      return "is in the list, was not stopped, and does not live";
    if (runs != '-' && runs != listed) return "does not run as the list says";
  }
  return NULL;
}

const char *sim_static_wrong(const sim *s, int host, int *id) {
  if (s->newest) return release_wrong(s, host, id);
  for (int k = 0; k < SIM_STATIC; k++) {
    const ph_row *r = row_of(s, host, k);
    bool lives = r && r->live;
    *id = SIM_IDS + k;
    if (s->statics[k] == SIM_LIVES && !lives)
      return "is static, was not stopped, and does not live";
    if (s->statics[k] == SIM_STOPPED && lives) return "is static, was stopped, and lives";
  }
  return NULL;
}

void sim_static_settle(sim *s, int host) {
  for (int k = 0; k < SIM_STATIC; k++) {
    const ph_row *r = row_of(s, host, k);
    if (s->statics[k] != SIM_MAYBE) continue;
    if (r && r->live) s->statics[k] = SIM_LIVES;
    if (is_tomb(r)) s->statics[k] = SIM_STOPPED;
  }
}

size_t sim_static_tombs(const sim *s, int host) {
  size_t n = 0;
  for (int k = 0; k < SIM_STATIC; k++) {
    const ph_row *r = row_of(s, host, k);
    n += r && r->stopped && !r->live && !r->facts;
  }
  return n;
}
