/* The proofs that the rules of core/base/broken.h are needed. */
#ifndef PH_SIM_BROKEN_H
#define PH_SIM_BROKEN_H

#include "base/test/breakage.h"

typedef struct sim_breakage {
  const char *program, *test; /* the C test that finds it; NULL: random histories do, */
  unsigned weather;           /* with these features (0: drawn) */
  int faults;                 /* and so many faults (0: the usual number) */
} sim_breakage;

extern const sim_breakage sim_breakages[PH_BREAK_COUNT];

/* True if the breakage's test passes with the rule, and fails an assertion without it. Prints a
 * line with the result. `simulator` is this program's path: the tests are built beside it. */
bool sim_test_finds(int breakage, const char *simulator);

#endif
