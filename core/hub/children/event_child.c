/* Events about children of this node. */
#include <math.h>

#include "hub/internal.h"

/* ---- Parts of the data */

static void w_id(ph_buf *b, const ph_row *r) {
  ph_w_cstr(b, "id");
  ph_w_str(b, r->id, r->id_len);
}

/* Where a child that starts here belongs. A placement that counts children may name another node
 * until this one has the child. */
static void w_nodes(ph_buf *b, ph_hub *h, const ph_row *r) {
  ph_member *const self = &h->self, *const *at = &self;
  size_t n = r->live != NULL;
  if (n && ph__has_replicas(h, r)) n = ph__homes_by_name(h, r, &at);
  ph_w_cstr(b, "nodes");
  ph_w_array(b, (uint32_t)n);
  for (size_t i = 0; i < n; i++) ph_w_str(b, at[i]->node->name, at[i]->node->name_len);
}

/* as it was given: the packed map lacks the id, and has a guided child's nodes */
static void w_spec(ph_buf *b, const ph_row *r, const ph_spec *s) {
  ph_reader in;
  uint32_t n = 0;
  const uint8_t *key, *value;
  size_t key_len, value_len;
  ph_reader_init(&in, s->blob, s->blob_len);
  (void)ph_r_map(&in, &n); /* ph_spec_get has read it */
  ph_w_cstr(b, "spec");
  ph_w_map(b, n + (s->nodes ? 0 : 1));
  w_id(b, r);
  while (n-- > 0 && !ph_r_value(&in, &key, &key_len) && !ph_r_value(&in, &value, &value_len))
    if (value != s->nodes) ph_w_raw(b, key, key_len + value_len);
}

static void w_metadata(ph_buf *b, const ph_bytes *meta) {
  ph_w_cstr(b, "metadata");
  if (meta)
    ph_w_raw(b, meta->data, meta->len);
  else
    ph_w_map(b, 0);
}

static void w_ms(ph_buf *b, const char *name, uint64_t ms) {
  ph_w_cstr(b, name);
  if (ms == UINT64_MAX)
    ph_w_double(b, HUGE_VAL);
  else
    ph_w_uint(b, ms);
}

/* of the call that this node has made for the child; else empty */
static void w_start_options(ph_buf *b, const ph_child *c) {
  ph_number num = ph__child_num(c);
  const ph_req *q = c->row->reqs;
  while (q && !(ph__op_is_start(q->op) && ph_number_eq(ph__req_number(q), num)))
    q = ph__req_older(q);
  ph_w_cstr(b, "start_opts");
  ph_w_map(b, q ? 4 : 0);
  if (!q) return;
  const ph_op_options *o = &q->op->opt;
  w_ms(b, "timeout", o->timeout);
  w_ms(b, "await_timeout", o->await_timeout);
  ph_w_cstr(b, "check_existing");
  ph_w_bool(b, o->check_existing);
  ph_w_cstr(b, "on_failure");
  ph_w_cstr(b, o->rollback ? "rollback" : "continue");
}

const ph_nodeent *ph_hub_place(ph_hub *h, const char *id, size_t len, size_t i) {
  ph_member *const *at;
  ph_row as_new = {.id = id, .id_len = (uint16_t)len, .hash = ph_ring_hash(id, len)};
  return i < ph__homes(h, &as_new, &at) ? at[i]->node : NULL;
}

/* ---- Moves */

/* Where it goes; NULL: nowhere else. Of several places it is one without an instance. */
static const ph_nodeent *target(const ph_child *c) {
  ph_member *const *at;
  const ph_move *m = ph__move_of(c);
  if (m && m->peer) return m->peer;
  if (c->extra && c->extra->taken_by) return c->extra->taken_by;
  size_t n = ph__homes(c->hub, c->row, &at);
  if (!ph__has_replicas(c->hub, c->row)) return n && at[0] != &c->hub->self ? at[0]->node : NULL;
  for (size_t i = 0; i < n; i++)
    if (!ph__fact_find(c->row, at[i])) return at[i]->node;
  return NULL;
}

static void w_child(ph_buf *b, const ph_row *r, const ph_intent *in) {
  if (!b) return;
  ph_w_map(b, 2);
  w_spec(b, r, in->spec);
  w_metadata(b, in->meta);
}

static void goes(ph_hub *h, ph_event_type type, const ph_row *r, const ph_intent *in,
                 const ph_nodeent *to) {
  ph_buf fields;
  ph_buf_init(&fields, h->env);
  ph_w_cstr(&fields, "node");
  ph_w_str(&fields, to->name, to->name_len);
  w_child(ph__event_add(h, type, &fields, 1), r, in);
  ph_buf_deinit(&fields);
}

void ph__event_leaves(const ph_child *c) {
  ph_hub *h = c->hub;
  bool is_asleep = c->spec->sleep_after && !c->wanted;
  ph_event_type type = c->ran || is_asleep ? PH_E_MIGRATED : PH_E_FORWARDED;
  if (!ph__event_wanted(&h->events, type)) return;
  const ph_intent *in = ph__intent_find(c->row, ph__child_num(c));
  const ph_nodeent *to = in ? target(c) : NULL; /* else it was stopped */
  if (to) goes(h, type, c->row, in, to);
}

void ph__event_delivered(const ph_child *c, const ph_nodeent *to) {
  if (!ph__event_wanted(&c->hub->events, PH_E_DELIVERED) || ph__is_over(c)) return;
  goes(c->hub, PH_E_DELIVERED, c->row, c->row->live, to);
}

void ph__event_deferred(const ph_child *c) {
  if (!ph__is_over(c)) w_child(ph__event_add(c->hub, PH_E_DEFERRED, NULL, 0), c->row, c->row->live);
}

void ph__event_forwarded(ph_hub *h, const ph_row *r, const ph_nodeent *to) {
  goes(h, PH_E_FORWARDED, r, r->live, to);
}

/* ---- Starts */

void ph__event_begins(const ph_child *c) {
  ph_hub *h = c->hub;
  ph_buf options;
  if (!ph__event_wanted(&h->events, PH_E_PRE_CHILDREN_START)) return;
  ph_buf_init(&options, h->env);
  w_start_options(&options, c);
  ph_buf *b = ph__event_add(h, PH_E_PRE_CHILDREN_START, &options, 1);
  if (b) {
    ph_w_map(b, 3);
    w_spec(b, c->row, c->spec);
    w_metadata(b, c->row->live->meta);
    w_nodes(b, h, c->row);
  }
  ph_buf_deinit(&options);
}

static void w_pid(ph_buf *b, const ph_child *c) {
  ph_w_cstr(b, "pid");
  ph_w_id(c->hub->sys, b, c->proc->pid);
}

static void result(const ph_child *c, const ph_bytes *reason) {
  ph_buf *b = ph__event_add(c->hub, PH_E_POST_CHILDREN_START, NULL, 0);
  if (!b) return;
  ph_w_map(b, reason ? 3 : 4);
  w_id(b, c->row);
  w_nodes(b, c->hub, c->row);
  if (!reason) w_pid(b, c);
  ph_w_cstr(b, "result");
  if (reason)
    ph_w_raw(b, reason->data, reason->len);
  else
    ph_w_cstr(b, "ok");
}

static void startup(const ph_child *c) {
  ph_buf *b = ph__event_add(c->hub, PH_E_PROCESS_STARTUPS, NULL, 0);
  if (!b) return;
  ph_w_map(b, 2);
  w_id(b, c->row);
  w_pid(b, c);
}

void ph__event_started(const ph_child *c, const ph_bytes *reason) {
  if (!c->hub->events.wanted) return;
  if (c->ran) {
    if (!reason) ph__event_restarted(ph__own_fact(c), ph_id_serial(c->proc->pid));
    return;
  }
  result(c, reason);
  if (!reason) startup(c);
}
