/* A message by child id that waits in a durable server's outbox (process/outbox.h). The child is
 * looked up again when the message leaves, because it may have moved or ended meanwhile. */
#ifndef LPH_HELD_CAST_H
#define LPH_HELD_CAST_H

#include "process/outbox.h"

/* As ph_hub_cast with `surely`. *start: how to start the child if this node does not know it, or
 * NULL. On success it is taken over with m; otherwise it is freed. */
[[nodiscard]] int lph_hold_cast(lph_ctx *ctx, ph_hub *h, ph_key id, ph_pid pid, ph_msg *m,
                                ph_op **start);

#endif
