/* See members/uptime.h. */
#include "hub/internal.h"

enum {
  COUNT_ITEMS = 1 + PH_UPTIME_PACES, /* of its array, before the types */
  SLOWEST_MS = 16000,
  MOST_LAG_MS = SLOWEST_MS + PH_PROBE_TIMEOUT_MS, /* one probe adds no more */
  LEAST_PROBES = 128,                             /* within a time that is measured */
  ERA_LEAD_MS = 3600000 /* the count of a replaced era must not overtake the new one */
};

static const uint64_t intervals[PH_UPTIME_PACES] = {PH_PROBE_LEAST_MS, 1000, 4000, SLOWEST_MS};
static const uint64_t MOST_MS = UINT64_C(1) << 50;

int64_t ph__uptime_now(const ph_hub *h) {
  return (int64_t)(ph_now(h->env) / PH_MS(1));
}

/* Above the eras of 0.5.0, which are times of the wall clock. So that release ignores them. */
static uint64_t new_era(const ph_hub *h) {
  return ph_hash64(h->seed ^ h->uptime.count.era) >> 2 | UINT64_C(1) << 61;
}

static uint64_t uncounted(const ph_hub *h) {
  return (uint64_t)(ph__uptime_now(h) - h->uptime.count.counted_at);
}

/* Nobody looks for outages while the uptime is not needed, so that time is doubtful. */
static void choose_interval(ph_hub *h) {
  ph_uptime *u = &h->uptime;
  int pace = 0;
  while (pace < PH_UPTIME_PACES && u->count.needed_until[pace] <= u->count.ms) pace++;
  uint64_t interval = pace < PH_UPTIME_PACES ? intervals[pace] : 0;
  if (interval == u->interval) return;
  if (!u->interval) u->doubted_at = ph__uptime_now(h);
  u->interval = interval;
  ph__kick(h);
}

void ph__uptime_advance(ph_hub *h, uint64_t ms, int64_t counted_at) {
  ph_uptime_count *count = &h->uptime.count;
  if (ms > count->ms) {
    count->ms = ms;
    ph__types_drop_unconfirmed(h);
  }
  if (counted_at > count->counted_at) count->counted_at = counted_at;
  choose_interval(h);
}

/* ---- Users */

ph_uptime_reading ph_hub_uptime(ph_hub *h) {
  ph_uptime *u = &h->uptime;
  uint64_t lag = u->interval ? uncounted(h) : 0;
  u->was_read = true;
  return (ph_uptime_reading){u->count.era, u->count.ms, lag < MOST_LAG_MS ? lag : MOST_LAG_MS};
}

/* Asks for half as much again, so that few calls have to inform the other members. */
void ph_hub_measure_uptime(ph_hub *h, uint64_t ms) {
  ph_uptime *u = &h->uptime;
  int pace = PH_UPTIME_PACES - 1;
  if (ms > MOST_MS / 4) ms = MOST_MS / 4;
  while (pace > 0 && intervals[pace] * LEAST_PROBES > ms) pace--;
  if (!u->interval) u->count.counted_at = ph__uptime_now(h);
  if (!u->count.ms) u->count.ms = 1; /* an era in use wins against that of a new hub */
  uint64_t until = u->count.ms + ph_hub_uptime(h).lag + ms;
  if (until <= u->count.needed_until[pace]) return;
  u->count.needed_until[pace] = until + ms / 2;
  u->announces = true;
  choose_interval(h);
  ph__kick(h);
}

/* ---- Other counts */

void ph__uptime_write(const ph_hub *h, ph_buf *out) {
  const ph_uptime_count *count = &h->uptime.count;
  ph_w_uint(out, count->era);
  ph_w_uint(out, count->ms);
  ph_w_array(out, COUNT_ITEMS + PH_DECLARED_FIELDS * h->uptime.types.count);
  ph_w_uint(out, uncounted(h));
  for (int i = 0; i < PH_UPTIME_PACES; i++) ph_w_uint(out, count->needed_until[i]);
  ph__types_write(h, out);
}

static int read_ms(ph_reader *r, uint64_t *ms) {
  return ph_r_uint(r, ms) || *ms >= MOST_MS ? PH_EMALFORMED : 0;
}

static int read_count(const ph_hub *h, ph_reader *r, ph_uptime_count *out, uint32_t *types) {
  uint32_t fields;
  uint64_t lag;
  if (ph_r_uint(r, &out->era) || read_ms(r, &out->ms)) return PH_EMALFORMED;
  if (ph_r_array(r, &fields) || fields < COUNT_ITEMS) return PH_EMALFORMED;
  *types = (fields - COUNT_ITEMS) / PH_DECLARED_FIELDS;
  if (read_ms(r, &lag)) return PH_EMALFORMED;
  out->counted_at = ph__uptime_now(h) - (int64_t)lag;
  for (int i = 0; i < PH_UPTIME_PACES; i++)
    if (read_ms(r, &out->needed_until[i])) return PH_EMALFORMED;
  return 0;
}

/* From another era, the time that remains is taken over. */
static void add_needs(ph_uptime_count *to, const ph_uptime_count *from) {
  for (int i = 0; i < PH_UPTIME_PACES; i++) {
    uint64_t until = from->needed_until[i];
    if (until <= from->ms) continue;
    if (to->era != from->era) until = until - from->ms + to->ms;
    if (until > to->needed_until[i]) to->needed_until[i] = until;
  }
}

/* True if the other count is further ahead than the passing of time explains. Then this node has
 * handed out readings that were too low, as it may after the loss of several storages. */
static bool refutes_readings(const ph_hub *h, const ph_uptime_count *other) {
  const ph_uptime *u = &h->uptime;
  if (!u->was_read || other->era != u->count.era) return false;
  return other->ms > u->count.ms + uncounted(h) + PH_PROBE_TIMEOUT_MS;
}

static void merge(ph_hub *h, const ph_uptime_count *other) {
  ph_uptime *u = &h->uptime;
  const ph_uptime_count own = u->count;
  bool is_ahead = other->ms > own.ms || (other->ms == own.ms && other->era > own.era);
  bool is_level = other->ms == own.ms && other->era == own.era;
  if (refutes_readings(h, other)) {
    u->count = (ph_uptime_count){new_era(h), other->ms + ERA_LEAD_MS, ph__uptime_now(h), {0}};
    u->announces = true;
  } else if (is_ahead || (is_level && !u->interval)) {
    u->count = *other;
  }
  add_needs(&u->count, &own);
  add_needs(&u->count, other);
  if (is_ahead) u->types.count = 0;
  if (u->count.era != own.era) {
    u->was_read = false;
    u->doubted_at = ph__uptime_now(h);
  }
  choose_interval(h);
}

int ph__uptime_merge(ph_hub *h, ph_reader *r) {
  ph_uptime_count other;
  uint32_t types;
  if (read_count(h, r, &other, &types)) return PH_EMALFORMED;
  merge(h, &other);
  bool is_level = other.ms == h->uptime.count.ms && other.era == h->uptime.count.era;
  return is_level ? ph__types_merge(h, r, types) : 0;
}

/* ---- Beginning and end */

void ph__uptime_init(ph_hub *h) {
  ph_uptime *u = &h->uptime;
  u->count = (ph_uptime_count){.era = new_era(h), .counted_at = ph__uptime_now(h)};
  u->probe.number = u->count.era;
  u->probe.due = INT64_MAX;
  ph_buf_init(&u->proof.value, h->env);
}

void ph__uptime_end(ph_hub *h) {
  ph__fence_end(&h->uptime.proof.stored);
  ph_free(h->env, h->uptime.types.all);
  ph_free(h->env, h->uptime.own_types.all);
  ph_buf_deinit(&h->uptime.proof.value);
}
