/* Starts and stops: operations, from the call to the answer. What may be long is done in pieces. */
#include <string.h>

#include "hub/host/once.h"
#include "hubs/hubs.h"
#include "hubs/result.h"
#include "hubs/selection.h"
#include "preempt/pieces.h"
#include "process/once.h"
#include "process/outbox.h"
#include "strategy/own.h"

enum { PIECE = 256 /* children */ };

/* ---- What a call holds until it is over -------------------------------------------------------
 */

typedef enum form {
  ONE_START,
  STARTS,
  ONE_STOP,
  STOPS,
  REDISTRIBUTION, /* STARTS with the option of lua/phub/hub/redistribution.lua */
  NEED,           /* the spec of a message */
  NEW_SPEC,       /* the spec of a restart, on the requesting node */
  EDITED_SPEC,    /* that of an update: it was altered before it was edited */
  FINAL_SPEC      /* either on the child's node: it has been altered and admitted */
} form;

/* A userdata: an error raised halfway, or the end of the process, frees it all. The registry keeps
 * one for the next call, as making and finalising it costs a tenth of a start. */
#define CALL "phub.op_call"
static const char kept_key = 0;
typedef struct call {
  lph_pieces pieces;
  int (*next)(lua_State *L, struct call *c); /* does the next piece, as lph_pieces.piece */
  /* reads child number i of those asked for: 0, or 2 with nil, err pushed */
  int (*read)(lua_State *L, struct call *c, size_t i);
  lph_ctx *ctx;
  lph_hub *hub; /* anchored in the stack */
  form form;
  bool busy; /* its call is not over, or was left by an error */
  lph_options options;
  size_t count, at;   /* children asked for, and of them those that are done with */
  bool duplicate;     /* one was asked for twice */
  size_t final_count; /* of the specs so far, those that are not altered and admitted here */
  lua_Integer running;
  ph_op *op;
  ph_bytes *metadata; /* of all children, */
  ph_bytes *own;      /* and of the one that is looked at */
  ph_buf scratch;
  ph_buf nodes; /* those that a child_mapping names for a child, packed */
  ph_buf lost;  /* ids that no child can have, as packed strings */
  size_t lost_count;
} call;

/* The stack of a call. A_SLOT to A_SLOT3: what options hold. A_LATER: an error that is told once
 * the children are known to be right. */
enum { A_HUB = 1, A_WHAT, A_OPTIONS, A_CALL, A_SLOT, A_SLOT2, A_SLOT3, A_LATER, A_TOP = A_LATER };

static void call_release(call *c) {
  if (c->op) ph_op_free(c->op);
  c->op = NULL;
  ph_bytes_unref(lph_env(c->ctx), c->metadata);
  ph_bytes_unref(lph_env(c->ctx), c->own);
  c->metadata = c->own = NULL;
  ph_buf_deinit(&c->scratch);
  ph_buf_deinit(&c->nodes);
  ph_buf_deinit(&c->lost);
  c->busy = false;
}

static int call_close(lua_State *L) {
  call_release(lua_touserdata(L, 1));
  return 0;
}

static void call_clear(call *c, lph_ctx *ctx) {
  memset(c, 0, sizeof *c);
  c->ctx = ctx;
  ph_buf_init(&c->scratch, lph_env(ctx));
  ph_buf_init(&c->nodes, lph_env(ctx));
  ph_buf_init(&c->lost, lph_env(ctx));
}

/* [-0, +1] */
static call *call_new(lua_State *L, lph_ctx *ctx) {
  lua_rawgetp(L, LUA_REGISTRYINDEX, &kept_key);
  call *c = lua_touserdata(L, -1);
  if (c && !c->busy) {
    call_clear(c, ctx);
  } else {
    lua_pop(L, 1);
    c = lua_newuserdatauv(L, sizeof *c, 0);
    call_clear(c, ctx);
    luaL_setmetatable(L, CALL);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &kept_key);
  }
  c->busy = true;
  return c;
}

void lph_op_open(lua_State *L) {
  lph_closable(L, CALL, call_close);
}

/* ---- An operation under way -------------------------------------------------------------------
 */

typedef struct flight {
  lph_pieces pieces;
  lph_ctx *ctx;
  ph_op_kind kind;
  uint32_t future; /* 0: nobody wants to know */
  ph_pid owner;    /* of the future */
  int form;
  bool quiet, redistribution;
  bool unless_there; /* a child that is there already is no failure for the log */
  ph_buf lost;
  size_t lost_count;
  ph_waiter waiter; /* of one that asks no hub */
  ph_op *op;        /* it is over: the first `copied` of its rows are in `result` */
  size_t copied;
  lph_result *result;
  ph_pid hub_pid;
  const ph_nodeent *node; /* of a redistribution: where the children are meant to go */
  char hub_id[];
} flight;

static void flight_free(flight *f) {
  if (f->op) ph_op_free(f->op);
  ph_buf_deinit(&f->lost);
  ph_free(lph_env(f->ctx), f);
}

/* Logs what has failed. With a future, only if it is a start's, and nobody reads it. */
static void report_failure(const flight *f) {
  char text[LPH_FAILURE_TEXT];
  const lph_result *r = f->result;
  if (!r || f->quiet || lph_closing(f->ctx)) return;
  if (f->future && (f->kind != PH_OP_START || !lph_result_rejects(r, LPH_AS_LIST))) return;
  if (!lph_result_describe_failure(f->ctx, r, f->hub_id, f->unless_there, text)) return;
  if (f->future)
    lph_future_expect_read(f->ctx, f->future, f->owner, text);
  else
    ph_logf(lph_env(f->ctx), PH_LOG_WARN, "%s", text);
}

/* It has a result, or there was no memory for one. */
static void answer(flight *f) {
  lph_ctx *ctx = f->ctx;
  lph_result *r = f->result;
  bool tell = !lph_closing(ctx);
  report_failure(f);
  if (tell && f->future)
    lph_result_resolve(ctx, f->future, r, f->form);
  else
    lph_result_free(ctx, r);
  flight_free(f);
}

/* true: there are more */
static bool copy_some(flight *f) {
  size_t count = ph_op_count(f->op);
  if (f->result && !lph_result_append(f->ctx, f->result, f->op, f->copied, PIECE)) {
    lph_result_free(f->ctx, f->result);
    f->result = NULL;
  }
  f->copied = f->result && f->copied + PIECE < count ? f->copied + PIECE : count;
  return f->copied < count;
}

/* Many rows are copied by a coroutine in the hub's name, which makes an error of them if there has
 * to be one. */
static int copy_piece(lua_State *L, lph_pieces *p) {
  flight *f = PH_CONTAINER(p, flight, pieces);
  if (f->copied < ph_op_count(f->op) && copy_some(f)) return LPH_GO_ON;
  if (ph_op_trim(f->op, 4 * PIECE)) return LPH_GO_ON;
  bool rejects = f->future && f->result && lph_result_rejects(f->result, f->form);
  return rejects ? lph_result_build(L, f->ctx, f->result, f->form) : 0;
}

static int copy_rows(lua_State *L) {
  flight *f = lua_touserdata(L, 1);
  f->pieces.piece = copy_piece;
  return lph_in_pieces(L, &f->pieces);
}

static int prepare_copy(lua_State *L) {
  lua_pushcfunction(L, copy_rows);
  lua_insert(L, 1);
  return 2;
}

/* nil and the error, which are the results on another stack */
static int take_error(lua_State *L) {
  lua_State *from = lua_touserdata(L, 1);
  lua_pushnil(L);
  lua_pushvalue(from, 2);
  lua_xmove(from, L, 1);
  return 2;
}

/* The coroutine has ended, maybe before its time: what is left is copied now. */
static void rows_copied(lph_ctx *ctx, void *arg, lua_State *L, int status, int n) {
  flight *f = arg;
  while (f->copied < ph_op_count(f->op)) (void)copy_some(f);
  if (status != LPH_DONE || n == 0) {
    answer(f);
    return;
  }
  report_failure(f);
  lph_future_resolve(ctx, f->future, take_error, L);
  lph_result_free(ctx, f->result);
  flight_free(f);
}

static void op_done(void *arg, ph_op *op) {
  flight *f = arg;
  lph_ctx *ctx = f->ctx;
  f->op = op;
  if (f->redistribution) ph_op_meant_for(op, f->node);
  f->result = lph_result_new(ctx, f->kind, NULL, &f->lost, f->lost_count);
  bool many = ph_op_count(op) > PIECE && !lph_closing(ctx);
  if (!many || lph_start(ctx, f->hub_pid, prepare_copy, f, rows_copied, NULL))
    rows_copied(ctx, f, NULL, LPH_ABANDONED, 0);
}

static void nothing_done(ph_waiter *w, int, ph_msg *, ph_bytes *) {
  flight *f = PH_CONTAINER(w, flight, waiter);
  f->result = lph_result_new(f->ctx, f->kind, NULL, &f->lost, f->lost_count);
  answer(f);
}

static flight *flight_new(call *c, uint32_t future) {
  static const ph_op_kind kinds[] = {PH_OP_START, PH_OP_START, PH_OP_STOP, PH_OP_STOP, PH_OP_START};
  const lph_options *o = &c->options;
  bool single = c->form == ONE_START || c->form == ONE_STOP;
  flight *f = ph_zalloc(lph_env(c->ctx), sizeof *f + c->hub->id_len + 1);
  if (!f) return NULL;
  memcpy(f->hub_id, c->hub->id, c->hub->id_len);
  f->ctx = c->ctx;
  f->kind = kinds[c->form];
  f->future = future;
  f->owner = lph_self(c->ctx);
  f->form = !o->formatted ? LPH_AS_RESULT : single ? LPH_AS_ENTRY : LPH_AS_LIST;
  f->quiet = o->quiet;
  f->unless_there = !o->op.check_existing;
  f->redistribution = c->form == REDISTRIBUTION;
  f->hub_pid = ph_hub_pid(c->hub->h);
  ph_buf_init(&f->lost, lph_env(c->ctx));
  ph_buf_swap(&f->lost, &c->lost);
  f->lost_count = c->lost_count;
  return f;
}

/* ---- From the call to the hub -----------------------------------------------------------------
 */

/* err.children: the ids that run already, in the order asked; the list stands above A_TOP */
static int refuse_running(lua_State *L, call *c) {
  char first[100];
  size_t end = c->at + PIECE, count = ph_op_count(c->op);
  for (; c->at < end && c->at < count; c->at++) {
    ph_op_row row;
    ph_op_row_get(c->op, c->at, &row);
    if (row.status != PH_ROW_ERROR) continue;
    lua_pushlstring(L, row.id, row.id_len);
    lua_rawseti(L, A_TOP + 1, ++c->running);
  }
  if (c->at < count) return LPH_GO_ON;
  lua_rawgeti(L, A_TOP + 1, 1);
  lph_text(L, -1, first, sizeof first);
  lua_pushnil(L);
  if (c->running == 1)
    lph_push_error(L, PH_EALREADY, "child %s is started already", first);
  else
    lph_push_error(L, PH_EALREADY, "child %s and %d more are started already", first,
                   (int)c->running - 1);
  lua_pushvalue(L, A_TOP + 1);
  lua_setfield(L, -2, "children");
  return 2;
}

/* Pushes a field of the option `redistribution`. */
static void push_redistribution(lua_State *L, const char *field) {
  lua_getfield(L, A_OPTIONS, "redistribution");
  lua_getfield(L, -1, field);
  lua_remove(L, -2);
}

/* NULL: no such node is known */
static const ph_nodeent *intended_node(lua_State *L, const call *c) {
  size_t n;
  push_redistribution(L, "node");
  const char *name = lua_tolstring(L, -1, &n);
  const ph_nodeent *node = ph_sys_node_named(lph_sys(c->ctx), name, n);
  lua_pop(L, 1);
  return node;
}

/* The op's only spec, as a table [-0, +1 on the top] */
static int push_spec(lua_State *L, const call *c) {
  ph_op_row row;
  ph_reader in;
  if (!c->hub->h) return lph_error(L, PH_ENOTALIVE, NULL); /* children_init has stopped it */
  const ph_spec *spec = ph_op_spec(c->op, 0);
  ph_op_row_get(c->op, 0, &row);
  lua_pushlstring(L, row.id, row.id_len);
  int id = lua_gettop(L);
  lph_spec_push_keys(L);
  ph_reader_init(&in, spec->blob, spec->blob_len);
  lph_spec_push(c->ctx, L, id, &in, id + 1);
  return 1;
}

static int refuse_submit(lua_State *L, call *c, int err) {
  if (err == PH_EALREADY) {
    lua_settop(L, A_TOP);
    lua_newtable(L);
    c->at = 0;
    c->next = refuse_running;
    return LPH_GO_ON;
  }
  return lph_hub_error(L, c->hub, err);
}

static int begin(flight *f, call *c) {
  if (ph_op_count(c->op) > 0 || f->lost_count == 0) {
    int err = ph_op_submit(c->op, &c->options.op, op_done, f);
    if (!err) c->op = NULL; /* op_done gets it */
    return err;
  }
  ph_waiter_init(lph_sys(f->ctx), &f->waiter, nothing_done);
  int err = ph_wait(&f->waiter, PH_NEVER);
  if (!err) ph_wake(&f->waiter, 0, NULL);
  return err;
}

/* Hands the op to the hub; the function's results. */
static int submit(lua_State *L, call *c) {
  static const char *const initiated[] = {"start_initiated", "start_initiated", "stop_initiated",
                                          "stop_initiated", "redistribution_initiated"};
  bool has_new_specs = c->form != ONE_STOP && c->form != STOPS && c->final_count < c->count;
  bool single = c->form != STARTS && c->form != REDISTRIBUTION;
  int refused = has_new_specs ? lph_own_admit(L, c->hub, A_WHAT, A_OPTIONS, single) : 0;
  if (refused) return refused;
  if (c->form == NEW_SPEC || c->form == EDITED_SPEC) return push_spec(L, c);
  if (c->form == NEED || c->form == FINAL_SPEC) {
    lua_pushlightuserdata(L, c->op);
    c->op = NULL;
    return 1;
  }
  const ph_nodeent *node = c->form == REDISTRIBUTION ? intended_node(L, c) : NULL;
  uint32_t future = 0;
  if (c->options.awaitable || c->options.formatted)
    future = lph_future_new(c->ctx, L);
  else
    lua_pushstring(L, initiated[c->form]);
  if (future) c->options.op.asker = lph_child_asker(c->ctx);
  flight *f = flight_new(c, future);
  if (f) f->node = node;
  int err = f ? begin(f, c) : PH_ENOMEM;
  if (!err) return 1;
  lph_future_drop(c->ctx, future);
  if (f) flight_free(f);
  return refuse_submit(L, c, err);
}

static int check_existing(lua_State *L, call *c) {
  c->next = check_existing;
  if (!c->hub->h) return lph_error(L, PH_ENOTALIVE, NULL);
  bool has_more = c->count > PIECE && c->options.op.check_existing && ph_op_look_up(c->op, PIECE);
  return has_more ? LPH_GO_ON : submit(L, c);
}

static int refuse_option(lua_State *L, const call *c) {
  static const char *const functions[] = {
      "start_child", "start_children", "stop_child",      "stop_children",  "children_redist_init",
      "a message",   "restart_child",  "update_children", "update_children"};
  const lph_options *o = &c->options;
  lua_pushnil(L);
  lph_push_error(L, o->err, "%s of %s: %s: %s", ph_err_text(o->err), functions[c->form], o->key,
                 o->message);
  lph_field(L, "key", o->key);
  return 2;
}

/* Does each id in child_metadata belong to a child that is asked for? The last one that was looked
 * at is above A_TOP. */
static int check_metadata(lua_State *L, call *c) {
  if (!c->hub->h) return lph_error(L, PH_ENOTALIVE, NULL);
  int n = lph_metadata_ids(L, c->options.child_metadata, PIECE, PH_EOPTION, c->op, 0);
  return n ? n : check_existing(L, c);
}

static int read_children(lua_State *L, call *c) {
  if (!c->hub->h) return lph_error(L, PH_ENOTALIVE, NULL); /* it has ended since the last piece */
  for (size_t end = c->at + PIECE; c->at < end && c->at < c->count;) {
    int refused = c->read(L, c, ++c->at);
    if (refused) return refused;
  }
  if (c->at < c->count) return LPH_GO_ON;
  if (!lua_isnil(L, A_LATER)) {
    lua_pushnil(L);
    lua_pushvalue(L, A_LATER);
    return 2;
  }
  if (c->options.err) return refuse_option(L, c);
  if (!c->options.child_metadata) return check_existing(L, c);
  lua_settop(L, A_TOP);
  lua_pushnil(L);
  c->next = check_metadata;
  return LPH_GO_ON;
}

static int do_piece(lua_State *L, lph_pieces *p) {
  call *c = PH_CONTAINER(p, call, pieces);
  int n = c->next(L, c);
  if (n != LPH_GO_ON) call_release(c);
  return n;
}

static void check_types(lua_State *L, bool table) {
  if (table) luaL_checktype(L, A_WHAT, LUA_TTABLE);
  if (!lua_isnoneornil(L, A_OPTIONS)) luaL_checktype(L, A_OPTIONS, LUA_TTABLE);
  lua_settop(L, A_OPTIONS);
}

/* Completes the stack, whose arguments have been checked, and reads the options. */
static call *call_begin(lua_State *L, lph_hub *hub, form what, ph_op_kind kind, size_t count) {
  lph_hub_push(L, hub); /* the argument may be its id, which does not anchor it */
  lua_replace(L, A_HUB);
  call *c = call_new(L, hub->ctx);
  lua_settop(L, A_TOP);
  c->hub = hub;
  c->form = what;
  c->count = count;
  c->pieces.piece = do_piece;
  c->next = read_children;
  if (count > PIECE) lua_toclose(L, A_CALL);
  lph_options_read(L, A_OPTIONS, A_SLOT, kind, &c->options);
  return c;
}

static int call_run(lua_State *L, call *c, ph_op_kind kind,
                    int (*read)(lua_State *L, call *c, size_t i)) {
  c->read = read;
  c->op = ph_op_new(c->hub->h, kind, c->count);
  if (c->op) return lph_in_pieces(L, &c->pieces);
  call_release(c);
  return lph_error(L, PH_ENOMEM, NULL);
}

/* ---- Starts -----------------------------------------------------------------------------------
 */

/* the table at idx as c->metadata; else 2 results */
static int pack_metadata(lua_State *L, call *c, int idx) {
  return lph_metadata_pack(c->ctx, L, idx, "metadata", &c->scratch, &c->metadata);
}

/* is the error on the top that of an id asked for twice? */
static bool is_duplicate(lua_State *L) {
  lua_pushliteral(L, "code");
  lua_rawget(L, -2);
  bool yes = strcmp(lua_tostring(L, -1), ph_err_code(PH_EDUPID)) == 0;
  lua_pop(L, 1);
  return yes;
}

/* True if that set of the option `redistribution` has the id of the spec on the top. */
static bool is_in_set(lua_State *L, const call *c, const char *set) {
  if (c->form != REDISTRIBUTION || !lua_istable(L, -1)) return false;
  push_redistribution(L, set);
  lua_pushliteral(L, "id");
  lua_rawget(L, -3);
  bool has_id = lua_rawget(L, -2) != LUA_TNIL;
  lua_pop(L, 2);
  return has_id;
}

/* A move must not start a child that has ended meanwhile. But a strategy that stops children by
 * itself needs real starts. */
static bool may_only_move(const call *c) {
  const lph_proc *caller = c->ctx->cur->proc;
  return caller && !caller->sent_stops;
}

/* the spec on the top, number `index` of a list (0: of none) */
static int add_spec(lua_State *L, call *c, size_t index) {
  int from = c->options.child_metadata, mapping = c->options.child_mapping;
  ph_hub *h = c->hub->h;
  if (!h) return lph_error(L, PH_ENOTALIVE, NULL); /* a handler of a hook has stopped it */
  bool given = false, guided = mapping && ph_hub_is_guided(h);
  bool moves = is_in_set(L, c, "moving");
  bool is_final = c->form == FINAL_SPEC || is_in_set(L, c, "final");
  c->final_count += is_final;
  int refused = guided ? lph_mapping_pack(L, h, mapping, &c->nodes) : 0;
  if (!refused && from)
    refused = lph_child_metadata(c->ctx, L, from, PH_EOPTION, &c->scratch, &c->own, &given);
  if (!refused && !given) c->own = ph_bytes_ref(c->metadata);
  if (!refused && !is_final && c->form != EDITED_SPEC)
    refused = lph_hook_alter(L, c->hub, &c->own, guided ? &c->nodes : NULL, &c->scratch);
  if (!refused) refused = lph_specs_add_at(L, c->hub, c->op, NULL, c->own, &c->scratch, index);
  ph_bytes_unref(lph_env(c->ctx), c->own);
  c->own = NULL;
  if (refused) return refused;
  if (moves && may_only_move(c)) ph_op_follow(c->op);
  int err = guided ? ph_op_place(c->op, ph_buf_at(&c->nodes), ph_buf_size(&c->nodes)) : 0;
  return err ? lph_error(L, err, NULL) : 0;
}

static int read_spec(lua_State *L, call *c, size_t i) {
  lua_rawgeti(L, A_WHAT, (lua_Integer)i);
  int refused = add_spec(L, c, i);
  if (!refused || !is_duplicate(L)) return refused;
  if (!c->duplicate) lua_replace(L, A_LATER); /* a wrong spec further on comes first */
  c->duplicate = true;
  lua_settop(L, A_TOP);
  return 0;
}

static int read_one_spec(lua_State *L, call *c, size_t) {
  lua_pushvalue(L, A_WHAT);
  return add_spec(L, c, 0);
}

static const char watcher_key;

/* watch_starts(fn or nil): fn(hub, specs) hears of each start_child and start_children, whatever
 * becomes of the request. fn(hub, nil, id) hears of each message with a spec. See departures.lua.
 */
static int watch_starts(lua_State *L) {
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &watcher_key);
  return 0;
}

static bool push_watcher(lua_State *L) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &watcher_key) == LUA_TFUNCTION) return true;
  lua_pop(L, 1);
  return false;
}

void lph_op_note_need(lua_State *L, int hub, int id) {
  if (!push_watcher(L)) return;
  lua_pushvalue(L, hub);
  lua_pushnil(L);
  lua_pushvalue(L, id);
  lua_call(L, 3, 0);
}

static void tell_watcher(lua_State *L, form what) {
  if (!push_watcher(L)) return;
  lua_pushvalue(L, A_HUB);
  if (what == ONE_START) lua_createtable(L, 1, 0);
  lua_pushvalue(L, A_WHAT);
  if (what == ONE_START) lua_rawseti(L, -2, 1);
  lua_call(L, 2, 0);
}

/* An empty list is a result of its own for a redistribution with valid options. */
static int answer_empty_list(lua_State *L, call *c) {
  int n = 1;
  if (c->form != REDISTRIBUTION)
    n = lph_error(L, PH_ENOCHILDREN, NULL);
  else if (c->options.err)
    n = refuse_option(L, c);
  else
    lua_pushliteral(L, "no_children_to_redistribute");
  call_release(c);
  return n;
}

static int start(lua_State *L, form what) {
  size_t n = 1;
  bool single = what != STARTS;
  lph_hub *hub = lph_hub_arg(L, lph_get(L), A_HUB);
  check_types(L, true);
  if (what == ONE_START || what == STARTS) tell_watcher(L, what);
  if (!hub) return lph_no_hub(L);
  int err = single ? 0 : lph_list_length(L, A_WHAT, &n);
  if (err == PH_ENOTLIST) return lph_error(L, err, NULL);
  call *c = call_begin(L, hub, what, PH_OP_START, n);
  const lph_options *o = &c->options;
  if (what == STARTS && o->is_redistribution) c->form = REDISTRIBUTION;
  if (n == 0) return answer_empty_list(L, c);
  if (o->metadata && !o->err && pack_metadata(L, c, o->metadata)) lua_replace(L, A_LATER);
  lua_settop(L, A_TOP);
  bool has_nodes = what >= NEW_SPEC; /* a guided child keeps them */
  if (!o->err && !has_nodes && lph_mapping_check(L, hub->h, o)) lua_replace(L, A_LATER);
  lua_settop(L, A_TOP);
  return call_run(L, c, PH_OP_START, single ? read_one_spec : read_spec);
}

static int request(lua_State *L, const char *name, lua_CFunction f) {
  return lph_is_journalled(lph_get(L)) ? lph_intercept(L, name, f) : lph_after_commit(L, f);
}

static int start_child_now(lua_State *L) {
  return start(L, ONE_START);
}

static int start_child(lua_State *L) {
  return request(L, "start_child", start_child_now);
}

static int start_children_now(lua_State *L) {
  return start(L, STARTS);
}

static int start_children(lua_State *L) {
  return request(L, "start_children", start_children_now);
}

int lph_op_need(lua_State *L) {
  return start(L, NEED);
}

/* prepare_spec(hub, spec, options) -> the spec of a restart, altered and admitted; or nil, err */
static int prepare_spec(lua_State *L) {
  return start(L, NEW_SPEC);
}

/* prepare_edited_spec(hub, spec, options) -> the spec of an update, admitted; or nil, err */
static int prepare_edited_spec(lua_State *L) {
  return start(L, EDITED_SPEC);
}

int lph_op_respec(lua_State *L) {
  return start(L, FINAL_SPEC);
}

/* ---- Stops ------------------------------------------------------------------------------------
 */

/* An id asked for twice is stopped once. */
static int add_id(call *c, const char *id, size_t n, uint64_t tag) {
  if (lph_id_fits(n)) {
    int err = ph_op_add(c->op, id, n, NULL, NULL);
    if (!err) ph_op_bind(c->op, tag);
    return err == PH_EDUPID ? 0 : err;
  }
  ph_w_str(&c->lost, id, n < 2 * PH_MAX_ID ? n : 2 * PH_MAX_ID);
  c->lost_count++;
  return c->lost.oom ? PH_ENOMEM : 0;
}

static int read_id(lua_State *L, call *c, size_t i) {
  size_t n;
  if (c->form == ONE_STOP)
    lua_pushvalue(L, A_WHAT);
  else
    lua_rawgeti(L, A_WHAT, (lua_Integer)i);
  if (lua_type(L, -1) != LUA_TSTRING) {
    lua_pushnil(L);
    lph_push_error(L, PH_ENOTLIST, "a child id is a string, number %d of the list is a %s", (int)i,
                   luaL_typename(L, -2));
    lua_pushinteger(L, (lua_Integer)i);
    lua_setfield(L, -2, "index");
    return 2;
  }
  const char *id = lua_tolstring(L, -1, &n);
  c->options.starts ? (void)lua_rawgeti(L, c->options.starts, (lua_Integer)i) : lua_pushnil(L);
  int err = add_id(c, id, n, (uint64_t)lua_tointeger(L, -1));
  if (err) return lph_error(L, err, NULL);
  lua_settop(L, A_TOP);
  return 0;
}

static int stop(lua_State *L, bool single, bool may_be_empty) {
  size_t n = 1, len;
  lph_hub *hub = lph_hub_arg(L, lph_get(L), A_HUB);
  if (single) (void)lph_id_arg(L, A_WHAT, &len);
  check_types(L, !single);
  if (!hub) return lph_no_hub(L);
  int err = single ? 0 : lph_list_length(L, A_WHAT, &n);
  if (err && !(err == PH_ENOCHILDREN && may_be_empty)) return lph_error(L, err, NULL);
  call *c = call_begin(L, hub, single ? ONE_STOP : STOPS, PH_OP_STOP, n);
  if (c->ctx->cur->proc) c->ctx->cur->proc->sent_stops = true;
  return call_run(L, c, PH_OP_STOP, read_id);
}

static int stop_child_now(lua_State *L) {
  return stop(L, true, false);
}

static int stop_child(lua_State *L) {
  return request(L, "stop_child", stop_child_now);
}

static int stop_children_now(lua_State *L) {
  return stop(L, false, false);
}

/* A list of ids has an item 1, and the keys of a selector are names. */
static bool is_selector(lua_State *L, int idx) {
  if (!lua_istable(L, idx) || lua_rawlen(L, idx) > 0) return false;
  lua_pushnil(L);
  if (!lua_next(L, idx)) return false;
  bool has_name = lua_type(L, -2) == LUA_TSTRING;
  lua_pop(L, 2);
  return has_name;
}

static int stop_children(lua_State *L) {
  if (!is_selector(L, A_WHAT)) return request(L, "stop_children", stop_children_now);
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), A_HUB);
  check_types(L, true);
  return hub ? lph_selection_call(L, "stop_children") : lph_no_hub(L);
}

static int stop_selected_now(lua_State *L) {
  return stop(L, false, true);
}

/* stop_selected(hub, ids, options): as stop_children, but the list may be empty */
static int stop_selected(lua_State *L) {
  return request(L, "stop_children", stop_selected_now);
}

const luaL_Reg lph_op_functions[] = {{"watch_starts", watch_starts},
                                     {"start_child", start_child},
                                     {"start_children", start_children},
                                     {"stop_child", stop_child},
                                     {"stop_children", stop_children},
                                     {"stop_selected", stop_selected},
                                     {"prepare_spec", prepare_spec},
                                     {"prepare_edited_spec", prepare_edited_spec},
                                     {NULL, NULL}};
