/* Singularity: each child runs on one node. */
#include "hub/internal.h"

static size_t copies(void *) {
  return 1;
}

const ph_redundancy ph__singularity = {
    .is = {.name = "singularity", .version = 1},
    .copies = copies,
};
