/* The strategies of a history's hubs. SIM_EACH: each seed has the next one of all permitted
 * combinations, so so many seeds that follow one another have each of them once. Every other round
 * of them has gossip. Otherwise they follow from the weather.
 *
 * Durable children are never combined with `replication`, under which the API refuses them. */
#include "sim.h"

enum { HASHED, GUIDED, BALANCED };
enum { ONE, ALL_ACT, ONE_ACTS };
enum { COLD, HOT, COLD_WITH_STATE, HOT_WITH_STATE, MIGRATIONS };
enum { NO_QUORUM, DYNAMIC, STATIC, MAJORITY, TOLERANCES };

static const char *const distributions[] = {
    "consistent_hashing", "guided",
    "centralized_load_balancer push_interval=1000 max_history_size=1"};
static const char *const redundancies[] = {
    "singularity", "replication replication_factor=3",
    "replication replication_model=active_passive redundancy_signal=all"};
static const char *const migrations[MIGRATIONS] = {
    "cold_swap", "hot_swap", "cold_swap handover=true", "hot_swap handover=true"};

/* The balancer has one instance of each child. */
static const struct {
  uint8_t distribution, redundancy;
} places[] = {{HASHED, ONE},     {HASHED, ALL_ACT},  {HASHED, ONE_ACTS}, {GUIDED, ONE},
              {GUIDED, ALL_ACT}, {GUIDED, ONE_ACTS}, {BALANCED, ONE}};
enum { PLACES = sizeof places / sizeof *places };

static_assert(SIM_COMBINATIONS == PLACES * MIGRATIONS * TOLERANCES, "sim.h has the count");

static void tolerance_text(const sim *s, int tolerance, char *out, size_t size) {
  int most = s->nodes / 2 + 1;
  switch (tolerance) {
  case DYNAMIC:
    snprintf(out, size, "dynamic_quorum quorum_size=51 threshold_time=100000 forget_leavers=%s",
             s->seed / 3 % 2 ? "false" : "true");
    break;
  case STATIC:
    snprintf(out, size, "static_quorum quorum_size=%d startup_confirm=true", most);
    break;
  case MAJORITY:
    snprintf(out, size, "majority_quorum initial_cluster_size=%d", s->nodes);
    break;
  default:
    snprintf(out, size, "divergence");
  }
}

void sim_choose(sim *s) {
  static const int quorums[] = {STATIC, DYNAMIC, MAJORITY};
  unsigned w = s->weather;
  int distribution = HASHED, redundancy = ONE, migration = COLD, tolerance = NO_QUORUM;
  s->variant = s->seed;
  if (w & SIM_DURABLE) w &= ~(unsigned)SIM_COPIES;
  if (w & SIM_EACH) {
    int n = (int)(s->seed % SIM_COMBINATIONS);
    s->variant = s->seed / SIM_COMBINATIONS;
    distribution = places[n % PLACES].distribution;
    if (!(w & SIM_DURABLE)) redundancy = places[n % PLACES].redundancy;
    migration = n / PLACES % MIGRATIONS;
    tolerance = n / PLACES / MIGRATIONS;
    if (s->variant & 1) w |= SIM_GOSSIP;
    if (!(w & SIM_ALL)) w |= sim_draw_weather(s->seed);
    w &= ~(unsigned)(SIM_OPTIONS | SIM_STATES | SIM_COPIES | SIM_QUORUM);
    if (redundancy != ONE) w |= SIM_COPIES;
    if (migration >= COLD_WITH_STATE) w |= SIM_STATES;
    if (tolerance != NO_QUORUM) w |= SIM_QUORUM;
  } else {
    if (w & SIM_COPIES) redundancy = s->seed & 1 ? ALL_ACT : ONE_ACTS;
    if (w & SIM_STATES) migration = s->seed & 1 ? COLD_WITH_STATE : HOT_WITH_STATE;
    if (w & SIM_QUORUM) tolerance = quorums[s->seed % 3];
    if (w & SIM_LOBBIES && redundancy == ONE && s->seed % 3 == 0) {
      distribution = BALANCED; /* a lobby begins elsewhere each time */
      w &= ~(unsigned)SIM_OPTIONS;
    }
  }
  if (w & SIM_GOSSIP) s->chosen[PH_SYNCHRONIZATION] = "gossip recipients=1 sync_interval=2000";
  s->weather = w;
  s->copies = redundancy == ONE ? 1 : redundancy == ONE_ACTS ? 2 : 3;
  s->one_active = redundancy == ONE_ACTS;
  s->guided = distribution == GUIDED;
  s->balanced = distribution == BALANCED;
  s->leases = tolerance >= STATIC;
  s->careful = migration != COLD;
  s->chosen[PH_DISTRIBUTION] = distributions[distribution];
  s->chosen[PH_REDUNDANCY] = redundancies[redundancy];
  s->chosen[PH_MIGRATION] = migrations[migration];
  tolerance_text(s, tolerance, s->tolerance, sizeof s->tolerance);
  s->chosen[PH_PARTITION_TOLERANCE] = s->tolerance;
}

void sim_strategies(sim *s) {
  for (int kind = 0; kind < PH_KINDS; kind++)
    if (s->chosen[kind]) hs_strategy(s->w, (ph_kind)kind, s->chosen[kind]);
}
