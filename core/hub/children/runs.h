/* Which instances of a start have run, for the start's requester.
 *
 * The registry shows only an instance's latest state, so the requester can miss a short run.
 * The instance's node therefore reports the run when the process exits or begins to move. */
#ifndef PH_HUB_RUNS_H
#define PH_HUB_RUNS_H

#include "hub/children/children.h"

struct ph_instance;
struct ph_req;

/* Finds or adds the request's record of the instance on `node`. NULL: no memory. */
struct ph_instance *ph__instance_get(ph_hub *h, struct ph_req *q, ph_nodeent *node);
/* Records that this instance runs or has run. Returns 0 or PH_ENOMEM. */
[[nodiscard]] int ph__instance_ran(ph_hub *h, struct ph_req *q, ph_nodeent *node, ph_pid pid);
/* Reports the run of the child's process `pid`, which has just exited or begun to move. */
void ph__report_run(ph_hub *h, const ph_child *c, ph_pid pid);
/* Records such a report. The request acts on it when its row is looked at. */
void ph__run_reported(ph_hub *h, struct ph_req *q, ph_nodeent *node, ph_pid pid);

#endif
