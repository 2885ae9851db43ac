/* What only the binding knows about a durable server that is about to fall asleep or to move
 * (sleep.c and last_callback.c in core/hub/children). */
#ifndef LPH_SLEEP_H
#define LPH_SLEEP_H

#include "process/lsched.h"

/* The code that runs now has made this process, or has set this timer for its own process. If it is
 * a callback of a durable server, that stays awake while the timer is pending, or the process lives
 * and is linked to it. PH_ENOMEM */
[[nodiscard]] int lph_note_begun(lph_ctx *ctx, uint64_t pid_or_timer);

/* ph_hub_host.is_idle */
bool lph_server_is_idle(void *ctx, ph_proc *p, uint64_t *wake_at);
/* ph_hub_host.is_in_callback */
bool lph_server_is_in_callback(const ph_proc *p);

#endif
