#include "hubs/result.h"

#include <string.h>

#include "context/context.h"
#include "preempt/pieces.h"

/* What became of one id. */
typedef struct row {
  const char *id;
  uint16_t id_len;
  bool done;
  bool more;    /* another instance of the one before, and both are done */
  bool same_id; /* another instance of the one before */
  int err;
  ph_pid pid;
  const ph_nodeent *node;
  ph_bytes *reason;
  const char *waiting;
} row;

/* Some rows, and behind them their ids. */
typedef struct part {
  struct part *next;
  size_t count;
  row rows[];
} part;

/* Outlives its op and its hub: a future may be awaited at any time, and each await gets a table of
 * its own. */
struct lph_result {
  ph_list held; /* in ctx->results, once it has a holder */
  ph_op_kind kind;
  bool rollback, began_rollback;
  int form;
  size_t count, done;
  part *parts, **end; /* end: where the next rows of the op go, the ids that are lost follow */
};

enum { PIECE = 512 /* rows */ };

/* The userdata that holds a result. Each await calls it. */
typedef struct holder {
  lph_ctx *ctx;
  lph_result *r;
} holder;
#define HOLDER "phub.op_result"

void lph_result_free(lph_ctx *ctx, lph_result *r) {
  if (!r) return;
  ph_list_remove(&r->held);
  for (part *p = r->parts, *next; p; p = next) {
    next = p->next;
    for (size_t i = 0; i < p->count; i++) ph_bytes_unref(lph_env(ctx), p->rows[i].reason);
    ph_free(lph_env(ctx), p);
  }
  ph_free(lph_env(ctx), r);
}

void lph_results_free(lph_ctx *ctx) {
  for (ph_list *l; (l = ph_list_pop(&ctx->results));)
    lph_result_free(ctx, PH_CONTAINER(l, lph_result, held));
}

static part *part_new(lph_ctx *ctx, size_t rows, size_t id_bytes) {
  part *p = ph_zalloc(lph_env(ctx), sizeof *p + rows * sizeof(row) + id_bytes);
  if (p) p->count = rows;
  return p;
}

/* `lost` holds packed strings. */
static bool add_lost(lph_ctx *ctx, lph_result *r, const ph_buf *lost, size_t count) {
  ph_reader in;
  part *p = part_new(ctx, count, ph_buf_size(lost));
  if (!p) return false;
  char *ids = (char *)&p->rows[count];
  ph_reader_init(&in, ph_buf_at(lost), ph_buf_size(lost));
  for (size_t i = 0; i < count; i++) {
    const char *id;
    size_t n;
    if (ph_r_str(&in, &id, &n, UINT16_MAX)) n = 0;
    if (n) memcpy(ids, id, n);
    p->rows[i] = (row){.id = ids,
                       .id_len = (uint16_t)n,
                       .err = PH_ENOTFOUND,
                       .node = ph_sys_node_at(lph_sys(ctx), PH_SELF)};
    ids += n;
  }
  r->parts = p;
  r->count = count;
  return true;
}

lph_result *lph_result_new(lph_ctx *ctx, ph_op_kind kind, const ph_op *op, const ph_buf *lost,
                           size_t lost_count) {
  lph_result *r = ph_zalloc(lph_env(ctx), sizeof *r);
  if (!r) return NULL;
  ph_list_init(&r->held);
  r->kind = kind;
  r->end = &r->parts;
  if ((!lost_count || add_lost(ctx, r, lost, lost_count)) &&
      (!op || lph_result_append(ctx, r, op, 0, ph_op_count(op))))
    return r;
  lph_result_free(ctx, r);
  return NULL;
}

static row row_of(const ph_op_row *from, char *id) {
  memcpy(id, from->id, from->id_len);
  return (row){.id = id,
               .id_len = (uint16_t)from->id_len,
               .done = from->status == PH_ROW_DONE,
               .err = from->status == PH_ROW_WAITS ? PH_ENODETIMEOUT : from->err,
               .pid = from->pid,
               .node = from->node,
               .reason = from->status == PH_ROW_ERROR ? ph_bytes_ref(from->reason) : NULL,
               .waiting = from->waiting};
}

/* p NULL: counts it and the bytes of its id */
static size_t add_row(part *p, size_t at, const ph_op_row *of, bool same_id, char **ids) {
  if (p) {
    p->rows[at] = row_of(of, *ids);
    p->rows[at].same_id = same_id;
    p->rows[at].more = same_id && p->rows[at].done;
  }
  *ids += of->id_len;
  return 1;
}

/* Adds the row of the op's i-th id. A child with several instances has one for each, first those
 * that are done. */
static size_t add_parts(const ph_op *op, size_t i, part *p, size_t at, char **ids) {
  ph_op_row of;
  size_t added = 0;
  if (!ph_op_instance(op, i, 0, &of)) {
    ph_op_row_get(op, i, &of);
    return add_row(p, at, &of, false, ids);
  }
  for (int others = 0; others < 2; others++)
    for (size_t k = 0; ph_op_instance(op, i, k, &of); k++)
      if ((of.status != PH_ROW_DONE) == others)
        added += add_row(p, at + added, &of, added > 0, ids);
  return added;
}

bool lph_result_append(lph_ctx *ctx, lph_result *r, const ph_op *op, size_t from, size_t n) {
  size_t left = ph_op_count(op) - from, rows = 0;
  char *bytes = NULL;
  if (n > left) n = left;
  for (size_t i = 0; i < n; i++) rows += add_parts(op, from + i, NULL, 0, &bytes);
  part *p = part_new(ctx, rows, (size_t)bytes);
  if (!p) return false;
  char *ids = (char *)&p->rows[rows];
  size_t at = 0;
  for (size_t i = 0; i < n; i++) at += add_parts(op, from + i, p, at, &ids);
  for (size_t i = 0; i < rows; i++) {
    r->count += !p->rows[i].more;
    r->done += p->rows[i].done && !p->rows[i].more;
  }
  r->rollback = ph_op_rolled_back(op);
  r->began_rollback = ph_op_began_rollback(op);
  p->next = *r->end;
  *r->end = p;
  r->end = &p->next;
  return true;
}

/* What a result says, in numbers of children. */
typedef struct summary {
  size_t children;
  size_t done;      /* on at least one node */
  size_t failed;    /* on at least one node */
  size_t partial;   /* both */
  const row *first; /* that has failed */
  bool is_unknown;  /* some request that has failed may still have taken effect */
} summary;

static bool leaves_outcome_unknown(int err) {
  return err == PH_ENOTALIVE || err == PH_ENODETIMEOUT || err == PH_EPARTITIONED;
}

static summary summarise(const lph_result *r, bool unless_there) {
  summary s = {0};
  for (const part *p = r->parts; p; p = p->next)
    for (const row *w = p->rows; w < p->rows + p->count; w++) {
      s.children += !w->same_id;
      s.done += !w->same_id && w->done;
      bool is_excused = unless_there && w->err == PH_EALREADY;
      bool is_counted = w->same_id && !w[-1].done;
      if (w->done || is_excused || is_counted) continue;
      s.failed++;
      s.partial += w->same_id;
      s.is_unknown |= leaves_outcome_unknown(w->err);
      if (!s.first) s.first = w;
    }
  return s;
}

/* What has become of the instances that did start. */
static void describe_rest(const lph_result *r, const summary *s, char *out, size_t size) {
  *out = 0;
  if (r->began_rollback && s->done)
    snprintf(out, size, ", and a rollback %s the %zu that did",
             r->rollback ? "has stopped" : "has yet to stop", s->done);
  else if (s->partial)
    snprintf(out, size, ", but %zu of these run on other nodes", s->partial);
}

bool lph_result_describe_failure(lph_ctx *ctx, const lph_result *r, const char *hub_id,
                                 bool unless_there, char out[LPH_FAILURE_TEXT]) {
  char why[PH_REASON_TEXT], rest[100];
  summary s = summarise(r, unless_there);
  const row *w = s.first;
  if (!w) return false;
  describe_rest(r, &s, rest, sizeof rest);
  const char *outcome = s.is_unknown ? "may not have started" : "did not start";
  if (r->kind != PH_OP_START) outcome = s.is_unknown ? "may not have stopped" : "did not stop";
  snprintf(out, LPH_FAILURE_TEXT, "hub %s: %zu of %zu children %s%s%s; %.*s: %s%s%s", hub_id,
           s.failed, s.children, outcome, s.partial ? " on every node" : "", rest,
           (int)(w->id_len < 100 ? w->id_len : 100), w->id, w->err ? ph_err_code(w->err) : "",
           w->err && w->reason ? ": " : "",
           w->reason ? ph_reason_show(lph_sys(ctx), w->reason, why) : "");
  return true;
}

/* ---- Tables ---------------------------------------------------------------------------------- */

/* A value under construction: a list of children, or a table with two of them. */
typedef struct building {
  lph_pieces pieces;
  lph_ctx *ctx;
  const lph_result *r;
  const part *part; /* the next row for the list is its row number `at` or a later one */
  size_t at;
  bool done; /* the list is that of those done, else of the others */
  lua_Integer length;
  lph_names names;
} building;
#define BUILDING "phub.building"

/* The stack: what keeps the result, strings that are used over and over, names of nodes, the list
 * under construction, and the table that it is in, or nil. */
enum { K_KEEPER = 1, K_BUILDING, K_ID, K_PLACES, K_NAMES, K_LIST = K_NAMES + LPH_NAMES, K_TABLE };

static void set_id(lua_State *L, const row *w) {
  lua_pushvalue(L, K_ID);
  lua_pushlstring(L, w->id, w->id_len);
  lua_rawset(L, -3);
}

/* Adds where an instance runs, or ran, to the table on the top. */
static void add_instance(lua_State *L, building *b, const row *w, lua_Integer i) {
  if (!w->node) return;
  lph_name_push(L, &b->names, w->node);
  if (b->r->kind == PH_OP_START) {
    lph_push_pid(L, w->pid);
    lua_rawset(L, -3);
  } else {
    lua_rawseti(L, -2, i);
  }
}

/* { id=, instances={[node]=pid} } or { id=, nodes={...} } [-0, +1]; more: rows of other instances
 */
static void push_done(lua_State *L, building *b, const row *w, size_t more) {
  bool start = b->r->kind == PH_OP_START;
  lua_createtable(L, 0, 2);
  set_id(L, w);
  lua_pushvalue(L, K_PLACES);
  lua_createtable(L, start ? 0 : 1, start ? 1 : 0);
  for (size_t i = 0; i <= more; i++) add_instance(L, b, w + i, (lua_Integer)i + 1);
  lua_rawset(L, -3);
}

/* { id=, node=, reason=, message=, pid=, waiting= } [-0, +1] */
static void push_failed(lua_State *L, building *b, const row *w) {
  lua_createtable(L, 0, 4);
  set_id(L, w);
  if (w->node) {
    lph_name_push(L, &b->names, w->node);
    lua_setfield(L, -2, "node");
  }
  if (w->err)
    lua_pushstring(L, ph_err_code(w->err));
  else
    lph_unpack_bytes(b->ctx, L, w->reason);
  lua_setfield(L, -2, "reason");
  if (w->err && w->reason) {
    lph_unpack_bytes(b->ctx, L, w->reason);
    lua_setfield(L, -2, "message");
  }
  if (w->pid) {
    lph_push_pid(L, w->pid);
    lua_setfield(L, -2, "pid");
  }
  if (w->waiting) {
    lua_pushstring(L, w->waiting);
    lua_setfield(L, -2, "waiting");
  }
}

/* Begins the list of those done, or of the others; it is in the table from then on. */
static void begin_list(lua_State *L, building *b, bool done) {
  const lph_result *r = b->r;
  size_t n = done ? r->done : r->count - r->done;
  b->part = r->parts;
  b->at = 0;
  b->done = done;
  b->length = 0;
  lua_createtable(L, n < INT32_MAX ? (int)n : INT32_MAX, 0);
  lua_copy(L, -1, K_LIST);
  if (lua_isnil(L, K_TABLE))
    lua_pop(L, 1);
  else
    lua_setfield(L, K_TABLE, !done ? "errors" : r->kind == PH_OP_START ? "started" : "stopped");
}

/* Looks at up to `most` rows; true: the list is complete. */
static bool add_rows(lua_State *L, building *b, size_t most) {
  for (; b->part && most > 0; b->part = b->part->next, b->at = 0)
    for (; b->at < b->part->count; b->at++) {
      const row *w = &b->part->rows[b->at];
      if (most-- == 0) return false;
      if (w->done != b->done || w->more) continue;
      size_t more = 0;
      while (b->at + more + 1 < b->part->count && w[more + 1].more) more++;
      if (b->done)
        push_done(L, b, w, more);
      else
        push_failed(L, b, w);
      lua_rawseti(L, K_LIST, ++b->length);
    }
  return !b->part;
}

/* The table of a result, or the error of `format`, without its lists [-0, +1] */
static void push_frame(lua_State *L, const building *b) {
  const lph_result *r = b->r;
  bool start = r->kind == PH_OP_START;
  if (r->form == LPH_AS_RESULT) {
    lua_createtable(L, 0, 4);
    lua_pushstring(L, r->done == r->count ? "ok" : "error");
    lua_setfield(L, -2, "status");
    lph_kind_push(b->ctx, L, start ? LPH_KIND_START_RESULT : LPH_KIND_STOP_RESULT);
    lua_setmetatable(L, -2);
  } else {
    lph_push_error(L, start ? PH_ESTARTFAILED : PH_ESTOPFAILED, NULL);
  }
  if (!start) return;
  lua_pushboolean(L, r->rollback);
  lua_setfield(L, -2, "rollback");
}

/* The stack ends with K_BUILDING. */
static void begin(lua_State *L, building *b) {
  luaL_checkstack(L, K_TABLE + 20, "result");
  b->names.base = K_NAMES;
  lua_pushliteral(L, "id");
  lua_pushstring(L, b->r->kind == PH_OP_START ? "instances" : "nodes");
  lua_settop(L, K_LIST);
  if (b->r->form == LPH_AS_RESULT || lph_result_rejects(b->r, b->r->form))
    push_frame(L, b);
  else
    lua_pushnil(L);
  begin_list(L, b, true);
}

/* LPH_GO_ON, or the number of values: the result, or nil and the error of `format` */
static int build(lua_State *L, building *b, size_t most) {
  if (!add_rows(L, b, most)) return LPH_GO_ON;
  if (lua_isnil(L, K_TABLE)) {
    lua_pushvalue(L, K_LIST);
    if (b->r->form == LPH_AS_ENTRY && b->r->count > 0) lua_rawgeti(L, K_LIST, 1);
    return 1;
  }
  if (b->done) {
    begin_list(L, b, false);
    return LPH_GO_ON;
  }
  if (b->r->form != LPH_AS_RESULT) lua_pushnil(L);
  lua_pushvalue(L, K_TABLE);
  return b->r->form == LPH_AS_RESULT ? 1 : 2;
}

static int build_all(lua_State *L, lph_ctx *ctx, const lph_result *r) {
  building b = {.ctx = ctx, .r = r};
  int n;
  lua_settop(L, K_KEEPER);
  lua_pushnil(L);
  begin(L, &b);
  while ((n = build(L, &b, SIZE_MAX)) == LPH_GO_ON) continue;
  return n;
}

static int build_piece(lua_State *L, lph_pieces *p) {
  building *b = PH_CONTAINER(p, building, pieces);
  if (lua_gettop(L) == K_BUILDING) begin(L, b);
  return build(L, b, PIECE);
}

static int building_close(lua_State *L) {
  building *b = lua_touserdata(L, 1);
  lph_pieces_end(L, &b->pieces);
  return 0;
}

bool lph_result_rejects(const lph_result *r, int form) {
  return form != LPH_AS_RESULT && r->done < r->count;
}

int lph_result_build(lua_State *L, lph_ctx *ctx, lph_result *r, int form) {
  r->form = form;
  if (r->count <= PIECE) return build_all(L, ctx, r);
  lua_settop(L, K_KEEPER);
  building *b = lua_newuserdatauv(L, sizeof *b, 0);
  /* Restarting the collector costs one of its steps, which only a long list makes up for. */
  *b = (building){.pieces = {build_piece, .rests = r->count > 20 * PIECE}, .ctx = ctx, .r = r};
  luaL_setmetatable(L, BUILDING);
  lua_toclose(L, K_BUILDING);
  return lph_in_pieces(L, &b->pieces);
}

static int holder_call(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const holder *o = lua_touserdata(L, 1);
  if (!o->r) return lph_error(L, PH_ENOTFOUND, "the result has been collected"); /* in a __gc */
  return lph_result_build(L, ctx, o->r, o->r->form);
}

static int holder_gc(lua_State *L) {
  holder *o = lua_touserdata(L, 1);
  if (!o->ctx->closing) lph_result_free(o->ctx, o->r);
  o->r = NULL;
  return 0;
}

void lph_result_open(lph_ctx *ctx, lua_State *L) {
  luaL_newmetatable(L, BUILDING);
  lua_pushcfunction(L, building_close);
  lua_setfield(L, -2, "__close");
  lua_pop(L, 1);
  luaL_newmetatable(L, HOLDER);
  lua_pushcfunction(L, holder_gc);
  lua_setfield(L, -2, "__gc");
  lph_pushfunction(ctx, L, holder_call);
  lua_setfield(L, -2, "__call");
  lua_pop(L, 1);
}

/* The future's value: a holder and true, or nil and the error of a formatted result. Takes the
 * result out of `arg` once it has a holder. */
static int make_future(lua_State *L) {
  holder *from = lua_touserdata(L, 1);
  if (lph_result_rejects(from->r, from->r->form)) return build_all(L, from->ctx, from->r);
  holder *o = lua_newuserdatauv(L, sizeof *o, 0);
  o->ctx = from->ctx;
  o->r = NULL;
  luaL_setmetatable(L, HOLDER);
  o->r = from->r;
  from->r = NULL;
  ph_list_push(&o->ctx->results, &o->r->held);
  lua_pushboolean(L, true);
  return 2;
}

static int make_nomem(lua_State *L) {
  return lph_error(L, PH_ENOMEM, NULL);
}

void lph_result_resolve(lph_ctx *ctx, uint32_t future, lph_result *r, int form) {
  holder from = {ctx, r};
  if (!r) {
    lph_future_resolve(ctx, future, make_nomem, NULL);
    return;
  }
  r->form = form;
  lph_future_resolve(ctx, future, make_future, &from);
  lph_result_free(ctx, from.r);
}
