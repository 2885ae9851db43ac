/* Replication: each child runs on several nodes. Under active_active all instances act, under
 * active_passive one of them does. */
#include "hub/internal.h"

typedef struct replication { /* the options */
  double factor, model, signal;
} replication;

enum { CLUSTER_SIZE = 0, ACTIVE_PASSIVE = 1, NONE = 0, ACTIVE, PASSIVE, ALL };

static const char *const sizes[] = {"cluster_size", NULL};
static const char *const models[] = {"active_active", "active_passive", NULL};
static const char *const signals_told[] = {"none", "active", "passive", "all", NULL};

static const ph_option options[] = {
    {.name = "replication_factor",
     .type = PH_OPTION_COUNT,
     .normal = 2,
     .least = 1,
     .most = INT32_MAX,
     .words = sizes},
    {.name = "replication_model", .type = PH_OPTION_WORD, .words = models},
    {.name = "redundancy_signal", .type = PH_OPTION_WORD, .words = signals_told},
    {.name = NULL},
};

static size_t copies(void *self) {
  const replication *s = self;
  return s->factor == CLUSTER_SIZE ? SIZE_MAX : (size_t)s->factor;
}

static bool one_active(void *self) {
  return ((const replication *)self)->model == ACTIVE_PASSIVE;
}

static bool signals(void *self, bool active) {
  double told = ((const replication *)self)->signal;
  return told == ALL || told == (active ? ACTIVE : PASSIVE);
}

const ph_redundancy ph__replication = {
    .is = {.name = "replication", .version = 1, .options = options},
    .copies = copies,
    .one_active = one_active,
    .signals = signals,
};
