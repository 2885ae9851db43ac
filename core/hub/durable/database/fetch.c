/* Reads the body of a segment from the database, for a handle that waits for it. */
#include "hub/internal.h"

static ph_key key_of(const ph_fetch *f) {
  return (ph_key){f->key, sizeof f->key};
}

static int take_body(ph_hub *h, ph_query *q, const ph_db_row *row) {
  ph_fetch *f = PH_CONTAINER(q, ph_fetch, query);
  if (f->body || !ph_is_body_of(key_of(f), row->a)) return 0;
  f->body = ph_bytes_new(h->env, row->a.p, row->a.n);
  return f->body ? 0 : PH_ENOMEM;
}

/* The database has no other copy, so a body that is missing or damaged is lost. */
static void fetched(ph_hub *h, ph_query *q, int result) {
  ph_fetch *f = PH_CONTAINER(q, ph_fetch, query);
  if (!result && !f->body) {
    f->body = ph_bytes_new(h->env, PH_LOST_SEGMENT.p, PH_LOST_SEGMENT.n);
    result = f->body ? 0 : PH_ENOMEM;
  }
  f->err = result;
  f->handle->changed(f->handle);
}

void ph__fetch_free(ph_hub *h, ph_fetch **fetch) {
  if (!*fetch) return;
  ph_hub_query_cancel(h, &(*fetch)->query);
  ph_bytes_unref(h->env, (*fetch)->body);
  ph_free(h->env, *fetch);
  *fetch = NULL;
}

static int begin(ph_handle *handle, ph_key key, ph_fetch **out) {
  ph_hub *h = handle->hub;
  ph_fetch *f = *out = ph_zalloc(h->env, sizeof *f);
  if (!f) return PH_ENOMEM;
  ph_segment_name name = ph_segment_name_of(key);
  memcpy(f->key, key.p, sizeof f->key);
  f->handle = handle;
  f->err = PH_EAGAIN;
  f->query = (ph_query){.op = {.kind = PH_DB_SEGMENT,
                               .id = {handle->row->id, handle->row->id_len},
                               .n = (int64_t)name.number,
                               .m = (int64_t)name.checksum},
                        .row = take_body,
                        .done = fetched};
  ph_hub_query(h, &f->query);
  return PH_EAGAIN;
}

int ph__fetch_segment(ph_handle *handle, ph_fetch **fetch, ph_key key, ph_bytes **body) {
  if (*fetch && !ph_key_is(&key, (*fetch)->key, PH_SEGMENT_KEY)) ph__fetch_free(handle->hub, fetch);
  if (!*fetch) return begin(handle, key, fetch);
  int err = (*fetch)->err;
  if (!err) *body = ph_bytes_ref((*fetch)->body);
  if (err != PH_EAGAIN) ph__fetch_free(handle->hub, fetch);
  return err;
}
