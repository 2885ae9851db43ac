/* The timers of a server keep their due times while its state is between two instances.
 *
 * Nodes share no clock, so a captured timer has the ms that are left (lua/src/process/timer.c).
 * Each node subtracts the time for which it has held the state, just before it passes the state to
 * another node or to a process. Only the time on the network is not counted. */
#include "hub/internal.h"

/* The fields of a timer that runs. One that is over has none. */
enum { LEFT, EVERY, WALL, LATE, FIELDS };

/* Copies the fields of one timer, as they are `ms` later. */
static int age_timer(ph_reader *in, ph_buf *out, uint64_t ms) {
  uint64_t field[FIELDS] = {0};
  uint32_t count;
  if (ph_r_array(in, &count) || count > FIELDS) return PH_EMALFORMED;
  for (uint32_t i = 0; i < count; i++)
    if (ph_r_uint(in, &field[i])) return PH_EMALFORMED;
  bool is_overdue = ms > field[LEFT];
  if (is_overdue && field[EVERY]) { /* it keeps its phase */
    field[LATE] = (field[LATE] + ms - field[LEFT]) % field[EVERY];
    count = FIELDS;
  }
  if (field[LEFT] != UINT64_MAX) field[LEFT] = is_overdue ? 0 : field[LEFT] - ms;
  ph_w_array(out, count);
  for (uint32_t i = 0; i < count; i++) ph_w_uint(out, field[i]);
  return 0;
}

static int copy_value(ph_reader *in, ph_buf *out) {
  const uint8_t *value;
  size_t n;
  if (ph_r_value(in, &value, &n)) return PH_EMALFORMED;
  ph_w_raw(out, value, n);
  return 0;
}

/* Copies the map that follows a state. Its keys that are strings are the names of timers. */
static int age_attachments(ph_reader *in, ph_buf *out, uint64_t ms) {
  uint32_t count;
  int err = ph_r_map(in, &count);
  if (!err) ph_w_map(out, count);
  for (; !err && count > 0; count--) {
    ph_reader at_key = *in;
    ph_token key;
    if (ph_r_next(&at_key, &key) || copy_value(in, out)) return PH_EMALFORMED;
    err = key.type == PH_T_STR ? age_timer(in, out, ms) : copy_value(in, out);
  }
  return err;
}

/* NULL: the state has no timers, or there is no memory. */
static ph_bytes *aged_state(const ph_env *env, const ph_bytes *state, uint64_t ms) {
  ph_reader in;
  ph_reader_init(&in, state->data, state->len);
  if (ph_r_skip(&in) || !ph_reader_left(&in)) return NULL;
  ph_buf out;
  ph_buf_init(&out, env);
  ph_w_raw(&out, state->data, state->len - ph_reader_left(&in));
  bool is_copied = age_attachments(&in, &out, ms) == 0 && !out.oom;
  ph_bytes *aged = is_copied ? ph_bytes_new(env, ph_buf_at(&out), ph_buf_size(&out)) : NULL;
  ph_buf_deinit(&out);
  return aged;
}

void ph__state_age(ph_move *m) {
  const ph_env *env = m->hub->env;
  if (!m->state || m->child->spec->durable) return; /* saved timers are due by the wall clock */
  uint64_t ms = (ph_now(env) - m->state_at) / PH_MS(1);
  ph_bytes *aged = ms ? aged_state(env, m->state, ms) : NULL;
  if (!aged) return;
  ph_bytes_unref(env, m->state);
  m->state = aged;
  m->state_at += PH_MS(ms);
}
