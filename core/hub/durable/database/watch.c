/* What a hub looks for in the database each second: the sessions of hubs that have ended, and marks
 * that stops have put on its rows.
 *
 * Closing a session is always safe, but it restarts the children of a hub that is still alive. So a
 * session is closed only if its hub is known to have ended, if its node reports that it has lost
 * the database, or if it is out of view and has sent no batch for a while.
 *
 * PH_H_SESSION: LOST or RELEASED, and the id of the lost node's session. */
#include "hub/internal.h"

enum { SURVEY_MS = 1000, SILENCE_MS = 3000 };
enum { LOST = 1, RELEASED };

typedef struct other {
  ph_list all;
  ph_query close;
  int64_t id, batch;
  uint64_t started;
  uint64_t seen_at; /* when `batch` was first seen, ns */
  bool is_listed;   /* by the survey under way */
  bool is_closing;
  bool has_more_rows; /* to free, after the last page */
  bool is_stuck;      /* it is closed, and its last rows are locked or fail */
  bool has_advanced;  /* while its node was out of view */
  size_t name_len;
  char name[PH_MAX_NAME];
} other;

static bool has_id(const void *item, const void *id) {
  return ((const other *)item)->id == *(const int64_t *)id;
}

static void forget(ph_hub *h, other *o) {
  ph_hub_query_cancel(h, &o->close);
  ph_index_remove(&h->session->watch.others, ph_hash64((uint64_t)o->id), o);
  ph_list_remove(&o->all);
  ph_free(h->env, o);
}

static void has_ended(ph_hub *h, other *o) {
  forget(h, o);
  h->session->has_freed_rows = true;
  ph__queries_end_delays(h, PH_NEVER);
}

/* ---- Closing the sessions of others */

static void closed(ph_hub *h, ph_query *q, int outcome) {
  other *o = PH_CONTAINER(q, other, close);
  o->is_closing = o->has_more_rows = outcome == PH_DB_BUSY;
  o->is_stuck |= outcome == PH_DB_MARKED;
  if (o->is_closing) ph_hub_query(h, q);
  if (outcome == PH_DB_DONE) has_ended(h, o);
}

static void close_other(ph_hub *h, other *o, int64_t batch) {
  if (o->is_closing) return;
  ph_note(h->env, "a session is closed", o->name, o->name_len);
  o->is_closing = true;
  o->close.op = (ph_db_op){.kind = PH_DB_CLOSE, .n = o->id, .m = batch};
  o->close.done = closed;
  ph_hub_query(h, &o->close);
}

/* The hub that runs under the session's node name; NULL: none is in view. Programs that are no
 * nodes all have one name. */
static const ph_member *hub_of(ph_hub *h, const other *o) {
  if (ph_same(o->name, o->name_len, h->self.node->name, h->self.node->name_len))
    return strcmp(h->self.node->name, PH_NO_NAME) != 0 || o->started == h->started ? &h->self
                                                                                   : NULL;
  const ph_member *m = ph__member_named(h, o->name, o->name_len);
  return m && ph__hears(m) ? m : NULL;
}

static bool is_in_view(ph_hub *h, const other *o) {
  const ph_member *m = hub_of(h, o);
  return m && m != &h->self && m->started == o->started;
}

static bool is_replaced(ph_hub *h, const other *o) {
  const ph_member *m = hub_of(h, o);
  return m == &h->self ? o->started <= h->started : m && o->started < m->started;
}

/* Silence counts only while this hub has had the database all along. */
static void judge(ph_hub *h, other *o) {
  const ph_session *s = h->session;
  uint64_t since = o->seen_at > s->healthy_since ? o->seen_at : s->healthy_since;
  bool is_closed = o->batch == PH_DB_CLOSED;
  if (!is_closed && is_in_view(h, o))
    o->has_advanced = false;
  else if (is_closed || is_replaced(h, o))
    close_other(h, o, -1);
  else if (s->watch.surveyed_at >= since + PH_MS(SILENCE_MS))
    close_other(h, o, o->batch);
}

void ph__session_ended(ph_hub *h, const ph_member *m) {
  PH_EACH(other, o, &h->session->watch.all, all)
    if (o->started == m->started && ph_same(o->name, o->name_len, m->node->name, m->node->name_len))
      close_other(h, o, -1);
}

bool ph__watch_suspects(const ph_hub *h) {
  const ph_session *s = h->session;
  PH_EACH(const other, o, &s->watch.all, all)
    if (!o->has_advanced && !o->is_stuck && !is_in_view(h->self.hub, o)) return true;
  return !s->watch.has_surveyed;
}

bool ph__watch_frees_rows(const ph_hub *h) {
  PH_EACH(const other, o, &h->session->watch.all, all)
    if (o->has_more_rows) return true;
  return false;
}

/* ---- Surveys */

static void begin_survey(ph_hub *h, ph_query *, ph_buf *) {
  h->session->watch.surveyed_at = ph_now(h->env);
}

static int take_session(ph_hub *h, ph_query *, const ph_db_row *row) {
  ph_watch *w = &h->session->watch;
  uint64_t hash = ph_hash64((uint64_t)row->x);
  other *o = ph_index_find(&w->others, hash, has_id, &row->x);
  bool is_new = !o;
  if (row->x == h->session->id || row->a.n > PH_MAX_NAME) return 0;
  if (is_new && !(o = ph_index_new(&w->others, hash, sizeof *o))) return PH_ENOMEM;
  if (is_new) ph_list_push(&w->all, &o->all);
  if (is_new || o->batch != row->y) o->seen_at = ph_now(h->env);
  o->has_advanced |= !is_new && o->batch != row->y;
  o->id = row->x;
  o->batch = row->y;
  o->started = (uint64_t)row->z;
  o->is_listed = true;
  memcpy(o->name, row->a.p, o->name_len = row->a.n);
  return 0;
}

static bool has_session_out_of_view(ph_hub *h) {
  PH_EACH(const other, o, &h->session->watch.all, all)
    if (!is_in_view(h, o)) return true;
  return false;
}

static void surveyed(ph_hub *h, ph_query *, int err) {
  ph_watch *w = &h->session->watch;
  w->surveys = false;
  w->has_surveyed |= !err;
  PH_EACH_SAFE(other, o, &w->all, all) {
    bool is_listed = o->is_listed;
    o->is_listed = false;
    if (!err) is_listed ? judge(h, o) : has_ended(h, o);
  }
  /* Such a hub counts by itself, and would take keys that begin at a lower count for old ones. */
  if (!err && !h->session->closes && has_session_out_of_view(h)) ph__durable_load_uptime(h);
}

/* ---- Marks */

/* Requests do not overlap, so an open handle held the row when the marks were read. */
static int take_mark(ph_hub *h, ph_query *, const ph_db_row *row) {
  ph_row *r = ph__row_find(h, row->a.p, row->a.n);
  ph_saver *s = r && r->child ? ph__saver_of(r->child) : NULL;
  if (!s || s->handle.state != PH_HANDLE_OPEN || s->handle.is_stopped) return 0;
  s->handle.is_stopped = true;
  ph__row_dirty(h, r);
  return 0;
}

static void marks_read(ph_hub *h, ph_query *q, int) {
  ph_watch *w = &h->session->watch;
  w->reads_marks = w->rereads_marks;
  w->rereads_marks = false;
  if (w->reads_marks) ph_hub_query(h, q);
}

void ph__marks_look(ph_hub *h) {
  ph_watch *w = &h->session->watch;
  w->rereads_marks |= w->marks.place != 0;
  if (!w->reads_marks) ph_hub_query(h, &w->marks);
  w->reads_marks = true;
}

uint64_t ph__watch_run(ph_hub *h) {
  ph_watch *w = &h->session->watch;
  if (ph_now(h->env) < w->survey_at) return w->survey_at;
  if (!w->surveys) ph_hub_query(h, &w->survey);
  w->surveys = true;
  ph__audit_read_losses(h);
  if (!ph_list_empty(&h->session->claims)) ph__marks_look(h);
  return w->survey_at = ph_due(h->env, SURVEY_MS);
}

/* ---- Nodes that have lost the database */

static void send_session(ph_hub *h, const ph_member *to, uint64_t kind, int64_t session) {
  ph_buf b;
  ph__head(h, &b, PH_H_SESSION, 2);
  ph_w_uint(&b, kind);
  ph_w_uint(&b, (uint64_t)session);
  (void)ph__send(h, to, &b); /* the loss is reported again */
}

void ph__session_report_loss(ph_hub *h) {
  send_session(h, NULL, LOST, h->session->id);
}

typedef struct release {
  ph_query query;
  uint64_t peer;
} release;

static void released(ph_hub *h, ph_query *q, int outcome) {
  release *x = PH_CONTAINER(q, release, query);
  const ph_nodeent *node = outcome > PH_DB_NO ? ph_sys_peer(h->sys, x->peer) : NULL;
  const ph_member *m = node ? ph__member(h, node) : NULL;
  if (m) send_session(h, m, RELEASED, q->op.n);
  if (m) ph__queries_end_delays(h, PH_NEVER);
  ph_free(h->env, x);
}

/* When the database returns after an outage, the other nodes get time to notice that too. */
static void release_lost(ph_hub *h, const ph_member *m, int64_t session) {
  const ph_session *s = h->session;
  bool is_steady = s->healthy_since && ph_now(h->env) >= s->healthy_since + PH_MS(SILENCE_MS);
  if (!is_steady || s->silent_ticks > 1 || session == s->id || !ph__takes_children(h, &h->self))
    return;
  release *x = ph_zalloc(h->env, sizeof *x);
  if (!x) return;
  x->query = (ph_query){.op = {.kind = PH_DB_CLOSE, .n = session, .m = -1}, .done = released};
  x->peer = m->node->peer;
  ph_hub_query(h, &x->query);
}

int ph__on_session(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_session *s = h->session;
  uint64_t kind, session;
  if (ph_r_uint(r, &kind) || ph_r_uint(r, &session) || session > INT64_MAX) return PH_EMALFORMED;
  if (s && kind == LOST) release_lost(h, m, (int64_t)session);
  if (!s || kind != RELEASED || !s->is_lost || s->was_released || (int64_t)session != s->id)
    return 0;
  ph_logf(h->env, PH_LOG_ERROR,
          "hub %s: %s reaches the database and this node does not, so it gives up its children",
          h->id, m->node->name);
  s->was_released = true;
  ph__session_give_up(h);
  ph__kick(h);
  return 0;
}

/* ---- Beginning and end */

void ph__watch_begin(ph_hub *h) {
  ph_watch *w = &h->session->watch;
  ph_index_init(&w->others, h->env);
  ph_list_init(&w->all);
  w->survey = (ph_query){
      .op.kind = PH_DB_SESSIONS, .row = take_session, .done = surveyed, .prepare = begin_survey};
  w->marks = (ph_query){.op.kind = PH_DB_MARKS, .row = take_mark, .done = marks_read};
}

void ph__watch_end(ph_hub *h) {
  ph_watch *w = &h->session->watch;
  ph_hub_query_cancel(h, &w->survey);
  ph_hub_query_cancel(h, &w->marks);
  for (other *o; (o = PH_FIRST(other, &w->all, all));) forget(h, o);
  ph_index_deinit(&w->others);
}

void ph__session_view_agreed(ph_hub *h) {
  h->session->watch.survey_at = 0;
  ph__reservations_drop(h); /* their starts may go to other arbiters */
}
