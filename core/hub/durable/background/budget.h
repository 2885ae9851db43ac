/* Sleepers wait for a moment after a change of the members. */
#ifndef PH_HUB_DURABLE_BUDGET_H
#define PH_HUB_DURABLE_BUDGET_H

#include "hub/durable/background/scheduler.h"

typedef struct ph_budget {
  uint64_t resumes_at; /* ns; 0: it does not yield */
} ph_budget;

void ph__budget_yield(ph_hub *h);
bool ph__budget_is_yielding(const ph_hub *h);
uint64_t ph__budget_end_turn(ph_hub *h);

#endif
