#include "storage/postgres/patience.h"

#include <errno.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>

#include "base/backoff.h"
#include "base/stdio.h"

enum { SLICE_MS = 250, MOST_DOUBLINGS = 4 };
enum { /* in slices */
       PROBE_AFTER = 3,
       ABSENT_LIMIT = 2,
       SILENCE_LIMIT = 20,
       BUSY_LIMIT = 120
};
/* A proxy may have taken the request, and pass it on at this many bytes in a slice. */
enum { SLOWEST_LINK = 4096, MOST_BUFFERED = 1 << 20 };

enum { ABSENT = 'a', BUSY = 'b', LOCK = 'l', STANDBY = 's' };
static const char QUESTION[] =
    "select coalesce(max(case when wait_event = 'SyncRep' then 's' "
    "when wait_event_type = 'Lock' then 'l' when wait_event_type = 'Client' then 'a' "
    "else 'b' end), 'a') from pg_stat_activity where state = 'active' and strpos(query, $1) > 0";
static const char NO_STANDBY[] = "commits wait for a synchronous standby";

lph_patience lph_patience_begin(lph_pg *pg, size_t bytes) {
  return (lph_patience){.pg = pg, .bytes = bytes, .slice_end = ph_due(&pg->env, SLICE_MS)};
}

void lph_patience_end(lph_patience *w) {
  if (w->probe) PQfinish(w->probe);
  w->probe = NULL;
  w->step = LPH_PROBE_FAILED;
}

static void report(const lph_patience *w, const char *obstacle) {
  if (w->pg->waits) w->pg->waits(w->pg, obstacle);
}

static int give_up(lph_patience *w, int err, const char *why) {
  lph_pg *pg = w->pg;
  pg->timeouts += pg->timeouts < MOST_DOUBLINGS;
  lph_pg_fail(pg, err, why);
  if (w->step != LPH_PROBE_IDLE) return err;
  pg->conn = w->probe;
  w->probe = NULL;
  return err;
}

/* ---- The probe */

static void connect_probe(lph_patience *w) {
  w->probe = lph_pg_connect_beside(w->pg);
  w->step = LPH_PROBE_CONNECTS;
  w->events = POLLOUT;
  if (PQstatus(w->probe) == CONNECTION_BAD) lph_patience_end(w);
}

static void ask(lph_patience *w) {
  const char *tag = w->pg->tag;
  w->step = LPH_PROBE_ASKS;
  w->events = POLLIN;
  if (!PQsendQueryParams(w->probe, QUESTION, 1, NULL, &tag, NULL, NULL, LPH_PQ_TEXT))
    lph_patience_end(w);
}

/* A connection that answers is no progress if the request gets lost again and again. */
static void take_answer(lph_patience *w, int answer) {
  w->unheard = 0;
  w->absent = answer == ABSENT ? w->absent + 1 : 0;
  w->busy += answer == BUSY || answer == LOCK;
  w->stalled += answer == STANDBY;
  if (answer == STANDBY) report(w, NO_STANDBY);
  if (answer == BUSY || (answer == ABSENT && !w->pg->timeouts)) report(w, NULL);
}

static void continue_connecting(lph_patience *w) {
  ph_stdio_hold();
  PostgresPollingStatusType status = PQconnectPoll(w->probe);
  ph_stdio_release();
  if (status == PGRES_POLLING_READING || status == PGRES_POLLING_WRITING)
    w->events = status == PGRES_POLLING_READING ? POLLIN : POLLOUT;
  else if (status == PGRES_POLLING_OK && lph_pg_configure(w->pg, w->probe))
    ask(w);
  else
    lph_patience_end(w);
}

static void receive_answer(lph_patience *w) {
  if (!lph_pq_receive(w->probe)) lph_patience_end(w);
  while (w->step == LPH_PROBE_ASKS && !PQisBusy(w->probe)) {
    PGresult *result = PQgetResult(w->probe);
    if (!result)
      w->step = LPH_PROBE_IDLE;
    else if (PQntuples(result) == 1)
      take_answer(w, *PQgetvalue(result, 0, 0));
    else
      lph_patience_end(w);
    PQclear(result);
  }
}

/* ---- The wait */

static uint64_t extend_limit(const lph_pg *pg, uint64_t slices) {
  return ph_backoff(slices, pg->timeouts, slices << MOST_DOUBLINGS);
}

/* A hub repeats its request in any case, so only other clients stop waiting for a standby. */
static int judge(lph_patience *w) {
  const lph_pg *pg = w->pg;
  size_t transit = (w->bytes < MOST_BUFFERED ? w->bytes : MOST_BUFFERED) / SLOWEST_LINK;
  if (w->absent >= extend_limit(pg, ABSENT_LIMIT + transit))
    return give_up(w, PH_ESTORAGE, "the connection has gone silent");
  if (w->unheard >= extend_limit(pg, SILENCE_LIMIT))
    return give_up(w, PH_ESTORAGE, "the server does not answer");
  if (pg->waits && w->busy >= BUSY_LIMIT)
    return give_up(w, PH_EREFUSED, "the statement has run for 30 s");
  if (!pg->waits && w->stalled >= SILENCE_LIMIT) return give_up(w, PH_ESTORAGE, NO_STANDBY);
  return 0;
}

/* The first slice proves nothing: a pooler without a server takes the request too. */
static int end_slice(lph_patience *w) {
  int unsent = 0;
  (void)ioctl(PQsocket(w->pg->conn), SIOCOUTQ, &unsent);
  bool has_progressed = w->slices++ > 0 && (w->has_moved || unsent != w->unsent);
  w->unsent = unsent;
  w->has_moved = false;
  if (has_progressed) {
    w->quiet = w->unheard = w->absent = 0;
    report(w, NULL);
    return 0;
  }
  w->unheard++;
  if (++w->quiet < PROBE_AFTER) return 0;
  int err = judge(w);
  if (!err && w->step == LPH_PROBE_NONE) connect_probe(w);
  if (!err && w->step == LPH_PROBE_IDLE) ask(w);
  return err;
}

/* Reads after a timeout too, because GSSAPI can hold bytes back that poll does not see. */
static int wait_once(lph_patience *w, bool writes) {
  lph_pg *pg = w->pg;
  if (ph_now(&pg->env) >= w->slice_end) {
    w->slice_end = ph_due(&pg->env, SLICE_MS);
    int err = pg->is_patient ? 0 : end_slice(w);
    if (err) return err;
  }
  struct pollfd fds[] = {{PQsocket(pg->conn), POLLIN | (writes ? POLLOUT : 0), 0},
                         {pg->interrupt, POLLIN, 0},
                         {PQsocket(w->probe), w->events, 0}};
  int64_t ms = (int64_t)(w->slice_end - ph_now(&pg->env)) / (int64_t)PH_MS(1) + 1;
  if (poll(fds, 3, ms > 0 ? (int)ms : 0) < 0)
    return errno == EINTR ? 0 : lph_pg_fail(pg, PH_ENOMEM, "out of memory");
  if (fds[1].revents) return lph_pg_fail(pg, PH_ESTORAGE, "the statement was interrupted");
  if (fds[2].revents) w->step == LPH_PROBE_CONNECTS ? continue_connecting(w) : receive_answer(w);
  w->has_moved |= fds[0].revents != 0;
  return lph_pq_receive(pg->conn) ? 0 : lph_pg_fail_connection(pg);
}

int lph_patience_await(lph_patience *w) {
  lph_pg *pg = w->pg;
  int backend = PQbackendPID(pg->conn), err = 0;
  while (!err) {
    int unsent = PQflush(pg->conn);
    if (unsent >= 0 && !PQisBusy(pg->conn)) return 0;
    err = unsent < 0 ? lph_pg_fail_connection(pg) : wait_once(w, unsent);
  }
  if (!pg->abandoned) pg->abandoned = backend;
  return err;
}
