/* Divergence: each side of a cut runs every child. After the heal one instance of each stays. */
#include "hub/internal.h"

static bool may_run(void *, ph_hub *) {
  return true;
}

const ph_partition_tolerance ph__divergence = {
    .is = {.name = "divergence", .version = 1},
    .may_run = may_run,
    .enough = may_run,
};
