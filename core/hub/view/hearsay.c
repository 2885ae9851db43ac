/* What a member runs, told by others while its Lua stands still.
 *
 * Its promise (seal.c) says that it does nothing more, but not what it did before. A hub that has
 * not met it does not know that, and neither does one that has lost some of its messages. Such a
 * hub asks the others. Those that have the same promise and have lost nothing answer with all that
 * the member would say itself. The asker then has the member in its view, sealed as in theirs.
 *
 * If nobody knows, a hub with leases waits for the member. Others go on, as they do after a cut. */
#include "hub/internal.h"

enum { TRIES = 4 };

typedef struct hearsay {
  uint64_t seals, started, since, partitions, drains, leases_left;
  bool leaving;
  const uint8_t *strategies; /* none: it runs no children */
  size_t len;
} hearsay;

/* Begins a message about this member, and the promise that counts. */
static void head(ph_hub *h, ph_buf *b, uint64_t type, uint32_t fields, const ph_member *m,
                 uint64_t seals) {
  ph__head(h, b, type, 3 + fields);
  ph_w_str(b, m->node->name, m->node->name_len);
  ph_w_uint(b, m->node->incarnation);
  ph_w_uint(b, seals);
}

/* *about is NULL if that node is not in view. */
static int read_head(ph_hub *h, ph_reader *r, ph_member **about, uint64_t *seals) {
  const char *name;
  size_t len;
  uint64_t incarnation;
  if (ph_r_str(r, &name, &len, PH_MAX_NAME) || ph_r_uint(r, &incarnation) || ph_r_uint(r, seals))
    return PH_EMALFORMED;
  ph_member *m = ph__member_named(h, name, len);
  *about = m && m != &h->self && m->node->incarnation == incarnation ? m : NULL;
  return 0;
}

static bool is_unheard(const ph_member *m) {
  return m->phase == PH_INCLUDED ? m->gap : m->phase == PH_UNKNOWN || m->phase == PH_MEETING;
}

void ph__hearsay_ask(ph_hub *h, ph_member *m) {
  if (!m->promised || !is_unheard(m)) return;
  if (m->phase == PH_INCLUDED && m->inquiries++ >= TRIES && !ph__uses_leases(h)) {
    m->gap = false;
    ph__include_check(h);
    return;
  }
  PH_EACH(const ph_member, to, &h->members.all, all) {
    bool knows_no_more = h->view.agreed && to->phase == PH_INCLUDED;
    if (!ph__runs_hub(to) || knows_no_more || to->promised) continue;
    ph_buf b;
    head(h, &b, PH_H_INQUIRY, 0, m, m->promised);
    if (ph__send(h, to, &b)) ph__oom(h);
  }
}

/* ---- Answering */

/* a message FACTS with all that the member holds */
static int pack_facts(ph_hub *h, const ph_member *m, ph_buf *out) {
  ph_batch *b = NULL;
  if (!ph__batch(h, &b, PH_H_FACTS)) return PH_ENOMEM;
  PH_EACH(const ph_fact, f, &m->facts, in_owner)
    if (f->state != PH_FACT_PASSED && ph__runs_hub(m)) ph__w_fact(b, f);
  int err = ph__batch_pack(h, b, out);
  if (err) ph_buf_deinit(out);
  ph__batch_free(h, b);
  return err;
}

/* An answer that cannot be sent is asked for again. */
static void tell(ph_hub *h, const ph_member *to, const ph_member *m, uint64_t seals) {
  const ph_bytes *given = ph__runs_hub(m) ? m->strategies : NULL;
  uint64_t now = ph_now(h->env);
  uint32_t fields;
  ph_buf facts, b;
  ph_reader r;
  if (pack_facts(h, m, &facts)) return;
  ph_reader_init(&r, ph_buf_at(&facts), ph_buf_size(&facts));
  if (!ph_r_array(&r, &fields) && !ph_r_skip(&r) && !ph_r_skip(&r)) { /* its type, the hub's id */
    head(h, &b, PH_H_HEARSAY, 7 + fields - 2, m, seals);
    ph_w_uint(&b, m->started);
    ph_w_uint(&b, m->since);
    ph_w_bool(&b, m->leaving);
    ph_w_uint(&b, m->partitions);
    ph_w_uint(&b, m->drains);
    ph_w_uint(&b, m->leases_over > now ? (m->leases_over - now) / PH_MS(1) + 1 : 0);
    ph_w_bin(&b, given ? (const void *)given->data : "", given ? given->len : 0);
    ph_w_raw(&b, r.p, ph_reader_left(&r));
    (void)ph__send(h, to, &b);
  }
  ph_buf_deinit(&facts);
}

int ph__on_inquiry(ph_hub *h, ph_member *from, ph_reader *r) {
  ph_member *m;
  uint64_t seals;
  if (read_head(h, r, &m, &seals)) return PH_EMALFORMED;
  if (!m) return 0;
  /* It lacks the rows that the asker brings, and says READY again once it is back. */
  if (m->seals < seals || m->promised == seals) m->ready = false;
  if (m->gap || h->turns.lossy || from->node->xoff) return 0;
  /* The asker would rely on leases that the stalled member does not know it has to honour. */
  if (ph__runs_hub(m) && m->waives_leases && ph__runs_hub(from) && !from->waives_leases) return 0;
  bool runs_none = m->phase == PH_ABSENT || m->phase == PH_OBSERVES;
  if (runs_none || (ph__left_out(m) && m->seals == seals))
    tell(h, from, m, seals);
  else if (m->phase == PH_INCLUDED)
    ph__seals_wanted(h);
  return 0;
}

/* ---- Hearing */

static int take_facts(ph_hub *h, ph_member *m, ph_reader *r) {
  m->gen++;
  int err = ph__rows_each(h, m, ph__on_fact, r);
  if (err) return err;
  PH_EACH_SAFE(ph_fact, f, &m->facts, in_owner)
    if (f->gen != m->gen && f->state != PH_FACT_PASSED) ph__fact_drop(h, f);
  return 0;
}

static int take(ph_hub *h, ph_member *m, const hearsay *x, ph_reader *facts) {
  int err = ph__keep_strategies(h, m, x->strategies, x->len);
  if (err) return err;
  m->started = x->started;
  if (!ph__hears(m)) ph__meeting_begins(h, m);
  err = take_facts(h, m, facts);
  if (!err && m->phase == PH_MEETING) err = ph__let_in(h, m);
  if (err) return err;
  if (x->leaving && !m->leaving) ph__event_goes(h, m);
  m->since = x->since;
  m->leaving = x->leaving;
  m->partitions = x->partitions;
  m->drains = x->drains;
  m->leases_over = x->leases_left ? ph_due(h->env, x->leases_left) : 0;
  m->gap = false;
  ph_note(h->env, "others tell what a member runs", m->node->name, m->node->name_len);
  ph__seal(h, m, x->seals);
  return 0;
}

/* The node runs no children: the same as a NOHUB from it without fields. */
static int take_absence(ph_hub *h, ph_member *m) {
  ph_reader empty;
  ph_reader_init(&empty, "", 0);
  return ph__on_nohub(h, m, &empty);
}

int ph__on_hearsay(ph_hub *h, ph_member *, ph_reader *r) {
  ph_member *m;
  hearsay x;
  if (read_head(h, r, &m, &x.seals) || ph_r_uint(r, &x.started) || ph_r_uint(r, &x.since) ||
      ph_r_bool(r, &x.leaving) || ph_r_uint(r, &x.partitions) || ph_r_uint(r, &x.drains) ||
      ph_r_uint(r, &x.leases_left) || ph_r_bin(r, &x.strategies, &x.len, PH_STRATEGIES_MAX) ||
      (x.len && ph_value_check(x.strategies, x.len)) || x.since >= PH_MS_MOST)
    return PH_EMALFORMED;
  if (!m || !m->promised || m->promised != x.seals || !is_unheard(m)) return 0;
  if (!x.len) return m->phase == PH_UNKNOWN ? take_absence(h, m) : 0;
  if (ph__hears(m) && m->started != x.started) return 0; /* of another hub on that node */
  return take(h, m, &x, r);
}
