/* Delays between attempts, which double up to a limit. */
#ifndef PH_BASE_BACKOFF_H
#define PH_BASE_BACKOFF_H

#include <stdint.h>

/* `first`, doubled so many times, but at most `longest`. Any unit; it never overflows. */
static inline uint64_t ph_backoff(uint64_t first, uint64_t doublings, uint64_t longest) {
  return doublings >= 64 || first > longest >> doublings ? longest : first << doublings;
}

#endif
