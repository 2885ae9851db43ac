/* Publish and subscribe: each hub tells every other of its changes. Each `sync_interval` they
 * compare a digest and repair what differs. */
#include "hub/internal.h"

static const ph_option options[] = {
    {.name = "sync_interval", .type = PH_OPTION_MS, .normal = 15000},
    {.name = NULL},
};

static int spread(void *, ph_hub *h, ph_buf *changes) {
  return ph__send(h, NULL, changes);
}

static void tick(void *, ph_hub *h) {
  ph__send_digest(h, NULL, false);
}

const ph_synchronization ph__pubsub = {
    .is = {.name = "pubsub", .version = 1, .options = options},
    .spread = spread,
    .tick = tick,
};
