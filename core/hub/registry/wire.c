/* Messages with rows: their tables of nodes and specs, and the rows one by one. */
#include <string.h>

#include "hub/internal.h"

enum { RECENT = PH_BATCH_SPECS, SMALL_BODY = 2048 };

static void w_head(const ph_hub *h, ph_buf *b, uint64_t type, uint32_t fields) {
  ph_w_array(b, fields + 2);
  ph_w_uint(b, type);
  ph_w_str(b, h->id, h->id_len);
}

void ph__head(ph_hub *h, ph_buf *b, uint64_t type, uint32_t fields) {
  ph_buf_init(b, h->env);
  w_head(h, b, type, fields);
}

/* ---- Building */

static void forget_specs(ph_hub *h, ph_batch *b) {
  for (size_t i = 0; i < RECENT; i++) ph_spec_unref(&h->specs, b->recent[i]);
  memset(b->recent, 0, sizeof b->recent);
}

void ph__batch_reset(ph_hub *h, ph_batch *b) {
  /* A small message after a burst releases the burst's memory. */
  bool is_oversized = b->body.cap > SMALL_BODY && ph_buf_size(&b->body) < b->body.cap / 16;
  is_oversized ? ph_buf_deinit(&b->body) : ph_buf_reset(&b->body);
  ph_buf_reset(&b->more);
  ph_buf_reset(&b->node_ids);
  ph_buf_reset(&b->specs);
  ph_buf_reset(&b->durable);
  b->durable_count = b->node_count = b->spec_count = b->rows = b->more_rows = 0;
  forget_specs(h, b);
}

ph_batch *ph__batch(ph_hub *h, ph_batch **slot, uint64_t type) {
  ph_batch *b = *slot;
  if (b) {
    ph__kick(h);
    return b;
  }
  b = ph_zalloc(h->env, sizeof *b);
  if (!b) {
    ph__oom(h);
    return NULL;
  }
  b->type = type;
  ph_buf_init(&b->body, h->env);
  ph_buf_init(&b->more, h->env);
  ph_buf_init(&b->node_ids, h->env);
  ph_buf_init(&b->specs, h->env);
  ph_buf_init(&b->durable, h->env);
  *slot = b;
  ph__kick(h);
  return b;
}

void ph__batch_free(ph_hub *h, ph_batch *b) {
  if (!b) return;
  forget_specs(h, b);
  ph_buf_deinit(&b->body);
  ph_buf_deinit(&b->more);
  ph_buf_deinit(&b->node_ids);
  ph_buf_deinit(&b->specs);
  ph_buf_deinit(&b->durable);
  ph_free(h->env, b);
}

uint32_t ph__batch_node(ph_batch *b, uint32_t node) {
  const uint32_t *ids = (const uint32_t *)(const void *)ph_buf_at(&b->node_ids);
  for (uint32_t i = b->node_count; i > 0; i--)
    if (ids[i - 1] == node) return i - 1;
  if (ph_buf_append(&b->node_ids, &node, sizeof node)) return 0; /* oom is seen when it is sent */
  return b->node_count++;
}

/* Only the specs last used are looked for: a bulk start repeats a few, and a distinct spec a child
 * would make any search quadratic. They are held: the memory of one that had gone could be another
 * spec's by now. */
uint32_t ph__batch_spec(ph_hub *h, ph_batch *b, ph_spec *spec) {
  for (size_t i = 0; i < RECENT; i++)
    if (b->recent[i] == spec) return b->recent_at[i];
  uint32_t at = b->spec_count++;
  ph_w_spec(&b->specs, spec);
  if (spec->durable) ph_w_uint(&b->durable, at);
  b->durable_count += spec->durable;
  ph_spec_unref(&h->specs, b->recent[at % RECENT]);
  b->recent[at % RECENT] = ph_spec_ref(spec);
  b->recent_at[at % RECENT] = at;
  return at;
}

void ph__w_batch(ph_hub *h, const ph_batch *b, ph_buf *out) {
  const uint32_t *ids = (const uint32_t *)(const void *)ph_buf_at(&b->node_ids);
  bool durable = b->durable_count > 0, more = durable || ph_buf_size(&b->more) > 0;
  enum { USUAL_REST = 128 };                                 /* node names and headers */
  (void)ph_buf_reserve(out, ph__batch_size(b) + USUAL_REST); /* a failure sets out->oom */
  w_head(h, out, b->type, 4 + more + durable);
  ph_w_array(out, b->node_count * 2);
  for (uint32_t i = 0; i < b->node_count; i++) {
    const ph_nodeent *n = h->sys->nodes[ids[i]];
    ph_w_str(out, n->name, n->name_len);
    ph_w_uint(out, n->incarnation);
  }
  ph_w_array(out, b->spec_count);
  ph_w_raw(out, ph_buf_at(&b->specs), ph_buf_size(&b->specs));
  ph_w_uint(out, 0); /* unused; readers skip it */
  ph_w_bin(out, ph_buf_at(&b->body), ph_buf_size(&b->body));
  if (more) ph_w_bin(out, ph_buf_at(&b->more), ph_buf_size(&b->more));
  if (durable) ph_w_array(out, b->durable_count);
  ph_w_raw(out, ph_buf_at(&b->durable), ph_buf_size(&b->durable));
  out->oom |= b->durable.oom || b->body.oom || b->more.oom || b->node_ids.oom || b->specs.oom;
}

int ph__batch_pack(ph_hub *h, ph_batch *b, ph_buf *out) {
  ph_buf_init(out, h->env);
  ph__w_batch(h, b, out);
  return out->oom ? PH_ENOMEM : 0;
}

size_t ph__batch_size(const ph_batch *b) {
  return ph_buf_size(&b->body) + ph_buf_size(&b->more) + ph_buf_size(&b->specs);
}

ph_buf *ph__batch_more(ph_batch *b, uint32_t fields) {
  for (; b->more_rows + 1 < b->rows; b->more_rows++) ph_w_array(&b->more, 0);
  ph_w_array(&b->more, fields);
  b->more_rows++;
  return &b->more;
}

/* ---- Reading */

static int read_nodes(ph_hub *h, ph_reader *r, ph_rows *t) {
  uint32_t n;
  if (ph_r_array(r, &n) || n % 2) return PH_EMALFORMED;
  if (n == 0) return 0;
  t->nodes = ph_alloc(h->env, n / 2 * sizeof *t->nodes);
  if (!t->nodes) return PH_ENOMEM;
  for (uint32_t i = 0; i < n / 2; i++) {
    const char *name;
    size_t len;
    uint64_t incarnation;
    if (ph_r_str(r, &name, &len, PH_MAX_NAME) || len == 0 || ph_r_uint(r, &incarnation))
      return PH_EMALFORMED;
    const ph_nodeent *ent = ph_sys_requester(h->sys, name, len, incarnation);
    if (!ent) return PH_ENOMEM;
    t->nodes[t->node_count++] = ent->index;
  }
  return 0;
}

static int read_specs(ph_hub *h, ph_reader *r, ph_rows *t) {
  uint32_t n;
  if (ph_r_array(r, &n)) return PH_EMALFORMED;
  if (n == 0) return 0;
  t->specs = ph_alloc(h->env, n * sizeof(ph_spec *));
  if (!t->specs) return PH_ENOMEM;
  for (uint32_t i = 0; i < n; i++) {
    const uint8_t *p;
    size_t len;
    if (ph_r_bin(r, &p, &len, UINT32_MAX)) return PH_EMALFORMED;
    int err = ph__spec_receive(h, (ph_key){p, len}, &t->specs[i]);
    if (err) return err == PH_ENOMEM ? err : PH_EMALFORMED;
    t->spec_count++;
  }
  return 0;
}

static int read_durable(ph_hub *h, ph_reader *r, const ph_rows *t) {
  uint32_t n, at;
  if (ph_r_array(r, &n)) return PH_EMALFORMED;
  while (n-- > 0) {
    if (ph_r_u32(r, &at) || at >= t->spec_count) return PH_EMALFORMED;
    ph_spec *plain = t->specs[at];
    if (plain->durable) return PH_EMALFORMED;
    int err = ph_spec_durable(&h->specs, plain, &t->specs[at]);
    if (err) return err;
    ph_spec_unref(&h->specs, plain);
  }
  return 0;
}

int ph__rows_read(ph_hub *h, ph_reader *r, ph_rows *out) {
  const uint8_t *rows, *more = NULL;
  size_t n, len = 0;
  memset(out, 0, sizeof *out);
  int err = read_nodes(h, r, out);
  if (!err) err = read_specs(h, r, out);
  if (!err && (ph_r_skip(r) || ph_r_bin(r, &rows, &n, UINT32_MAX))) err = PH_EMALFORMED;
  if (!err && ph_reader_left(r) && ph_r_bin(r, &more, &len, UINT32_MAX)) err = PH_EMALFORMED;
  if (!err && ph_reader_left(r)) err = read_durable(h, r, out);
  if (err) {
    ph__rows_free(h, out);
    return err;
  }
  ph_reader_init(&out->r, rows, n);
  ph_reader_init(&out->more, more, len);
  return 0;
}

int ph__rows_next(ph_rows *in) {
  for (; in->more_fields > 0; in->more_fields--) /* those that nobody here knows */
    if (ph_r_skip(&in->more)) return PH_EMALFORMED;
  if (!ph_reader_left(&in->r)) return 0;
  if (ph_reader_left(&in->more) && ph_r_array(&in->more, &in->more_fields)) return PH_EMALFORMED;
  return 1;
}

void ph__rows_free(ph_hub *h, ph_rows *in) {
  for (uint32_t i = 0; i < in->spec_count; i++) ph_spec_unref(&h->specs, in->specs[i]);
  ph_free(h->env, in->specs);
  ph_free(h->env, in->nodes);
  in->specs = NULL;
  in->nodes = NULL;
  in->spec_count = in->node_count = 0;
}
