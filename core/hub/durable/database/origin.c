/* From a child's row to a start in the registry, and from a static child's start to its row. */
#include "hub/internal.h"

void ph__found_end(ph_hub *h, ph_found *f) {
  ph_spec_unref(&h->specs, f->spec);
  ph_bytes_unref(h->env, f->meta);
  *f = (ph_found){0};
}

int ph__found_read(ph_hub *h, ph_key id, const ph_db_row *row, ph_found *out) {
  ph_spec *spec = NULL;
  bool is_packed = ph_value_check(row->a.p, row->a.n) == 0 &&
                   (!row->b.n || ph_value_check(row->b.p, row->b.n) == 0);
  int err = is_packed ? ph__spec_receive(h, row->a, &spec) : PH_ESPEC;
  if (err == PH_ENOMEM) return err;
  if (err) {
    ph__setback_note_read(h, id, "its stored spec cannot be read");
    return PH_EDAMAGED;
  }
  ph__found_end(h, out);
  *out = (ph_found){spec, row->b.n ? ph__meta_get(h, row->b.p, row->b.n) : NULL, row->x, row->y,
                    row->z};
  return row->b.n && !out->meta ? PH_ENOMEM : 0;
}

int64_t ph__list_version(const ph_hub *h) {
  return h->statics.highest ? (int64_t)h->statics.highest->version : 0;
}

/* Has a different list of the same version written the row? */
static bool contradicts_list(ph_hub *h, const ph_row *r, const ph_found *f) {
  return f->version == ph__list_version(h) && !ph__static_agrees(h, r, f->spec, f->meta);
}

/* Only a later list may change or delete a child that a list has applied to. */
static bool follows_list(ph_hub *h, const ph_row *r, const ph_found *f) {
  return f->version != PH_DB_DYNAMIC && f->version <= ph__list_version(h) &&
         !contradicts_list(h, r, f);
}

static uint64_t meta_hash(const ph_bytes *meta) {
  return meta ? ph_value_hash(meta->data, meta->len) : 0;
}

bool ph__found_is(ph_hub *h, const ph_row *r, const ph_found *f, const ph_intent *in) {
  bool has_spec = f->spec == in->spec || (f->spec->durable == in->spec->durable &&
                                          ph__spec_hash(f->spec) == ph__spec_hash(in->spec));
  return has_spec && (f->meta == in->meta || meta_hash(f->meta) == meta_hash(in->meta)) &&
         follows_list(h, r, f) == in->proposed;
}

int ph__found_start(ph_hub *h, ph_row *r, const ph_found *f) {
  bool is_static = follows_list(h, r, f);
  ph_intent in = {.num = {.node = PH_SELF, .counter = h->requests.next_start},
                  .clock = is_static ? 0 : ph__clock(h),
                  .writer = PH_SELF,
                  .fresh = true,
                  .confirmed = true,
                  .proposed = is_static,
                  .spec = f->spec,
                  .meta = f->meta};
  ph__able_look(h, in.spec->entry);
  if (ph__intent_add(h, r, &in) < 0) return PH_ENOMEM;
  h->requests.next_start++;
  if (contradicts_list(h, r, f))
    ph_logf(h->env, PH_LOG_WARN,
            "hub %s: child %.*s stays as it is in the database, since child_specs has changed "
            "without a higher child_specs_version",
            h->id, (int)r->id_len, r->id);
  ph__note(h, "a start comes from the database", r);
  ph__tell_row(h, r);
  return 0;
}

void ph__origin_op(const ph_hub *h, const ph_origin *origin, ph_db_op *op) {
  op->n = (int64_t)(ph_random64(h->env) >> 1 | 1);
  op->a = (ph_key){origin->spec->blob, origin->spec->blob_len};
  if (origin->meta) op->b = (ph_key){origin->meta->data, origin->meta->len};
}

bool ph__static_op(ph_hub *h, const ph_row *r, const ph_intent *in, ph_db_op *op) {
  if (!in->proposed || !ph__static_agrees(h, r, in->spec, in->meta)) return false;
  op->n = ph__list_version(h);
  op->m = ph__static_hash(ph__spec_hash(in->spec));
  /* A start that has run has written its spec. If the database has another one now, this node is
   * behind a partition and has missed a deploy. */
  ph_static *x = !in->has_run && ph__listings_apply(h) ? ph__entry_in_force(h, r) : NULL;
  if (x && ph__static_is(h, x, in->spec, in->meta)) op->m = -op->m;
  op->a = (ph_key){in->spec->blob, in->spec->blob_len};
  op->b = in->meta ? (ph_key){in->meta->data, in->meta->len} : (ph_key){0};
  return true;
}

typedef struct unlisting {
  ph_query query;
  char id[];
} unlisting;

static void unlisted(ph_hub *h, ph_query *q, int result) {
  if (result == PH_ESTORAGE)
    ph_hub_query(h, q);
  else
    ph_free(h->env, q);
}

/* Every member does this, so one that lacks the memory may leave it out. */
void ph__static_unlist(ph_hub *h, const ph_row *r) {
  unlisting *x = ph_zalloc(h->env, sizeof *x + r->id_len);
  if (!x) return;
  memcpy(x->id, r->id, r->id_len);
  x->query.op =
      (ph_db_op){.kind = PH_DB_UNLIST, .id = {x->id, r->id_len}, .n = ph__list_version(h)};
  x->query.op.m = !h->statics.highest;
  x->query.done = unlisted;
  ph_hub_query(h, &x->query);
}

static int take_stop(ph_hub *h, ph_query *, const ph_db_row *row) {
  if (row->a.n == 0 || row->a.n > PH_MAX_ID || !h->statics.highest) return 0;
  ph_row *r = ph__row_get(h, row->a.p, row->a.n);
  if (!r) return PH_ENOMEM;
  if (!ph__static_of(h->statics.highest, r)) ph__static_unlist(h, r);
  ph__row_dirty(h, r);
  return 0;
}

static void stops_read(ph_hub *h, ph_query *q, int) {
  ph_free(h->env, q);
}

/* After a full outage, only the database knows these stops. */
void ph__stored_stops_judge(ph_hub *h) {
  ph_query *q = ph_zalloc(h->env, sizeof *q);
  if (!q) return;
  *q = (ph_query){
      .op = {.kind = PH_DB_STOPS, .n = ph__list_version(h)}, .row = take_stop, .done = stops_read};
  ph_hub_query(h, q);
}
