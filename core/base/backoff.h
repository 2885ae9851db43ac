/* Delays between attempts, which grow up to a limit. */
#ifndef PH_BASE_BACKOFF_H
#define PH_BASE_BACKOFF_H

#include <stdint.h>

/* `first`, doubled so many times, but at most `longest`. Any unit; it never overflows. */
static inline uint64_t ph_backoff(uint64_t first, uint64_t doublings, uint64_t longest) {
  return doublings >= 64 || first > longest >> doublings ? longest : first << doublings;
}

/* The delay after `last`, for attempts that should thin out more slowly than by doubling. */
static inline uint64_t ph_backoff_slowly(uint64_t last, uint64_t longest) {
  return ph_backoff(last * 7 / 4, 0, longest);
}

#endif
