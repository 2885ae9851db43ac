/* Translates requests and replies. Each field of the operations becomes an array, in PostgreSQL's
 * binary format. */
#include "storage/postgres/libpq.h"
#include "wire/writer.h"

static const bool holds_bytes[LPH_PG_COLUMNS] = {false, true, false, false, true, true};
enum { ARRAY_COUNT_AT = 12 };

static void put_big_endian(uint8_t *out, uint64_t x, int bytes) {
  for (int i = 0; i < bytes; i++) out[i] = (uint8_t)(x >> 8 * (bytes - 1 - i));
}

static void append_big_endian(ph_buf *b, uint64_t x, int bytes) {
  uint8_t out[8];
  put_big_endian(out, x, bytes);
  ph_w_raw(b, out, (size_t)bytes);
}

static void append_number(ph_buf *column, int64_t x) {
  append_big_endian(column, 8, 4);
  append_big_endian(column, (uint64_t)x, 8);
}

static void append_bytes(ph_buf *column, ph_key bytes) {
  append_big_endian(column, bytes.n, 4);
  if (bytes.n) ph_w_raw(column, bytes.p, bytes.n);
}

static void append_operation(ph_buf *columns, const ph_db_op *op) {
  append_number(&columns[0], op->kind);
  append_bytes(&columns[1], op->id);
  append_number(&columns[2], op->n);
  append_number(&columns[3], op->m);
  append_bytes(&columns[4], op->a);
  append_bytes(&columns[5], op->b);
}

/* The request that opens a session tells the server which format this release reads. */
static int fill_columns(lph_pg *pg, const ph_db_head *head, ph_reader *r) {
  ph_buf *c = pg->columns;
  uint32_t count = 0;
  for (int i = 0; i < LPH_PG_COLUMNS; i++) {
    /* dimensions, flags, type of the elements, count, first index */
    const uint32_t header[] = {1, 0, holds_bytes[i] ? LPH_PG_BYTEA : LPH_PG_INT8, 0, 1};
    ph_buf_reset(&c[i]);
    for (size_t k = 0; k < sizeof header / sizeof *header; k++)
      append_big_endian(&c[i], header[k], 4);
  }
  if (head->type == PH_DB_WRITE && head->batch == 0) {
    append_operation(c, &(ph_db_op){.n = LPH_PG_FORMAT});
    count++;
  }
  for (ph_db_op op; ph_reader_left(r); count++) {
    if (ph_db_r_op(r, &op)) return PH_EMALFORMED;
    append_operation(c, &op);
  }
  for (int i = 0; i < LPH_PG_COLUMNS; i++) {
    if (c[i].oom) return PH_ENOMEM;
    put_big_endian(ph_buf_at(&c[i]) + ARRAY_COUNT_AT, count, 4);
  }
  return 0;
}

static void pack_outcomes(const PGresult *result, ph_buf *reply) {
  bool is_open = lph_pq.PQntuples(result) == 1 && !lph_pq.PQgetisnull(result, 0, 0);
  ph_w_array(reply, is_open);
  if (is_open)
    ph_db_w_row(reply, &(ph_db_row){.kind = PH_DB_OPEN, .a = lph_pq_bytes(result, 0, 0)});
}

static void pack_rows(lph_pg *pg, const PGresult *result, ph_buf *reply) {
  int count = lph_pq.PQntuples(result);
  ph_w_array(reply, (uint32_t)count);
  if (count) ph_db_w_row(reply, &(ph_db_row){.kind = PH_DB_OPEN});
  if (lph_pq_bytes(result, 0, 2).p) pg->place = (uint64_t)lph_pq_number(result, 0, 2);
  for (int i = 1; i < count; i++)
    ph_db_w_row(reply, &(ph_db_row){lph_pq_number(result, i, 0), lph_pq_number(result, i, 1),
                                    lph_pq_number(result, i, 2), lph_pq_number(result, i, 3),
                                    lph_pq_number(result, i, 4), lph_pq_bytes(result, i, 5),
                                    lph_pq_bytes(result, i, 6)});
}

static void add_number(lph_pg_parameters *p, uint8_t room[8], int64_t x) {
  put_big_endian(room, (uint64_t)x, 8);
  lph_pg_add(p, LPH_PG_INT8, (ph_key){room, 8});
}

static int call(lph_pg *pg, const ph_db_head *head, PGresult **out) {
  lph_pg_parameters p = {0};
  uint8_t numbers[4][8];
  bool writes = head->type == PH_DB_WRITE;
  add_number(&p, numbers[0], (int64_t)pg->identity);
  add_number(&p, numbers[1], head->session);
  add_number(&p, numbers[2], head->batch);
  if (writes) lph_pg_add(&p, LPH_PG_BYTEA, head->node);
  if (writes) add_number(&p, numbers[3], head->started);
  for (int i = 0; i < (writes ? LPH_PG_COLUMNS : 4); i++)
    lph_pg_add(&p, holds_bytes[i] ? LPH_PG_BYTEAS : LPH_PG_INT8S,
               (ph_key){ph_buf_at(&pg->columns[i]), ph_buf_size(&pg->columns[i])});
  if (!writes) return lph_pg_run(pg, "select * from phub.read_2($1,$2,$3,$4,$5,$6,$7)", &p, 7, out);
  return lph_pg_run(pg, "select phub.write_2($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11)", &p, 1, out);
}

/* A server that rejects even an empty request may have become a standby, so the connection goes. */
int lph_pg_execute(lph_pg *pg, ph_key request, ph_buf *reply) {
  ph_reader r;
  ph_db_head head;
  PGresult *result;
  ph_reader_init(&r, request.p, request.n);
  int err = ph_db_r_head(&r, &head);
  bool is_empty = !ph_reader_left(&r);
  if (err || (err = fill_columns(pg, &head, &r))) return lph_pg_fail(pg, err, ph_err_text(err));
  err = call(pg, &head, &result);
  ph_buf_reset(reply);
  if (!err) head.type == PH_DB_WRITE ? pack_outcomes(result, reply) : pack_rows(pg, result, reply);
  lph_pq.PQclear(result);
  if (reply->oom) return lph_pg_fail(pg, PH_ENOMEM, "out of memory");
  return is_empty ? lph_pg_hard_error(pg, err) : err;
}
