/* Changes that reach most members through others.
 *
 * A writer gives its changes to a few members, and each passes them on to its share of the rest.
 * The writer also tells every member directly that there are such changes. What it says after that
 * waits there until they have come. So each member hears everything in the order in which the
 * writer said it, as if it had been told directly.
 *
 * Changes that do not come, because a node on their way has gone or is busy, are asked for. Their
 * writer keeps them until all have acknowledged them (ack.h). If more than 64 MiB wait for them,
 * the link to the writer is made anew. */
#ifndef PH_HUB_RELAY_H
#define PH_HUB_RELAY_H

#include "hub/members/ack.h"

typedef struct ph_relays {
  ph_list sent;    /* this hub's changes that not all members have acknowledged */
  ph_list waiting; /* ph_told.waiting */
  uint64_t next;   /* the number of the next changes */
  ph_fence fence;  /* until all have the changes up to the number `asked` */
  uint64_t asked;
  uint64_t again_at; /* when to set the next one, ns */
} ph_relays;

/* Sends changes, a message, this way: to so many members at first. Frees the buffer. */
[[nodiscard]] int ph__relay(ph_hub *h, ph_buf *changes, size_t recipients);
/* The same, but `tell` gets the changes to the others: it gives them what ph_hub_sync_apply takes
 * there. Those that have not got them in a while ask this hub. */
[[nodiscard]] int ph__relay_by(ph_hub *h, ph_buf *changes,
                               void (*tell)(void *arg, const ph_buf *b, bool adds), void *arg);
/* Writes changes, a message, as ph_hub_sync_apply takes them. Number 0: nobody waits for them. */
void ph__relay_write(const ph_hub *h, uint64_t number, const void *changes, size_t n, ph_buf *out);
/* A step, in each turn. When to take the next one, ns; PH_NEVER: there is nothing to do. */
uint64_t ph__relays_run(ph_hub *h);
void ph__relays_free(ph_hub *h);

typedef struct ph_relayed { /* a message with changes, as it came from one on their way */
  ph_member *by;            /* their writer; NULL: it has yet to greet this hub, and tells it all */
  const char *name;         /* the same */
  size_t name_len;
  uint64_t number, recipients;
  const char *first, *last; /* the names of those for whom the receiver is responsible */
  size_t first_len, last_len;
  const uint8_t *changes;
  size_t len;
  ph_reader rows;
} ph_relayed;

[[nodiscard]] int ph__relayed_read(ph_hub *h, ph_reader *r, ph_relayed *out);
bool ph__relayed_is_new(const ph_relayed *x); /* Do its rows belong into the registry? */
/* They are there, or need not be: passes them on. */
[[nodiscard]] int ph__relayed_taken(ph_hub *h, const ph_relayed *x);
ph_on_message ph__on_told, ph__on_want;

typedef struct ph_held_frame { /* what waits for changes of its sender */
  ph_list list;
  uint64_t type;
  size_t len;
  uint8_t data[];
} ph_held_frame;

/* Keeps what this member says while m->told.waits_for is set. PH_EBUSY: too much waits. */
[[nodiscard]] int ph__relay_hold(ph_member *m, uint64_t type, const ph_reader *r);
ph_held_frame *ph__relay_next(ph_member *m); /* free it; NULL: none that may go on */
void ph__relay_end(ph_member *m); /* what it said before is lost, and will be said again */

#endif
