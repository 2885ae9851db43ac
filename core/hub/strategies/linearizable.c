/* Whether the strategies that a hub's members go by make its registers linearizable. */
#include "hub/host/once.h"
#include "hub/internal.h"
#include "hub/strategies/strategies.h"

/* An observer has a partition tolerance of its own, so it reads the one in the data. Only the
 * built-in strategies can have a roster. */
void ph__observe_quorum(ph_hub *h, const void *strategies, size_t n) {
  ph_reader r;
  ph_acting strategy;
  uint32_t kinds;
  ph_reader_init(&r, strategies, n);
  int err = ph_r_array(&r, &kinds);
  for (int k = 0; !err && k < PH_PARTITION_TOLERANCE; k++) err = ph_r_skip(&r);
  if (!err)
    err = ph__strategy_read(h->env, PH_PARTITION_TOLERANCE, r.p, ph_reader_left(&r), &strategy);
  h->rules.observed_quorum =
      err ? err == PH_ENOMEM : ((const ph_partition_tolerance *)strategy.is)->quorum != NULL;
  if (!err) ph__strategy_free(h->env, &strategy);
}

/* An observer without members accepts a start, which the node that runs the child checks again. */
bool ph_hub_is_linearizable(ph_hub *h) {
  return ph__is_linearizable(h) || (ph__observes(h) ? !h->members.others : ph__quorum_size(h) > 0);
}
