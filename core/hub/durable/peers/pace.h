/* Keeps the copies for which no call waits from queuing up on a link, ahead of writes.
 *
 * All such copies to one peer share a window: a little more than the bytes that the link delivers
 * in its shortest round trip. So the window grows on a long link until that link is busy, and
 * shrinks when pieces begin to queue. Each copy may always use its equal share, and at least one
 * piece, so a stalled copy blocks no other. */
#ifndef PH_HUB_DURABLE_PACE_H
#define PH_HUB_DURABLE_PACE_H

#include <stddef.h>
#include <stdint.h>

typedef struct ph_pace { /* all zero while there is no copy, since the link may change meanwhile */
  size_t copies;
  uint64_t in_flight, window; /* bytes */
  uint64_t round_trip;        /* the shortest since a piece last had the link to itself, ns */
  bool is_congested;          /* the last acknowledged piece has queued */
} ph_pace;

typedef struct ph_paced_piece {
  uint64_t sent_at; /* ns */
  uint64_t bytes;
  uint64_t ahead; /* bytes that were in flight before it */
} ph_paced_piece;

/* `own` is the copy's part of ph_pace.in_flight. */
void ph__pace_join(ph_pace *p);
void ph__pace_leave(ph_pace *p, uint64_t own);
bool ph__pace_allows(const ph_pace *p, uint64_t own);
ph_paced_piece ph__pace_sent(ph_pace *p, uint64_t bytes, uint64_t now);
void ph__pace_acknowledged(ph_pace *p, const ph_paced_piece *piece, uint64_t now);

#endif
