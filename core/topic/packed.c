/* Subscriptions as a part of a packed state: [relay, [[name, limit, presence, initial, info], ...]]
 */
#include "topic/move.h"
#include "wire/writer.h"

enum { FIELDS = 5 }; /* of a subscription. A later release may add more. */

static void pack_subscription(ph_buf *out, const ph__own *o) {
  const ph_bytes *name = o->m.key.topic->name, *info = o->m.info;
  ph_w_array(out, FIELDS);
  ph_w_str(out, name->data, name->len);
  ph_w_uint(out, o->limit);
  ph_w_bool(out, o->presence);
  ph_w_bool(out, o->initial);
  ph_w_bin(out, info ? info->data : NULL, info ? info->len : 0);
}

void ph__pack(ph_topics *ts, const ph_proc *p, ph_pid relay, ph_buf *out) {
  uint32_t count = 0;
  for (ph__own *o = NULL; (o = ph__next_subscription(p, o));) count++;
  ph_w_array(out, 2);
  ph_w_id(ts->sys, out, relay);
  ph_w_array(out, count);
  for (ph__own *o = NULL; (o = ph__next_subscription(p, o));) pack_subscription(out, o);
}

/* True if `in` has advanced from the state to its subscriptions. */
static bool find_subscriptions(ph_reader *in) {
  uint32_t count;
  ph_token key;
  if (ph_r_skip(in) || ph_r_map(in, &count)) return false;
  for (; count > 0 && ph_r_next(in, &key) == 0; count--) {
    if (key.type == PH_T_UINT && key.u == PH_SUBSCRIPTIONS_KEY) return true;
    if (ph_r_skip(in)) break;
  }
  return false;
}

int ph__packed_open(ph_topics *ts, const uint8_t *state, size_t n, ph__packed *out) {
  ph_reader *in = &out->in;
  uint32_t fields;
  ph_reader_init(in, state, n);
  if (!find_subscriptions(in)) return PH_ENOTFOUND;
  if (ph_r_array(in, &fields)) return PH_EMALFORMED;
  out->relay_at = in->p;
  int err = ph__read_pid(ts, in, &out->relay);
  if (err) return err;
  out->relay_end = in->p;
  return ph_r_array(in, &out->count) ? PH_EMALFORMED : 0;
}

int ph__packed_next(ph__packed *from, const char **name, size_t *n, ph_topic_options *options) {
  ph_reader *in = &from->in;
  const uint8_t *info;
  uint32_t fields;
  uint64_t limit;
  from->count--;
  if (ph_r_array(in, &fields) || ph_r_str(in, name, n, PH_MAX_TOPIC) || !*n ||
      ph_r_uint(in, &limit) || ph_r_bool(in, &options->presence) ||
      ph_r_bool(in, &options->initial) || ph_r_bin(in, &info, &options->n, PH_MAX_INFO) ||
      (options->n && ph_value_check(info, options->n)))
    return PH_EMALFORMED;
  for (; fields > FIELDS; fields--)
    if (ph_r_skip(in)) return PH_EMALFORMED;
  options->info = info;
  options->limit = (size_t)limit;
  return 0;
}
