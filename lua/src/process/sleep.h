/* What only the binding knows about a durable server that is about to fall asleep or to move
 * (sleep.c and last_callback.c in core/hub/children). */
#ifndef LPH_SLEEP_H
#define LPH_SLEEP_H

#include "process/lsched.h"

/* ph_hub_host.is_idle */
bool lph_server_is_idle(void *ctx, ph_proc *p, uint64_t *wake_at);
/* ph_hub_host.is_in_callback */
bool lph_server_is_in_callback(const ph_proc *p);

#endif
