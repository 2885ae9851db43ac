/* The count behind hub/host/uptime.h, which members share and store. view/probe.c advances it, and
 * durable/service.c has the part of the storages. Times are ms, moments of the monotonic clock. */
#ifndef PH_HUB_MEMBERS_UPTIME_H
#define PH_HUB_MEMBERS_UPTIME_H

#include "hub/host/database.h"
#include "hub/host/uptime.h"
#include "hub/members/members.h"
#include "hub/members/types.h"

enum { PH_UPTIME_FIELDS = 3, PH_UPTIME_PACES = 4 };
enum { PH_PROBE_LEAST_MS = 250, PH_PROBE_TIMEOUT_MS = 10000 };

typedef struct ph_uptime_count {
  uint64_t era, ms;
  int64_t counted_at;                     /* no time before this moment is added any more */
  uint64_t needed_until[PH_UPTIME_PACES]; /* for each interval of probes, a value of `ms` */
} ph_uptime_count;

typedef struct ph_probe { /* at the member that probes */
  uint64_t number;
  size_t awaited;        /* answers, and 1 for this node; 0: no probe is under way */
  int64_t due, began_at; /* due INT64_MAX: none is planned */
  int64_t last_delay;    /* from `due` to the last answer */
  uint64_t base;         /* the count when it began */
  int64_t counts_from;
} ph_probe;

typedef enum ph_proof_step { PH_PROOF_IDLE, PH_PROOF_WRITES, PH_PROOF_WRITTEN } ph_proof_step;

typedef struct ph_proof { /* this member's answer to the last probe */
  ph_proof_step step;
  uint64_t number;
  int64_t asked_at;
  ph_fence stored;
  ph_query query;
  ph_buf value;
} ph_proof;

typedef struct ph_uptime {
  ph_uptime_count count;
  ph_types types, own_types;
  uint64_t interval; /* of probes; 0: nobody needs the uptime */
  bool was_read;     /* in this era */
  bool announces;    /* the other members have yet to get the count */
  bool is_in_doubt;
  int64_t doubted_at;
  uint64_t view; /* its hash in the last turn */
  ph_probe probe;
  ph_proof proof;
  ph_query load;
} ph_uptime;

void ph__uptime_init(ph_hub *h);
void ph__uptime_end(ph_hub *h);
int64_t ph__uptime_now(const ph_hub *h);
void ph__uptime_advance(ph_hub *h, uint64_t ms, int64_t counted_at); /* neither goes back */
void ph__uptime_write(const ph_hub *h, ph_buf *out);
/* Merges what a member has sent, or what was stored. */
[[nodiscard]] int ph__uptime_merge(ph_hub *h, ph_reader *r);

#endif
