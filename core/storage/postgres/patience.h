/* Waits for the server during one statement, and tells a slow statement from a silent connection.
 *
 * While bytes move, the wait goes on. After a short silence a second connection, the probe, asks
 * the server what it is doing with the statement. If the server does not have the statement, the
 * wait fails and the probe replaces the connection. */
#ifndef LPH_PATIENCE_H
#define LPH_PATIENCE_H

#include "storage/postgres/libpq.h"

typedef enum lph_probe_step {
  LPH_PROBE_NONE,
  LPH_PROBE_CONNECTS,
  LPH_PROBE_ASKS,
  LPH_PROBE_IDLE,
  LPH_PROBE_FAILED
} lph_probe_step;

typedef struct lph_patience { /* Times count slices, so a paused process does not give up. */
  lph_pg *pg;
  size_t bytes;       /* of the request */
  uint64_t slice_end; /* ns */
  unsigned slices;
  unsigned quiet;   /* slices since bytes have moved */
  unsigned unheard; /* slices since that, or since the probe's last answer */
  int unsent;       /* bytes in the kernel at the end of the last slice */
  bool has_moved;   /* in this slice */
  PGconn *probe;
  lph_probe_step step;
  short events;                   /* for which the probe waits */
  unsigned absent, busy, stalled; /* answers of each kind */
} lph_patience;

lph_patience lph_patience_begin(lph_pg *pg, size_t bytes);
/* Sends the request, and waits until PQgetResult would not block. PH_EREFUSED: the statement has
 * run for too long. After any error, `conn` is another connection or none. */
[[nodiscard]] int lph_patience_await(lph_patience *w);
void lph_patience_end(lph_patience *w);

#endif
