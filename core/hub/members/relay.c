#include "hub/members/relay.h"

#include <stdlib.h>
#include <string.h>

#include "hub/internal.h"

enum { WANT_MS = 50, ASK_MS = 200, AGAIN_BYTES = 16 * 1024 };
enum { HELD_MAX = 64 * 1024 * 1024 /* of a member; bytes */ };

typedef struct relayed { /* changes of this hub's */
  ph_list list;          /* hub->relays.sent */
  uint64_t number;
  size_t len;
  uint8_t changes[];
} relayed;

/* ---- Telling others */

static bool between(const ph_relayed *x, const char *name) {
  size_t n = strlen(name);
  int first = memcmp(name, x->first, n < x->first_len ? n : x->first_len);
  int last = memcmp(name, x->last, n < x->last_len ? n : x->last_len);
  return (first > 0 || (first == 0 && n >= x->first_len)) &&
         (last < 0 || (last == 0 && n <= x->last_len));
}

static bool is_writer(const ph_relayed *x, const ph_member *m) {
  return ph_same(m->node->name, m->node->name_len, x->name, x->name_len);
}

/* Those for whom this node is responsible, by name. */
static size_t share(ph_hub *h, const ph_relayed *x, ph_member **out) {
  size_t n = 0;
  PH_EACH(ph_member, m, &h->members.all, all)
    if (ph__runs_hub(m) && m->node->peer && !is_writer(x, m) && between(x, m->node->name))
      out[n++] = m;
  qsort(out, n, sizeof *out, ph__by_name);
  return n;
}

/* the fields of the message */
static void write(ph_buf *b, const ph_relayed *x, const ph_member *first, const ph_member *last) {
  ph_w_str(b, x->name, x->name_len);
  ph_w_uint(b, x->number);
  ph_w_uint(b, x->recipients);
  ph_w_cstr(b, first ? first->node->name : "");
  ph_w_cstr(b, last ? last->node->name : "");
  ph_w_bin(b, x->changes, x->len);
}

/* It is to tell those from `first` to `last`, too; NULL: nobody. */
static int give(ph_hub *h, const ph_relayed *x, ph_member *to, const ph_member *first,
                const ph_member *last) {
  ph_buf b;
  ph__head(h, &b, PH_H_RELAYED, 6);
  write(&b, x, first, last);
  return ph__send(h, to, &b);
}

/* The first or the last of them gets it, and tells the others. So each is responsible for fewer
 * than the one before, and the way ends. */
static int give_part(ph_hub *h, const ph_relayed *x, ph_member **part, size_t n) {
  bool first = ph_random64(h->env) & 1;
  ph_member *to = part[first ? 0 : n - 1];
  return n > 1 ? give(h, x, to, part[first], part[n - 2 + first]) : give(h, x, to, NULL, NULL);
}

/* This hub's answers wait for the word of a second holder, so that one is told at once. */
static size_t give_holder(ph_hub *h, const ph_relayed *x, ph_member **to, size_t n) {
  size_t i = 0;
  while (i < n && to[i] != h->acks.holder) i++;
  if (i == n || give(h, x, to[i], NULL, NULL)) return n;
  memmove(to + i, to + i + 1, (n - i - 1) * sizeof *to);
  return n - 1;
}

static int pass_on(ph_hub *h, const ph_relayed *x) {
  ph_member **to = ph_alloc(h->env, (h->members.hellos + 1) * sizeof *to);
  if (!to) return PH_ENOMEM;
  size_t all = share(h, x, to), n = all, parts = x->recipients < n ? (size_t)x->recipients : n;
  int err = 0;
  if (parts > 1 && is_writer(x, &h->self)) n = give_holder(h, x, to, n);
  parts -= all - n;
  for (size_t i = 0; !err && i < parts; i++) {
    size_t from = n * i / parts, end = n * (i + 1) / parts;
    err = give_part(h, x, to + from, end - from);
  }
  ph_free(h->env, to);
  return err;
}

/* until all have acknowledged them; frees the buffer. NULL: no memory */
static relayed *keep(ph_hub *h, ph_buf *changes) {
  size_t len = ph_buf_size(changes);
  relayed *r = ph_alloc(h->env, sizeof *r + len);
  if (r) {
    *r = (relayed){.number = h->relays.next++, .len = len};
    memcpy(r->changes, ph_buf_at(changes), len);
    ph_list_push(&h->relays.sent, &r->list);
  }
  ph_buf_deinit(changes);
  return r;
}

/* as this hub tells them */
static ph_relayed own(const ph_hub *h, uint64_t number, const void *changes, size_t len) {
  return (ph_relayed){.name = h->self.node->name,
                      .name_len = h->self.node->name_len,
                      .number = number,
                      .first = "",
                      .last = "",
                      .changes = changes,
                      .len = len};
}

static void to_all(ph_relayed *x) {
  x->first = "";
  x->first_len = 0;
  x->last = "\xff";
  x->last_len = 1;
}

/* This hub itself tells observers, which pass nothing on. With `by_strategy`, a host's strategy
 * tells the members that it knows, but not those that only join or already leave: without a word
 * from here these would have to ask for each change. */
static int give_others(ph_hub *h, const relayed *r, bool by_strategy) {
  int err = 0;
  const ph_relayed x = own(h, r->number, r->changes, r->len);
  PH_EACH(ph_member, m, &h->members.all, all) {
    bool known = m->phase == PH_INCLUDED && m->standing == PH_AWAKE && !m->leaving;
    bool passes_on = ph__runs_hub(m) && (known || !by_strategy);
    if (!err && ph__hears(m) && !passes_on && m->node->peer) err = give(h, &x, m, NULL, NULL);
  }
  return err;
}

int ph__relay(ph_hub *h, ph_buf *changes, size_t recipients) {
  if (changes->oom || recipients >= h->members.hellos) return ph__send(h, NULL, changes);
  const relayed *r = keep(h, changes);
  if (!r) return PH_ENOMEM;
  ph_relayed x = own(h, r->number, r->changes, r->len);
  x.recipients = recipients;
  to_all(&x);
  int err = pass_on(h, &x);
  if (!err) err = give_others(h, r, false);
  return err ? err : ph__send_number(h, NULL, PH_H_TOLD, r->number);
}

int ph__relay_by(ph_hub *h, ph_buf *changes, void (*tell)(void *arg, const ph_buf *b, bool adds),
                 void *arg) {
  if (changes->oom) return ph__send(h, NULL, changes);
  const relayed *r = keep(h, changes);
  int err = r ? give_others(h, r, true) : PH_ENOMEM;
  if (err) return err;
  uint64_t number = r->number;
  ph_buf b;
  ph_buf_init(&b, h->env);
  ph__relay_write(h, number, r->changes, r->len, &b);
  bool before = h->placement.asking, adds = h->members.changes_add;
  h->members.changes_add = false;
  h->placement.asking = true;
  if (!b.oom) tell(arg, &b, adds);
  h->placement.asking = before;
  ph_buf_deinit(&b);
  return ph__send_number(h, NULL, PH_H_TOLD, number);
}

int ph_hub_sync_spread(ph_hub *h, const void *p, size_t n, size_t recipients) {
  ph_relayed x;
  ph_reader r;
  ph_reader_init(&r, p, n);
  if (ph__relayed_read(h, &r, &x)) return PH_EMALFORMED;
  x.recipients = recipients;
  to_all(&x);
  return pass_on(h, &x);
}

void ph__relay_write(const ph_hub *h, uint64_t number, const void *changes, size_t n, ph_buf *out) {
  ph_relayed x = own(h, number, changes, n);
  write(out, &x, NULL, NULL);
}

/* ---- Hearing from others */

int ph__relayed_read(ph_hub *h, ph_reader *r, ph_relayed *out) {
  uint32_t fields;
  uint64_t type;
  if (ph_r_str(r, &out->name, &out->name_len, PH_MAX_ID) || ph_r_uint(r, &out->number) ||
      ph_r_uint(r, &out->recipients) || ph_r_str(r, &out->first, &out->first_len, PH_MAX_ID) ||
      ph_r_str(r, &out->last, &out->last_len, PH_MAX_ID) ||
      ph_r_bin(r, &out->changes, &out->len, SIZE_MAX) || out->number == UINT64_MAX)
    return PH_EMALFORMED;
  ph_reader_init(&out->rows, out->changes, out->len);
  if (ph_r_array(&out->rows, &fields) || ph_r_uint(&out->rows, &type) || type != PH_H_CHANGES ||
      ph_r_skip(&out->rows))
    return PH_EMALFORMED;
  ph_member *by = ph__member_named(h, out->name, out->name_len);
  out->by = by && by != &h->self && ph__runs_hub(by) ? by : NULL;
  return 0;
}

bool ph__relayed_is_new(const ph_relayed *x) {
  return x->by && (!x->number || !ph_ranges_has(&x->by->told.here, x->number));
}

int ph__relayed_taken(ph_hub *h, const ph_relayed *x) {
  ph_range one = {x->number, x->number};
  if (x->by && x->number && ph_ranges_add(&x->by->told.here, one, NULL, NULL) < 0) return PH_ENOMEM;
  return pass_on(h, x);
}

int ph__on_told(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t number;
  if (ph_r_uint(r, &number) || !number) return PH_EMALFORMED;
  if (ph_ranges_has(&m->told.here, number)) return 0;
  m->told.waits_for = number;
  m->told.ask_at = ph_due(h->env, WANT_MS);
  ph_list_push(&h->relays.waiting, &m->told.waiting);
  ph__kick(h);
  return 0;
}

/* What follows may not have reached it either, and goes, too. Without what it asks for, it can go
 * on only when the link is made anew. */
int ph__on_want(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t number;
  if (ph_r_uint(r, &number)) return PH_EMALFORMED;
  size_t bytes = 0;
  PH_EACH(const relayed, x, &h->relays.sent, list) {
    if (bytes >= AGAIN_BYTES || (!bytes && x->number != number)) continue;
    ph_relayed again = own(h, x->number, x->changes, x->len);
    if (give(h, &again, m, NULL, NULL)) ph__oom(h);
    bytes += x->len;
  }
  if (!bytes) ph__link_reset(h, m);
  return 0;
}

/* ---- What waits */

int ph__relay_hold(ph_member *m, uint64_t type, const ph_reader *r) {
  size_t len = ph_reader_left(r);
  if (m->told.held_bytes > HELD_MAX) return PH_EBUSY;
  ph_held_frame *f = ph_alloc(m->hub->env, sizeof *f + len);
  if (!f) return PH_ENOMEM;
  m->told.held_bytes += sizeof *f + len;
  *f = (ph_held_frame){.type = type, .len = len};
  if (len) memcpy(f->data, r->p, len);
  ph_list_push(&m->told.held, &f->list);
  return 0;
}

ph_held_frame *ph__relay_next(ph_member *m) {
  ph_told *t = &m->told;
  if (t->waits_for && !ph_ranges_has(&t->here, t->waits_for)) return NULL;
  t->waits_for = 0;
  ph_list_remove(&t->waiting);
  ph_list *l = ph_list_pop(&t->held);
  if (!l) return NULL;
  ph_held_frame *f = PH_CONTAINER(l, ph_held_frame, list);
  t->held_bytes -= sizeof *f + f->len;
  return f;
}

void ph__relay_end(ph_member *m) {
  if (!ph_list_empty(&m->told.held)) m->gap = true;
  for (ph_held_frame *f; (f = PH_POP(ph_held_frame, &m->told.held, list));) ph_free(m->hub->env, f);
  m->told.waits_for = m->told.held_bytes = 0;
  ph_list_remove(&m->told.waiting);
}

static uint64_t ask_for_changes(ph_hub *h, uint64_t now) {
  uint64_t next = PH_NEVER;
  if (PH_BROKEN(WANTED)) return next;
  PH_EACH(ph_member, m, &h->relays.waiting, told.waiting) {
    if (m->told.ask_at <= now) {
      ph_note(h->env, "changes that came through others are asked for", m->node->name,
              m->node->name_len);
      m->told.ask_at = ph_due(h->env, ASK_MS);
      if (ph__send_number(h, m, PH_H_WANT, m->told.waits_for)) ph__oom(h);
    }
    if (m->told.ask_at < next) next = m->told.ask_at;
  }
  return next;
}

static void all_have(ph_hub *h, ph_fence *) {
  for (relayed *r; (r = PH_FIRST(relayed, &h->relays.sent, list));) {
    if (r->number > h->relays.asked) return;
    ph_list_remove(&r->list);
    ph_free(h->env, r);
  }
}

/* All members acknowledge them. So they are not asked for each change, unless this hub leaves. */
uint64_t ph__relays_run(ph_hub *h) {
  uint64_t now = ph_now(h->env), next = ask_for_changes(h, now);
  if (ph_list_empty(&h->relays.sent) || ph__fence_waits(&h->relays.fence)) return next;
  if (now < h->relays.again_at && !h->self.leaving)
    return h->relays.again_at < next ? h->relays.again_at : next;
  h->relays.asked = h->relays.next - 1;
  h->relays.again_at = ph_due(h->env, ASK_MS);
  ph__fence(h, &h->relays.fence, PH_ALL, all_have);
  return next;
}

void ph__relays_free(ph_hub *h) {
  for (relayed *r; (r = PH_POP(relayed, &h->relays.sent, list));) ph_free(h->env, r);
}
