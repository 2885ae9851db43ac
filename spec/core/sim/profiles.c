/* The fault profiles: which faults and features the histories of each name have. */
#include "sim.h"

enum { RARELY = 8, USUAL = SIM_ALL | SIM_ALWAYS, OWN_HISTORIES = SIM_DISKS | SIM_LINEARIZABLE };

/* A random subset of the faults. Some seeds add a feature that would hide the others' faults. */
static unsigned draw_default(uint64_t seed) {
  unsigned features = sim_draw_weather(seed);
  if (seed % RARELY == 0) features |= SIM_COPIES;
  if (seed % RARELY == RARELY - 1) features |= SIM_LACKS;
  if (seed % RARELY == RARELY - 2) features |= SIM_REFUSED;
  if (seed % (2 * RARELY) == RARELY - 3) features |= SIM_LOBBIES;
  return features;
}

/* Swarm testing: a random subset of the faults, and each of these features in half of the seeds. */
static unsigned draw_swarm(uint64_t seed) {
  unsigned features =
      SIM_DURABLE | SIM_LOBBIES | SIM_OBSERVERS | SIM_DRAINS | SIM_QUORUM | SIM_SLEEP;
  return sim_draw_weather(seed) | ((unsigned)ph_hash64(~seed) & features);
}

/* As draw_swarm, but mostly without what voids a grace period, or moves children during it. */
static unsigned draw_grace(uint64_t seed) {
  unsigned features = draw_swarm(seed);
  unsigned rare = SIM_DURABLE | SIM_QUORUM | SIM_DRAINS | SIM_OPTIONS;
  return seed % 3 ? features & ~rare : features;
}

#define FENCED "an instance is fenced by another owner"

const sim_profile sim_profiles[] = {
    {"default", "a random subset of the faults", .draw = draw_default, .share = 60,
     .reaches = {SIM_MERGES, SIM_MOVES, "a hub finds itself sealed", "a relay is used",
                 "a stop meets a younger start", "unread mail goes back to its sender"}},
    {"strategies", "each permitted combination of strategies in turn", SIM_EACH, .faults = 10,
     .share = 4 * SIM_COMBINATIONS,
     .reaches = {"a child is on its way here", "a move is called off"}},
    {"quorum", "quorum strategies", SIM_ALL | SIM_QUORUM, .share = 15,
     .reaches = {"a request waits for one view", "a child begins elsewhere"}},
    {"gossip", "synchronization by gossip", SIM_ALL | SIM_GOSSIP, .share = 15,
     .reaches = {"changes that came through others are asked for"}},
    {"lobbies", "children that start on demand", USUAL | SIM_LOBBIES, .share = 15,
     .reaches = {"guests enter and leave lobbies", "a message needs a child that is not there",
                 "mail comes for an instance that has ended"}},
    {"observers", "hubs that run no children", USUAL | SIM_OBSERVERS, .share = 15,
     .reaches = {"a hub without children comes"}},
    {"drains", "drains and moves on demand", USUAL | SIM_DRAINS, .share = 15,
     .reaches = {"a node is drained", "a child is moved to a chosen node"}},
    {"reserve", "drains while nodes lack modules", USUAL | SIM_DRAINS | SIM_LACKS, .share = 10,
     .reaches = {"a node is drained", "a child that cannot be started is passed over"}},
    {"durable", "durable children", SIM_ALL | SIM_DURABLE, .faults = 50, .share = 50,
     .reaches = {SIM_LOSS_CHECKED, SIM_FORGETS_AWAITED, FENCED}},
    {"sleep", "durable children that sleep", SIM_ALL | SIM_DURABLE | SIM_SLEEP, .faults = 50,
     .share = 30, .reaches = {"an idle child falls asleep", "a sleeper wakes"}},
    {"swarm", "a random subset of the faults and of the six features", .draw = draw_swarm,
     .faults = 50, .share = 250,
     .reaches = {SIM_LOSS_CHECKED, "a sleeper wakes", "a node is drained",
                 "a hub without children comes"}},
    {"grace", "a grace period for lost nodes, and children that block their nodes", SIM_GRACE,
     .draw = draw_grace, .faults = 50, .share = 40,
     .reaches = {SIM_CUT_IN_GRACE, SIM_BLOCKER_WAITS, "a grace period ends"}},
    {"storage", "storages, and outages of the whole cluster", SIM_DISKS, .faults = 100, .share = 40,
     .reaches = {"a child begins elsewhere"}},
    {"storage-partitions", "the same with partitions", SIM_DISKS | SIM_CUTS, .faults = 100,
     .share = 20, .reaches = {SIM_MERGES}},
    {"linearizable", "durable children under a quorum, judged by what callers saw",
     SIM_LINEARIZABLE, .faults = 60, .share = 300,
     .reaches = {SIM_SEEKS_CLUSTER,
                 SIM_LONE_OBSERVER,
                 SIM_COMMAND_REFUSED,
                 FENCED,
                 "a sleeper's state leaves memory",
                 "a sleeper's keys and rows leave memory",
                 "a start leaves out a sleeper's records",
                 "a second keeps a sleeper's records under a new claim",
                 "records are copied ahead of a claim",
                 "a child waits until its home has caught up",
                 "an awake child's copy is renewed",
                 "a copy arrives in pieces",
                 "a copy in pieces is declined",
                 "a storage has loose records",
                 "a storage has cached records",
                 "cached records become a copy",
                 "a delta changes cached records",
                 "leases are resumed",
                 "a slow second is replaced",
                 "a majority resumes after an outage"}},
    {"linearizable-divergence", "the same without a quorum strategy, judged by the successes",
     SIM_DIVERGENCE, .faults = 60, .share = 100,
     .reaches = {FENCED, "a sleeper wakes", "a majority resumes after an outage"}},
    {"database", "the same with a database that fails, with and without a quorum",
     SIM_LINEARIZABLE | SIM_DATABASE, .faults = 60, .share = 100,
     .reaches = {SIM_LONE_OBSERVER, SIM_COMMAND_REFUSED, "a session is closed",
                 "a rejected request is split", "a write waits for its row",
                 "a start comes from the database", "a handle inherits an early claim",
                 "an early claim is released"}},
    {"operator", "nodes are replaced, forgotten, renamed, added and removed", SIM_OPERATOR,
     .faults = 24, .share = 30, .reaches = {SIM_LONE_OBSERVER, "a sleeper wakes"}},
    {.name = NULL},
};

static const sim_profile *find(const char *name, size_t len) {
  for (const sim_profile *p = sim_profiles; p->name; p++)
    if (ph_same(p->name, strlen(p->name), name, len)) return p;
  return NULL;
}

bool sim_profile_parse(const char *names, sim_profile *out) {
  *out = (sim_profile){.name = names};
  for (const char *at = names;; at++) {
    size_t len = strcspn(at, "+");
    const sim_profile *p = find(at, len);
    bool is_combined = at != names || at[len];
    if (!p || (is_combined && p->features & OWN_HISTORIES) || (p->draw && out->draw)) return false;
    if (!is_combined) *out = *p;
    out->features |= p->features;
    if (p->draw) out->draw = p->draw;
    if (p->faults) out->faults = p->faults;
    at += len;
    if (!*at) return true;
  }
}

unsigned sim_profile_features(const sim_profile *p, uint64_t seed) {
  return p->features | (p->draw ? p->draw(seed) : 0);
}

void sim_profiles_print(FILE *to) {
  for (const sim_profile *p = sim_profiles; p->name; p++)
    fprintf(to, "  %-25s%s\n", p->name, p->about);
}
