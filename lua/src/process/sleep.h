/* What only the binding knows about a durable server that is about to fall asleep
 * (core/hub/children/sleep.c). */
#ifndef LPH_SLEEP_H
#define LPH_SLEEP_H

#include "process/lsched.h"

/* ph_hub_host.is_idle */
bool lph_server_is_idle(void *ctx, ph_proc *p, uint64_t *wake_at);

#endif
