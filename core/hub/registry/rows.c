/* Each kind of row that travels between hubs: how it is written, and how it is read. */
#include <string.h>

#include "hub/internal.h"

static void w_id(ph_batch *b, const char *id, size_t n) {
  ph_w_str(&b->body, id, n);
}

int ph__r_id(ph_rows *in, const char **id, size_t *n) {
  return ph_r_str(&in->r, id, n, PH_MAX_ID) || *n == 0 ? PH_EMALFORMED : 0;
}

void ph__w_number(ph_batch *b, ph_number num) {
  ph_w_uint(&b->body, ph__batch_node(b, num.node));
  ph_w_uint(&b->body, num.counter);
}

static int r_counter(ph_reader *r, uint64_t *out) {
  return ph_r_uint(r, out) || *out == UINT64_MAX ? PH_EMALFORMED : 0; /* see ranges.h */
}

int ph__r_number(ph_rows *in, ph_number *out) {
  uint32_t at;
  uint64_t counter;
  if (ph_r_u32(&in->r, &at) || at >= in->node_count || r_counter(&in->r, &counter))
    return PH_EMALFORMED;
  *out = (ph_number){.counter = counter, .node = in->nodes[at]};
  return 0;
}

void ph__w_bytes(ph_buf *b, const void *p, size_t n) {
  if (p)
    ph_w_bin(b, p, n);
  else
    ph_w_nil(b);
}

static int r_value(ph_reader *r, const uint8_t **p, size_t *n) {
  *p = NULL;
  *n = 0;
  if (ph_r_is_nil(r)) return 0;
  return ph_r_bin(r, p, n, UINT32_MAX) || ph_value_check(*p, *n) ? PH_EMALFORMED : 0;
}

static void w_meta(ph_batch *b, const ph_bytes *meta) {
  ph__w_bytes(&b->body, meta ? meta->data : NULL, meta ? meta->len : 0);
}

int ph__r_meta(ph_hub *h, ph_reader *r, ph_bytes **out) {
  const uint8_t *p;
  size_t n;
  *out = NULL;
  if (r_value(r, &p, &n)) return PH_EMALFORMED;
  if (!p || PH_BROKEN(METADATA)) return 0;
  *out = ph__meta_get(h, p, n);
  return *out ? 0 : PH_ENOMEM;
}

static int r_spec(ph_reader *r, const ph_rows *in, ph_spec **out) {
  uint32_t at;
  if (ph_r_u32(r, &at) || at >= in->spec_count) return PH_EMALFORMED;
  *out = in->specs[at];
  return 0;
}

int ph__r_spec(ph_rows *in, ph_spec **out) {
  return r_spec(&in->r, in, out);
}

/* ---- FACTS: id, state, number, serial; more: is it active, or about to be; does it act; since
 * when has a running one its state, or has the node the child by choice (PASSED); in a snapshot,
 * ph_testimony and ph__is_crashing. A pass has ph_pass.has_hung in place of the latter. State 0:
 * the fact is gone. */

void ph__w_fact(ph_batch *b, const ph_fact *f) {
  bool has_hung = f->state == PH_FACT_PASSED && ph__pass_of(f)->has_hung;
  ph__w_fact_with(b, f, PH_NO_TESTIMONY, has_hung);
}

void ph__w_fact_with(ph_batch *b, const ph_fact *f, ph_testimony testimony, bool is_crashing) {
  b->rows++;
  w_id(b, f->row->id, f->row->id_len);
  ph_w_uint(&b->body, f->state);
  ph__w_number(b, f->num);
  ph_w_uint(&b->body, f->serial);
  bool has_since = f->state == PH_FACT_RUNNING || f->state == PH_FACT_PASSED;
  uint64_t since = has_since ? f->since : 0;
  bool testifies = testimony || is_crashing;
  if (!f->role && !since && !testifies) return;
  ph_buf *more = ph__batch_more(b, is_crashing ? 5 : testimony ? 4 : since ? 3 : 2);
  ph_w_bool(more, f->role != PH_STANDS_BY);
  ph_w_bool(more, f->role == PH_ACTS);
  if (since || testifies) ph_w_uint(more, since);
  if (testifies) ph_w_uint(more, testimony);
  if (is_crashing) ph_w_bool(more, true);
}

ph_testimony ph__r_testimony(ph_rows *in) {
  ph_reader field = in->more;
  uint64_t said;
  bool is_known = in->more_fields > 0 && !ph_r_uint(&field, &said) && said <= PH_FAILS_ELSEWHERE;
  return is_known ? (ph_testimony)said : PH_NO_TESTIMONY;
}

bool ph__r_is_crashing(ph_rows *in) {
  ph_reader field = in->more;
  uint64_t testimony;
  bool said;
  return in->more_fields > 1 && !ph_r_uint(&field, &testimony) && !ph_r_bool(&field, &said) && said;
}

int ph__r_fact(ph_rows *in, const char **id, size_t *n, ph_fact *out) {
  uint64_t state, serial;
  bool active = false, acts = false;
  if (ph__r_id(in, id, n) || ph_r_uint(&in->r, &state) || state > PH_FACT_PASSED ||
      ph__r_number(in, &out->num) || ph_r_uint(&in->r, &serial) || serial > PH_SERIAL_MASK)
    return PH_EMALFORMED;
  if (in->more_fields >= 2) {
    if (ph_r_bool(&in->more, &active) || ph_r_bool(&in->more, &acts)) return PH_EMALFORMED;
    in->more_fields -= 2;
  }
  out->since = 0;
  if (in->more_fields > 0 && ph_r_uint(&in->more, &out->since)) return PH_EMALFORMED;
  in->more_fields -= in->more_fields > 0;
  out->role = acts ? PH_ACTS : active ? PH_CLAIMS : PH_STANDS_BY;
  out->state = state & 0xff;
  out->serial = serial & PH_SERIAL_MASK;
  return 0;
}

/* ---- CHANGES: id, count, { number, clock, writer, confirmed, spec, metadata } ..., count, {
 * number, cause } ..., and in `more` whether it is a static child that was stopped */

static void w_intent(ph_hub *h, ph_batch *b, const ph_intent *in) {
  ph__w_number(b, in->num);
  ph_w_uint(&b->body, in->clock);
  ph_w_uint(&b->body, ph__batch_node(b, in->writer));
  ph_w_bool(&b->body, in->confirmed);
  ph_w_uint(&b->body, ph__batch_spec(h, b, in->spec));
  w_meta(b, in->meta);
}

int ph__r_intent(ph_hub *h, ph_rows *in, ph_intent *out) {
  uint32_t writer;
  bool confirmed;
  memset(out, 0, sizeof *out);
  if (ph__r_number(in, &out->num) || ph_r_uint(&in->r, &out->clock) || ph_r_u32(&in->r, &writer) ||
      writer >= in->node_count || ph_r_bool(&in->r, &confirmed) || ph__r_spec(in, &out->spec))
    return PH_EMALFORMED;
  out->writer = in->nodes[writer];
  out->confirmed = confirmed;
  out->proposed = out->clock == 0;
  return ph__r_meta(h, &in->r, &out->meta);
}

/* An end without a cause has false in its place, as in storages of format 1. */
static void w_ended(ph_batch *b, ph_number num, uint64_t cause) {
  ph__w_number(b, num);
  cause == PH_CAUSE_PLAIN ? ph_w_bool(&b->body, false) : ph_w_uint(&b->body, cause);
}

int ph__r_ended(ph_rows *in, ph_number *num, uint64_t *cause) {
  if (ph__r_number(in, num)) return PH_EMALFORMED;
  ph_reader field = in->r;
  if (ph_r_uint(&field, cause)) *cause = PH_CAUSE_PLAIN;
  return ph_r_skip(&in->r) ? PH_EMALFORMED : 0;
}

/* in `more`: { node, counter, version, spec, over } */
static void w_stopped(ph_batch *b, const ph_row *r) {
  const ph_stopped *s = r->stopped;
  if (!s) return;
  ph_buf *more = ph__batch_more(b, 1);
  bool has_round = s->round || s->keeps_state;
  ph_w_array(more, has_round ? 7 : 5);
  ph_w_uint(more, ph__batch_node(b, s->num.node));
  ph_w_uint(more, s->num.counter);
  ph_w_uint(more, s->version);
  ph_w_uint(more, s->spec);
  ph_w_bool(more, s->over);
  if (has_round) ph_w_uint(more, s->round);
  if (has_round) ph_w_bool(more, s->keeps_state);
}

int ph__r_stopped(ph_rows *in, ph_stopped *out) {
  uint32_t fields, node;
  uint64_t counter;
  if (in->more_fields == 0) return 0;
  in->more_fields--;
  if (ph_r_array(&in->more, &fields) || fields < 5 || ph_r_u32(&in->more, &node) ||
      node >= in->node_count || r_counter(&in->more, &counter) ||
      ph_r_uint(&in->more, &out->version) || ph_r_uint(&in->more, &out->spec) ||
      ph_r_bool(&in->more, &out->over))
    return PH_EMALFORMED;
  out->num = (ph_number){.counter = counter, .node = in->nodes[node]};
  out->round = 0;
  out->keeps_state = false;
  if (fields >= 7 && (ph_r_u32(&in->more, &out->round) || ph_r_bool(&in->more, &out->keeps_state)))
    return PH_EMALFORMED;
  for (fields -= fields >= 7 ? 7 : 5; fields > 0; fields--)
    if (ph_r_skip(&in->more)) return PH_EMALFORMED;
  return 1;
}

static void w_intents(ph_hub *h, ph_batch *b, const ph_row *r, const ph_intent *first) {
  uint32_t n = 0;
  b->rows++;
  w_id(b, r->id, r->id_len);
  for (const ph_intent *in = first; in; in = in->next) n++;
  ph_w_uint(&b->body, n);
  for (const ph_intent *in = first; in; in = in->next) w_intent(h, b, in);
}

void ph__w_row(ph_hub *h, ph_batch *b, const ph_row *r, bool live) {
  uint32_t n = 0;
  w_intents(h, b, r, live ? r->live : NULL);
  for (const ph_ended *e = r->ended; e; e = e->next) n++;
  ph_w_uint(&b->body, n);
  for (const ph_ended *e = r->ended; e; e = e->next) w_ended(b, e->num, e->cause);
  w_stopped(b, r);
}

void ph__w_starts(ph_hub *h, ph_batch *b, const ph_row *r) {
  enum { MOST_ENDS = 8 }; /* a busy id may have thousands of tombstones */
  const ph_ended *ends[MOST_ENDS];
  uint32_t n = 0;
  w_intents(h, b, r, r->live);
  for (const ph_ended *e = r->ended; e && n < MOST_ENDS; e = e->next)
    if (e->lived && !PH_BROKEN(PREVIOUS_END)) ends[n++] = e;
  ph_w_uint(&b->body, n);
  while (n-- > 0) w_ended(b, ends[n]->num, ends[n]->cause); /* the oldest first */
}

void ph__w_ended(ph_batch *b, const ph_row *r, ph_number num, bool is_durable) {
  const ph_ended *e = ph__ended_find(r, num);
  b->rows++;
  w_id(b, r->id, r->id_len);
  ph_w_uint(&b->body, 0);
  ph_w_uint(&b->body, 1);
  w_ended(b, num, e ? e->cause : is_durable || r->reg ? PH_CAUSE_UNKNOWN : PH_CAUSE_PLAIN);
  w_stopped(b, r);
}

/* ---- START: counter, id, spec, metadata, proposal. STOP: counter, id, clock. */

void ph__w_request(ph_hub *h, ph_batch *b, const ph_request *q) {
  b->rows++;
  ph_w_uint(&b->body, q->num.counter);
  w_id(b, q->id, q->id_len);
  if (q->kind == PH_OP_STOP) {
    ph_w_uint(&b->body, q->clock);
    return;
  }
  ph_w_uint(&b->body, ph__batch_spec(h, b, q->spec));
  w_meta(b, q->meta);
  ph_w_bool(&b->body, q->proposal);
}

int ph__r_request(ph_hub *h, ph_rows *in, ph_request *out) {
  out->meta = NULL;
  uint64_t counter;
  if (r_counter(&in->r, &counter) || ph__r_id(in, &out->id, &out->id_len)) return PH_EMALFORMED;
  out->num = (ph_number){.counter = counter, .node = out->from->node->index};
  if (out->kind == PH_OP_STOP) return ph_r_uint(&in->r, &out->clock);
  int err = ph__r_spec(in, &out->spec);
  if (!err) err = ph__r_meta(h, &in->r, &out->meta);
  if (!err) err = ph_r_bool(&in->r, &out->proposal);
  if (!err) return 0;
  ph_bytes_unref(h->env, out->meta);
  return err;
}

/* ---- RESULT: counter, id, code, clock, failed, pid or nil, reason or nil */

void ph__w_answer(ph_hub *h, ph_batch *b, const ph_answer *a) {
  b->rows++;
  ph_w_uint(&b->body, a->counter);
  w_id(b, a->id, a->id_len);
  ph_w_int(&b->body, a->code);
  ph_w_uint(&b->body, a->clock);
  ph_w_bool(&b->body, a->failed);
  if (a->pid)
    ph_w_id(h->sys, &b->body, a->pid);
  else
    ph_w_nil(&b->body);
  ph__w_bytes(&b->body, a->reason, a->reason_len);
}

int ph__r_answer(ph_hub *h, ph_rows *in, ph_answer *out) {
  ph_token tok;
  ph_reader *r = &in->r;
  if (r_counter(r, &out->counter) || ph__r_id(in, &out->id, &out->id_len) || ph_r_next(r, &tok) ||
      (tok.type != PH_T_UINT && tok.type != PH_T_INT))
    return PH_EMALFORMED;
  out->code = tok.type == PH_T_INT ? tok.i : (int64_t)tok.u;
  if (out->code > PH_NEEDS_TOMBSTONE || out->code < -100 || ph_r_uint(r, &out->clock) ||
      ph_r_bool(r, &out->failed))
    return PH_EMALFORMED;
  if (!ph_r_is_nil(r)) {
    if (ph_r_next(r, &tok) || tok.type != PH_T_EXT ||
        ph_id_from_ext(h->sys, tok.ext, tok.ptr, tok.len, &out->pid) || !ph_is_pid(out->pid))
      return PH_EMALFORMED;
  }
  return r_value(r, &out->reason, &out->reason_len);
}

/* ---- SETTLED, UNSURE: id, number */

void ph__w_numbered(ph_batch *b, const ph_row *r, ph_number num) {
  b->rows++;
  w_id(b, r->id, r->id_len);
  ph__w_number(b, num);
}

int ph__r_numbered(ph_rows *in, const char **id, size_t *n, ph_number *num) {
  return ph__r_id(in, id, n) || ph__r_number(in, num) ? PH_EMALFORMED : 0;
}

/* ---- STATICS: id, spec, metadata */

void ph__w_static(ph_hub *h, ph_batch *b, const ph_static *x) {
  b->rows++;
  w_id(b, x->id, x->id_len);
  ph_w_uint(&b->body, ph__batch_spec(h, b, x->spec));
  w_meta(b, x->meta);
}

int ph__r_static(ph_hub *h, ph_rows *in, const char **id, size_t *n, ph_spec **spec,
                 ph_bytes **meta) {
  return ph__r_id(in, id, n) || ph__r_spec(in, spec) ? PH_EMALFORMED : ph__r_meta(h, &in->r, meta);
}

/* ---- PERMIT, PERMIT_BACK: id, number, serial, view, fresh, used */

void ph__w_permit(ph_batch *b, const ph_permit *p) {
  ph__w_numbered(b, p->row, p->num);
  ph_w_uint(&b->body, p->serial);
  ph_w_uint(&b->body, p->view);
  ph_w_bool(&b->body, p->fresh);
  ph_w_bool(&b->body, p->used);
}

int ph__r_permit(ph_rows *in, const char **id, size_t *n, ph_permit *out) {
  memset(out, 0, sizeof *out);
  return ph__r_numbered(in, id, n, &out->num) || ph_r_uint(&in->r, &out->serial) ||
                 ph_r_uint(&in->r, &out->view) || ph_r_bool(&in->r, &out->fresh) ||
                 ph_r_bool(&in->r, &out->used)
             ? PH_EMALFORMED
             : 0;
}

/* ---- MAIL: id, class, value; and in `more` spec and metadata of the child that it needs */

void ph__w_letter(ph_hub *h, ph_batch *b, const ph_letter *x) {
  b->rows++;
  w_id(b, x->id, x->id_len);
  ph_w_uint(&b->body, x->kind);
  ph_w_bin(&b->body, x->value, x->len);
  if (!x->spec && x->start) ph_w_uint(ph__batch_more(b, 1), x->start);
  if (!x->spec) return;
  ph_buf *more = ph__batch_more(b, 2);
  ph_w_uint(more, ph__batch_spec(h, b, x->spec));
  ph__w_bytes(more, x->meta ? x->meta->data : NULL, x->meta ? x->meta->len : 0);
}

int ph__r_letter(ph_hub *h, ph_rows *in, ph_letter *out) {
  if (ph__r_id(in, &out->id, &out->id_len) || ph_r_uint(&in->r, &out->kind)) return PH_EMALFORMED;
  uint64_t cls = ph_kind_class(out->kind);
  if ((cls != PH_C_INFO && cls != PH_C_CAST) ||
      ph_r_bin(&in->r, &out->value, &out->len, UINT32_MAX) || ph_value_check(out->value, out->len))
    return PH_EMALFORMED;
  out->spec = NULL;
  out->meta = NULL;
  out->start = 0;
  if (in->more_fields == 0) return 0;
  if (in->more_fields == 1) {
    in->more_fields--;
    return ph_r_uint(&in->more, &out->start) ? PH_EMALFORMED : 0;
  }
  in->more_fields -= 2;
  int err = r_spec(&in->more, in, &out->spec);
  return err ? err : ph__r_meta(h, &in->more, &out->meta);
}

/* ---- MOVE: id, word, number, number of the move, data_wait, confirm, value or nil, and in `more`
 * whether a state will follow; of one that is there ph_moving.since, its timers or nil, and
 * whether it is that of a standby */

void ph__w_moving(ph_batch *b, const ph_moving *x) {
  b->rows++;
  w_id(b, x->id, x->id_len);
  ph_w_uint(&b->body, x->word);
  ph__w_number(b, x->num);
  ph_w_uint(&b->body, x->number);
  ph_w_uint(&b->body, x->data_wait);
  ph_w_bool(&b->body, x->confirm);
  ph__w_bytes(&b->body, x->value, x->len);
  bool writes_timers = x->timers || x->stands_by;
  if (x->word != PH_MOVE_BEGIN && x->word != PH_MOVE_STATE && !writes_timers) return;
  ph_buf *more = ph__batch_more(b, 2u + writes_timers + x->stands_by);
  ph_w_bool(more, x->hands);
  ph_w_uint(more, x->since);
  if (writes_timers) ph__w_bytes(more, x->timers, x->timers_len);
  if (x->stands_by) ph_w_bool(more, true);
}

static int r_timers(ph_rows *in, ph_moving *out) {
  out->timers = NULL;
  out->timers_len = 0;
  if (in->more_fields == 0) return 0;
  in->more_fields--;
  return r_value(&in->more, &out->timers, &out->timers_len);
}

int ph__r_moving(ph_rows *in, ph_moving *out) {
  ph_reader *r = &in->r;
  if (ph__r_id(in, &out->id, &out->id_len) || ph_r_uint(r, &out->word) ||
      ph__r_number(in, &out->num) || ph_r_uint(r, &out->number) || ph_r_uint(r, &out->data_wait) ||
      ph_r_bool(r, &out->confirm))
    return PH_EMALFORMED;
  out->hands = true;
  if (in->more_fields > 0 && ph_r_bool(&in->more, &out->hands)) return PH_EMALFORMED;
  in->more_fields -= in->more_fields > 0;
  out->since = 0;
  if (in->more_fields > 0 && ph_r_uint(&in->more, &out->since)) return PH_EMALFORMED;
  in->more_fields -= in->more_fields > 0;
  if (r_timers(in, out)) return PH_EMALFORMED;
  out->stands_by = false;
  if (in->more_fields > 0 && ph_r_bool(&in->more, &out->stands_by)) return PH_EMALFORMED;
  in->more_fields -= in->more_fields > 0;
  return r_value(r, &out->value, &out->len);
}
