/* Whether the strategies that a hub's members go by make its registers linearizable. */
#include "hub/internal.h"
#include "hub/once.h"
#include "hub/strategies/strategies.h"

/* An observer has a partition tolerance of its own, so it reads that of the members. Only the
 * built-in strategies can have a roster. */
static bool members_have_quorum(ph_hub *h) {
  const ph_member *leader = ph__leader(h);
  ph_reader r;
  ph_acting strategy;
  uint32_t kinds;
  if (leader == &h->self || !leader->strategies) return true;
  ph_reader_init(&r, leader->strategies->data, leader->strategies->len);
  int err = ph_r_array(&r, &kinds);
  for (int k = 0; !err && k < PH_PARTITION_TOLERANCE; k++) err = ph_r_skip(&r);
  if (!err)
    err = ph__strategy_read(h->env, PH_PARTITION_TOLERANCE, r.p, ph_reader_left(&r), &strategy);
  if (err) return err == PH_ENOMEM;
  bool has_quorum = ((const ph_partition_tolerance *)strategy.is)->quorum != NULL;
  ph__strategy_free(h->env, &strategy);
  return has_quorum;
}

bool ph_hub_is_linearizable(ph_hub *h) {
  if (ph__has_roster(h)) return true;
  return ph__observes(h) ? members_have_quorum(h) : ph__quorum_size(h) > 0;
}
