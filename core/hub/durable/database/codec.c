/* The encoding of requests and replies. Bytes are written as strings, which Lua can produce too. */
#include "hub/host/database.h"
#include "wire/writer.h"

enum { ROW_FIELDS = 7 };

static void write_bytes(ph_buf *b, ph_key bytes) {
  ph_w_str(b, bytes.n ? bytes.p : "", bytes.n);
}

void ph_db_w_head(ph_buf *b, const ph_db_head *head) {
  ph_w_int(b, head->type);
  ph_w_int(b, head->session);
  ph_w_int(b, head->batch);
  write_bytes(b, head->node);
  ph_w_int(b, head->started);
}

void ph_db_w_op(ph_buf *b, const ph_db_op *op) {
  ph_w_int(b, op->kind);
  write_bytes(b, op->id);
  ph_w_int(b, op->n);
  ph_w_int(b, op->m);
  write_bytes(b, op->a);
  write_bytes(b, op->b);
}

void ph_db_w_row(ph_buf *b, const ph_db_row *row) {
  ph_w_array(b, ROW_FIELDS);
  ph_w_int(b, row->op);
  ph_w_int(b, row->kind);
  ph_w_int(b, row->x);
  ph_w_int(b, row->y);
  ph_w_int(b, row->z);
  write_bytes(b, row->a);
  write_bytes(b, row->b);
}

static bool read_int(ph_reader *r, int64_t *out) {
  ph_token t;
  if (ph_r_next(r, &t) || (t.type != PH_T_INT && (t.type != PH_T_UINT || t.u > INT64_MAX)))
    return false;
  *out = t.i;
  return true;
}

static bool read_bytes(ph_reader *r, ph_key *out) {
  ph_token t;
  if (ph_r_next(r, &t) || (t.type != PH_T_STR && t.type != PH_T_BIN)) return false;
  *out = (ph_key){t.ptr, t.len};
  return true;
}

int ph_db_r_head(ph_reader *r, ph_db_head *out) {
  bool ok = read_int(r, &out->type) && read_int(r, &out->session) && read_int(r, &out->batch) &&
            read_bytes(r, &out->node) && read_int(r, &out->started);
  return ok && (out->type == PH_DB_WRITE || out->type == PH_DB_READ) ? 0 : PH_EMALFORMED;
}

int ph_db_r_op(ph_reader *r, ph_db_op *out) {
  bool ok = read_int(r, &out->kind) && read_bytes(r, &out->id) && read_int(r, &out->n) &&
            read_int(r, &out->m) && read_bytes(r, &out->a) && read_bytes(r, &out->b);
  return ok ? 0 : PH_EMALFORMED;
}

int ph_db_r_row(ph_reader *r, ph_db_row *out) {
  uint32_t fields;
  bool ok = ph_r_array(r, &fields) == 0 && fields == ROW_FIELDS && read_int(r, &out->op) &&
            read_int(r, &out->kind) && read_int(r, &out->x) && read_int(r, &out->y) &&
            read_int(r, &out->z) && read_bytes(r, &out->a) && read_bytes(r, &out->b);
  return ok ? 0 : PH_EMALFORMED;
}
