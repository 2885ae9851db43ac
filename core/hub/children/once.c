/* Children with `exactly_once`: see hub/host/once.h. */
#include "hub/host/once.h"
#include "hub/internal.h"

bool ph_hub_is_stopping(const ph_hub *h) {
  return h->life.stops || h->self.leaving || ph__is_last(h);
}

uint64_t ph_row_start_tag(const ph_hub *h, const ph_row *r) {
  return ph__start_tag(h, r->live->num);
}

const ph_spec *ph_child_spec(const ph_child *c) {
  return c->spec;
}

bool ph_child_restarts(const ph_child *c, const ph_bytes *reason) {
  return ph__restarts(c->spec, reason);
}

int ph_child_read(ph_child *c, ph_bytes **value) {
  ph_handle *handle = &ph__saver_of(c)->handle;
  *value = NULL;
  if (handle->state != PH_HANDLE_OPEN) return PH_EEXIT;
  int err = handle->backend->load ? handle->backend->load(handle, true) : 0;
  if (err) return err;
  if (handle->has_state) *value = handle->backend->read(handle);
  return handle->has_state && !*value ? PH_ENOMEM : 0;
}

bool ph_child_has_register(const ph_child *c) {
  return ph__saver_of(c)->handle.state == PH_HANDLE_OPEN;
}

static const ph_keyed *records_of(const ph_child *c) {
  static const ph_keyed none;
  ph_handle *handle = &ph__saver_of(c)->handle;
  return ph_child_has_register(c) ? handle->backend->records(handle) : &none;
}

static ph_named named(const ph_keyed_record *x) {
  return (ph_named){ph__record_name((ph_key){x->key, x->key_len}), ph__record_value(x)};
}

static bool next_named(const ph_keyed *k, ph_section s, ph_index_iter *it, ph_named *out) {
  const ph_keyed_record *x = ph__section_next(k, s, it);
  if (x) *out = named(x);
  return x != NULL;
}

bool ph_child_next_message(const ph_child *c, ph_index_iter *it, ph_named *out) {
  return next_named(records_of(c), PH_SECTION_MESSAGES, it, out);
}

static bool has_journal(const ph_child *c) {
  static const char head[] = {'\xc4', 1, 'J'}; /* a binary key */
  return ph_child_record(c, (ph_key){head, sizeof head}).p != NULL;
}

static bool has_unfinished_work(const ph_child *c) {
  static const char end[] = {'\xc4', 1, 'E'};
  if (has_journal(c) || ph_child_record(c, (ph_key){end, sizeof end}).p) return true;
  ph_index_iter it = {0};
  for (ph_named x; ph_child_next_message(c, &it, &x);)
    if (*(const char *)x.name.p == 'o') return true;
  return false;
}

bool ph_child_is_exactly_once(const ph_child *c) {
  if (c->spec->exactly_once) return true;
  if (c->proc) return c->proc->exactly_once;
  return c->spec->durable && ph__saver_of(c) && has_unfinished_work(c);
}

bool ph_child_next_key(const ph_child *c, ph_index_iter *it, ph_named *out, uint64_t *hash) {
  const ph_keyed_record *x = ph__section_next(records_of(c), PH_SECTION_KEYS, it);
  if (!x) return false;
  *out = named(x);
  *hash = x->hash;
  return true;
}

bool ph_child_find_key(const ph_child *c, uint64_t hash, ph_named *out) {
  const ph_keyed_record *x = ph__keyed_by_hash(records_of(c), hash);
  if (!x || x->section != PH_SECTION_KEYS) return false;
  *out = named(x);
  return true;
}

ph_hold_up ph_child_take_hold_up(const ph_child *c) {
  ph_handle *handle = &ph__saver_of(c)->handle;
  ph_hold_up hold_up = (ph_hold_up)handle->hold_up;
  handle->hold_up = PH_HOLD_UP_NONE;
  return hold_up;
}

ph_key_counts ph_child_count_keys(const ph_child *c) {
  const ph_keyed *k = records_of(c);
  size_t unsealed = ph__section_count(k, PH_SECTION_KEYS);
  return (ph_key_counts){unsealed, ph__section_bytes(k, PH_SECTION_KEYS),
                         ph__count_keys(k) - unsealed};
}

bool ph_child_next_index(const ph_child *c, ph_index_iter *it, ph_named *out) {
  return next_named(records_of(c), PH_SECTION_INDEXES, it, out);
}

bool ph_child_next_segment(const ph_child *c, ph_index_iter *it, ph_key *key) {
  const ph_keyed_record *x = ph__section_next(records_of(c), PH_SECTION_SEGMENTS, it);
  if (x) *key = (ph_key){x->key, x->key_len};
  return x != NULL;
}

bool ph_child_may_seal(const ph_child *c) {
  ph_hub *h = c->hub;
  if (h->session) return ph__database_takes_segments(h);
  return h->cfg.store && h->cfg.store->get;
}

int ph_child_read_segment(const ph_child *c, ph_key key, ph_ref waiter, ph_bytes **body) {
  ph_saver *s = ph__saver_of(c);
  if (!ph_child_has_register(c)) return PH_EEXIT;
  int err = s->handle.backend->read_segment(&s->handle, key, body);
  return err == PH_EAGAIN && ph__saver_await_value(s, waiter) ? PH_ENOMEM : err;
}

/* If the write fails, the next failed start repeats it. */
void ph__once_note_failed_start(ph_child *c) {
  static const char record[] = {'\xc4', 1, 'F', '\xc3'}; /* a binary key, and true */
  ph_saver *s = ph__saver_of(c);
  if (!s || !c->spec->sleep_after || s->handle.removes || !ph__count_keys(records_of(c))) return;
  if (ph_child_record(c, (ph_key){record, sizeof record - 1}).p) return;
  ph_bytes *value;
  if (ph_child_read(c, &value) || !value) return;
  ph_write w = {.changes = {record, sizeof record}, .restores = true};
  ph__keyed_split(value, &w.state, &(ph_key){0});
  if (ph__saver_write(s, &w) == 0) s->handle.backend->hurry(&s->handle);
  ph_bytes_unref(c->hub->env, value);
}

size_t ph_row_count_keys(const ph_row *r) {
  if (r->child && r->child->hub->session)
    return ph__saver_of(r->child) ? ph__count_keys(records_of(r->child)) : 0;
  size_t count = 0;
  for (const ph_copy *c = r->reg ? r->reg->copies : NULL; c; c = c->next)
    count += ph__count_keys(&c->records);
  return count;
}

ph_key ph_child_record(const ph_child *c, ph_key key) {
  const ph_keyed_record *x = ph__keyed_get(records_of(c), key);
  return x ? ph__record_value(x) : (ph_key){0};
}

void ph_child_announce_end(ph_child *c, uint64_t cause) {
  if (ph__is_about_to_end(c)) return;
  ph__instance_commits_end(c);
  c->extra->instance.end_cause = cause;
}

uint64_t ph_child_set_successor(ph_child *c, const ph_op *op) {
  ph_origin *next = &ph__saver_of(c)->handle.successor;
  ph__origin_end(c->hub, next);
  *next = ph__origin_ref(&(ph_origin){op->rows->spec, op->rows->meta});
  return ph__spec_hash(next->spec);
}

uint64_t ph_child_spec_hash(const ph_child *c) {
  return ph__spec_hash(c->spec);
}

/* In a database a stop marks the row, and a start lasts only for one waking period. */
uint64_t ph_child_stop_target(const ph_child *c) {
  const ph_handle *handle = &ph__saver_of(c)->handle;
  return c->hub->cfg.database ? handle->is_stopped : ph__start_tag(c->hub, handle->num);
}

/* A durable state ends only by a tombstone, so the claim of the new start continues the value. If
 * that start is lost, unattended.c brings the stopped child back. */
int ph__once_pass_on(ph_hub *h, ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  ph_row *r = c->row;
  if (!ph__intent_find(r, s->handle.num)) return 0;
  if (ph__end_start(h, r, s->handle.num, s->cause)) return PH_ENOMEM;
  ph_intent in = {.num = {.node = PH_SELF, .counter = h->requests.next_start++},
                  .clock = ph__clock(h),
                  .writer = PH_SELF,
                  .confirmed = true,
                  .spec = s->handle.successor.spec,
                  .meta = s->handle.successor.meta};
  ph__able_look(h, in.spec->entry);
  if (ph__intent_add(h, r, &in) > 0) ph__tell_row(h, r);
  return 0;
}

void ph__once_report_removal(ph_handle *handle) {
  const ph_keyed *records = handle->backend->records(handle);
  const ph_row *r = handle->row;
  ph_index_iter it = {0};
  size_t casts = 0, entries = 0, receipts = 0;
  for (ph_named x; next_named(records, PH_SECTION_MESSAGES, &it, &x);) {
    char kind = *(const char *)x.name.p;
    casts += kind == 'o';
    entries += kind == 'j';
    receipts += kind == 'r';
  }
  if (casts + entries + receipts == 0) return;
  ph_logf(handle->hub->env, PH_LOG_ERROR,
          "hub %s: child %.*s is stopped while no node has its module. That drops %zu committed "
          "casts, %zu entries of a journal and %zu receipts",
          handle->hub->id, (int)r->id_len, r->id, casts, entries, receipts);
}

uint64_t ph_child_opening(ph_child *c) {
  ph_saver *s = ph__saver_of(c);
  if (!ph_child_has_register(c) || s->handle.removes || s->replaced) return 0;
  if (!s->opening) s->opening = ph_random64(c->hub->env);
  return s->opening;
}

void ph_child_expect_rollback(ph_child *c) {
  c->extra->instance.rolls_back = true;
  c->proc->served = true; /* waiting messages must not count this instance as a failed one */
}

/* ---- What a move or a shutdown waits for */

enum { STEP_POLL_MS = 250 }; /* so that a leave which begins meanwhile sets its own limit */

static ph_activity activity_of(const ph_child *c) {
  return c->extra ? (ph_activity)c->extra->instance.activity : PH_ACTIVITY_IDLE;
}

bool ph__once_is_busy(const ph_child *c) {
  return activity_of(c) == PH_ACTIVITY_CALLBACK || activity_of(c) == PH_ACTIVITY_STEP;
}

bool ph__once_is_suspended(const ph_child *c) {
  return activity_of(c) == PH_ACTIVITY_SUSPENDED;
}

static void forget_step(const ph_child *c) {
  ph_bytes_unref(c->hub->env, c->extra->instance.step);
  c->extra->instance.step = NULL;
}

static void wait_at_most(ph_child *c, uint64_t ms) {
  uint64_t left = ph__leave_left(c->hub);
  if (c->hub->self.leaving && left < ms) ms = left;
  if (ms != PH_SHUTDOWN_INFINITY) ph__child_allow_time(c, ms);
}

void ph_child_set_activity(ph_child *c, ph_activity activity) {
  ph_instance_data *instance = &c->extra->instance;
  PH_ASSERT(activity != PH_ACTIVITY_STEP);
  if (instance->activity == PH_ACTIVITY_STEP) {
    forget_step(c);
    /* The rest of the callback gets the usual time. */
    if (instance->is_overdue && (c->reads || c->state == PH_CH_STOPPING))
      wait_at_most(c, c->spec->shutdown);
  }
  instance->activity = activity;
  if (activity == PH_ACTIVITY_CALLBACK) return;
  bool is_suspended = activity == PH_ACTIVITY_SUSPENDED;
  bool signals = instance->signal_waits || is_suspended;
  instance->signal_waits = false;
  if (is_suspended && c->reads)
    ph__child_read(c, false);
  else if (signals && c->state == PH_CH_STOPPING)
    ph__child_signal(c->hub, c);
}

bool ph_child_begin_step(ph_child *c, ph_key name) {
  ph_instance_data *instance = &c->extra->instance;
  bool is_ending = c->state == PH_CH_STOPPING || c->hub->self.leaving;
  if (is_ending && (instance->is_overdue || c->stuck)) {
    ph_child_set_activity(c, PH_ACTIVITY_SUSPENDED);
    return false;
  }
  forget_step(c);
  instance->step = ph_bytes_new(c->hub->env, name.p, name.n);
  instance->activity = PH_ACTIVITY_STEP;
  instance->is_overdue = false;
  return true;
}

/* A restart on request does not wait, and neither does an instance that cannot commit any more. */
static bool can_commit(const ph_hub *h, const ph_child *c) {
  return !ph__is_over(c) && ph_child_has_register(c) && !ph__partitioned(&h->self);
}

/* Without a journal, the next instance would know nothing of the callback's message. So the limits
 * are those of any durable server (last_callback.c). */
bool ph__once_waits_for_journal(ph_hub *h, ph_child *c) {
  if (activity_of(c) != PH_ACTIVITY_CALLBACK || !ph__moves_on(c)) return false;
  if (!can_commit(h, c) || has_journal(c)) return false;
  bool has_spare_time = ph__leave_left(h) > h->cfg.shutdown_timeout / 2;
  bool may_delay_leave = has_spare_time && !c->spec->has_shutdown;
  if (ph__are_moves_forced(h) && !may_delay_leave) return false;
  c->extra->instance.signal_waits = true; /* so that `terminate` gets the usual time */
  wait_at_most(c, STEP_POLL_MS);
  return true;
}

bool ph__once_waits_for_step(ph_hub *h, ph_child *c) {
  if (activity_of(c) != PH_ACTIVITY_STEP || !can_commit(h, c)) return false;
  if (h->self.leaving ? ph__leave_left(h) == 0 : !ph__moves_on(c)) return false;
  c->extra->instance.is_overdue = true;
  wait_at_most(c, STEP_POLL_MS);
  return true;
}

bool ph__once_delays_signal(ph_child *c) {
  if (!ph__once_is_busy(c) || c->proc->trap_exit) return false;
  if (c->stuck) return false; /* the last node has waited for it already */
  return c->extra->instance.signal_waits = true;
}

static void log_cut_step(const ph_child *c) {
  const ph_hub *h = c->hub;
  const ph_bytes *step = c->extra->instance.step;
  bool is_named = step && step->len > 0, is_late = h->self.leaving && ph__leave_left(h) == 0;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: child %.*s is stopped during %s%.*s, which will run again%s", h->id,
          (int)c->row->id_len, c->row->id, is_named ? "the step " : "a step",
          is_named ? (int)step->len : 0, is_named ? (const char *)step->data : "",
          is_late ? ": dsup_shutdown_timeout is over" : "");
}

/* ---- From instance to instance */

void ph__once_runs(ph_hub *h, ph_child *c) {
  ph_msg *m = ph_msg_bytes(h->sys, PH_C_SAVE, NULL, 0);
  if (m) {
    ph_unrecv(c->proc, m);
    ph_ready(c->proc);
  } else {
    (void)ph_signal(h->sys, h->pid, c->proc->pid, ph_reason_get(h->sys, PH_REASON_KILL), true);
  }
}

/* A rollback fails no message but its own. */
void ph__once_exited(const ph_child *c) {
  if (c->extra && c->extra->instance.rolls_back)
    ph__return_unread_calls(c->proc);
  else if (activity_of(c) == PH_ACTIVITY_STEP && c->state == PH_CH_STOPPING)
    log_cut_step(c);
}

bool ph__once_must_ask(const ph_child *c) {
  const ph_saver *s = ph__saver_of(c);
  if (!ph_child_is_exactly_once(c) || ph__is_ending(c) || ph__is_ruined(c->row->reg)) return false;
  if (c->proc || !s || !ph_child_has_register(c)) return true;
  if (!s->handle.has_state) return false;
  bool cannot_start = c->state == PH_CH_BACKOFF && !s->waits;
  return !cannot_start || ph__section_count(records_of(c), PH_SECTION_MESSAGES) > 0;
}

/* The message is a STOP whose value is the cause. */
void ph__once_ask_to_stop(ph_hub *h, ph_child *c, uint64_t cause) {
  if (c->state == PH_CH_ASLEEP) ph__child_wanted(c);
  if (c->state != PH_CH_RUNNING || c->extra->instance.is_asked) return;
  ph_buf b;
  ph_buf_init(&b, h->env);
  ph_w_int(&b, (int64_t)cause);
  ph_msg *m = b.oom ? NULL : ph_msg_bytes(h->sys, PH_C_STOP, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  c->extra->instance.is_asked = m != NULL;
  m ? ph_deliver(c->proc, m) : ph__oom(h);
}
