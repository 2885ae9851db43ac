#include "hubs/state.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "hub/host/state.h"
#include "hubs/hubs.h"
#include "hubs/once_base.h"
#include "hubs/rows.h"
#include "process/once.h"
#include "values/versioned.h"
#include "wire/writer.h"

enum { A_HUB = 1, A_ID, A_MS, A_VALUE, A_VERSION, A_REVISION, A_CHANGES };
enum { A_EXTENT = A_VALUE }; /* of a read */

typedef struct revision {
  char text[sizeof "0123456789abcdef"];
} revision;

/* The summary of an actor's rows changes with each of them. */
static revision revision_of(lph_versioned state, ph_key summary) {
  revision r;
  uint64_t hash = ph_hash64(ph_value_hash(state.value, state.len) + state.version);
  if (summary.n) hash = ph_hash64(hash ^ ph_value_hash(summary.p, summary.n));
  snprintf(r.text, sizeof r.text, "%016" PRIx64, hash);
  return r;
}

/* ---- On the node that holds the child */

typedef struct request {
  ph_hub *hub;
  const char *id;
  size_t len;
  lph_task *task; /* its wait has begun */
  ph_ref waiter;
} request;

/* 0, or an error: then no wait has begun. */
static int begin(lua_State *L, request *q) {
  lph_ctx *ctx = lph_get(L);
  (void)lph_hub_arg(L, ctx, A_HUB);
  q->id = lph_id_arg(L, A_ID, &q->len);
  uint64_t due = lph_due(ctx, lph_check_ms(L, A_MS, 0));
  q->task = lph_wait_begin(L, ctx);
  const lph_hub *hub = lph_hub_to(L, ctx, A_HUB); /* a finalizer may have stopped it */
  int err = !hub ? PH_ENOTALIVE : !lph_id_fits(q->len) ? PH_ENOCHILD : 0;
  if (!err) err = ph_wait(lph_waiter(q->task), due);
  if (err) {
    lph_wait_drop(q->task);
    return err;
  }
  q->hub = hub->h;
  q->waiter = q->task->w.obj.ref;
  return 0;
}

static int failure(lua_KContext k) { /* of a wait that has changed nothing; 0: none */
  int err = k ? ((const lph_task *)k)->err : 0;
  if (err == PH_ERUINED) return 0; /* the repeated request names the child */
  return err == PH_EEXIT ? PH_EBUSY : err;
}

/* Waits for what the core has begun, or until the request can be repeated. */
static int await(lua_State *L, const request *q, int err, lua_KFunction done, lua_KFunction again) {
  if (!err || err == PH_EAGAIN) return lph_wait(L, q->task, err ? again : done);
  lph_wait_drop(q->task);
  return err == PH_ERUINED ? lph_ruined_error(L, q->id) : lph_error(L, err, NULL);
}

static int was_read(lua_State *L, int, lua_KContext k) {
  const ph_msg *m = ((const lph_task *)k)->msg;
  if (failure(k) || !m->len) return lph_error(L, failure(k) ? failure(k) : PH_ENOTFOUND, NULL);
  lua_pushlstring(L, (const char *)m->data, m->len);
  return 1;
}

static int read_again(lua_State *L, int, lua_KContext k) {
  static const char *const extents[] = {
      [PH_BARE] = "bare", [PH_WITH_TIMERS] = "timers", [PH_WITH_ROWS] = "rows", NULL};
  ph_extent extent = (ph_extent)luaL_checkoption(L, A_EXTENT, "timers", extents);
  request q;
  int err = failure(k) ? failure(k) : begin(L, &q);
  if (err) return lph_error(L, err, NULL);
  err = ph_hub_read_state(q.hub, q.id, q.len, q.waiter, extent);
  return await(L, &q, err, was_read, read_again);
}

/* state_read(hub, id, ms[, "bare"|"timers"|"rows"]) -> the packed state and records. The error
 * `busy` invites a retry, and `not_found` says that the child has no saved state. */
static int state_read(lua_State *L) {
  lua_settop(L, A_EXTENT);
  return read_again(L, LUA_OK, 0);
}

static int was_kept(lua_State *L, int, lua_KContext k) {
  if (failure(k)) return lph_error(L, failure(k), NULL);
  lua_pushboolean(L, false);
  return 1;
}

static int was_replaced(lua_State *L, int, lua_KContext k) {
  int err = ((const lph_task *)k)->err;
  if (err) return lph_error(L, err, "%s; the state may have been replaced", ph_err_text(err));
  lua_pushboolean(L, true);
  return 1;
}

static int write_state(lph_ctx *ctx, const request *q, lph_versioned state, ph_key changes) {
  ph_buf b;
  ph_buf_init(&b, ctx->env);
  lph_versioned_begin(&b, state.version);
  ph_w_raw(&b, state.value, state.len);
  lph_versioned_end(&b, state.version);
  ph_key packed = {ph_buf_at(&b), ph_buf_size(&b)};
  int err =
      b.oom ? PH_ENOMEM : ph_hub_replace_state(q->hub, q->id, q->len, q->waiter, packed, changes);
  ph_buf_deinit(&b);
  return err;
}

/* A server that is given nil keeps the state from init, and would save that state. */
static bool would_reset(const request *q, lph_versioned state) {
  ph_reader r;
  ph_token t;
  ph_reader_init(&r, state.value, state.len);
  return ph_r_next(&r, &t) == 0 && t.type == PH_T_NIL && ph_hub_is_durable(q->hub, q->id, q->len);
}

/* Lua does not run between the comparison and the write, so no save can come between them. */
static int replace_again(lua_State *L, int, lua_KContext k) {
  lph_ctx *ctx = lph_get(L);
  request q;
  ph_bytes *saved;
  int err = failure(k) ? failure(k) : begin(L, &q);
  if (err) return lph_error(L, err, NULL);
  err = ph_hub_peek_state(q.hub, q.id, q.len, q.waiter, &saved);
  if (err) return await(L, &q, err, NULL, replace_again);

  lph_versioned old = {.version = LPH_FIRST_VERSION}, new;
  if (saved) old = lph_versioned_read(saved->data, saved->len);
  ph_key changes = {0};
  changes.p = lua_tolstring(L, A_CHANGES, &changes.n);
  new.version = lua_isnil(L, A_VERSION) ? old.version : (uint32_t)lua_tointeger(L, A_VERSION);
  new.value = (const uint8_t *)lua_tolstring(L, A_VALUE, &new.len);
  ph_key summary = saved ? lph_rows_summary((ph_key){saved->data, saved->len}) : (ph_key){0};
  revision current = saved ? revision_of(old, summary) : (revision){""};
  bool is_same = !changes.n && strcmp(revision_of(new, summary).text, current.text) == 0;
  const char *refusal = saved ? lph_once_refuses_replacement(saved) : NULL;
  ph_bytes_unref(ctx->env, saved);

  if (is_same) {
    err = ph_hub_read_state(q.hub, q.id, q.len, q.waiter, PH_BARE);
    return await(L, &q, err, was_kept, replace_again);
  }
  if (would_reset(&q, new)) refusal = "the state of a durable child cannot be set to nil";
  if (refusal) {
    lph_wait_drop(q.task);
    return lph_error(L, PH_EINVAL, "%s", refusal);
  }
  if (lua_isnil(L, A_REVISION) || strcmp(lua_tostring(L, A_REVISION), current.text) == 0)
    return await(L, &q, write_state(ctx, &q, new, changes), was_replaced, replace_again);
  lph_wait_drop(q.task);
  lua_pushnil(L);
  lph_push_error_code(L, "state_changed", "the state has changed since that revision was read");
  return 2;
}

/* Pushes the first value in these bytes [-0, +1]. */
static int unpack(lua_State *L, ph_reader *r, int arg) {
  size_t n;
  const char *packed = luaL_checklstring(L, arg, &n);
  ph_reader_init(r, packed, n);
  return lph_unpack(lph_get(L), L, r);
}

/* 0 if an instance on this node could read the value, and save it again. */
static int check_value(lua_State *L) {
  ph_reader r;
  int err = unpack(L, &r, A_VALUE);
  if (err) return err;
  lua_pop(L, 1);
  size_t n;
  const char *packed = lua_tolstring(L, A_VALUE, &n);
  if (lph_versioned_read(packed, n).len != n) return PH_EMALFORMED;
  return n > lph_get(L)->max_message ? PH_ETOOLARGE : ph_value_check(packed, n);
}

/* state_replace(hub, id, ms, packed value[, version[, revision[, changes of records]]]) -> true, or
 * false if the child has that state already. Without a version the state keeps its own. Errors as
 * of state_read. */
static int state_replace(lua_State *L) {
  lua_settop(L, A_CHANGES);
  lua_Integer version = luaL_optinteger(L, A_VERSION, LPH_FIRST_VERSION);
  luaL_argcheck(L, version >= LPH_FIRST_VERSION && version <= UINT32_MAX, A_VERSION, "no version");
  (void)luaL_optstring(L, A_REVISION, NULL);
  (void)luaL_optstring(L, A_CHANGES, NULL);
  int err = check_value(L);
  return err ? lph_error(L, err, NULL) : replace_again(L, LUA_OK, 0);
}

/* child_wakes(hub, id) -> when a timer wakes the child that sleeps here, as os.time; or nothing */
static int child_wakes(lua_State *L) {
  size_t len;
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), A_HUB);
  const char *id = lph_id_arg(L, A_ID, &len);
  uint64_t at = hub && lph_id_fits(len) ? ph_hub_wake_at(hub->h, id, len) : 0;
  lua_pushinteger(L, (lua_Integer)(at / 1000));
  return at ? 1 : 0;
}

/* ---- For the command */

static void set_ms(lua_State *L, const char *field, uint64_t ms, bool is_infinite) {
  if (is_infinite)
    lua_pushnumber(L, (lua_Number)HUGE_VAL);
  else
    lua_pushinteger(L, (lua_Integer)ms);
  lua_setfield(L, -2, field);
}

/* Pushes { due=, every= } for a record of process/timer.c, or nil if the timer is over [-0, +1]. */
static int push_timer(lua_State *L, ph_reader *r) {
  enum { LEFT, EVERY, DUE, KNOWN };
  uint64_t fields[KNOWN] = {0};
  uint32_t count = 0;
  int err = ph_r_array(r, &count);
  for (uint32_t i = 0; !err && i < count; i++)
    err = i < KNOWN ? ph_r_uint(r, &fields[i]) : ph_r_skip(r);
  if (err || count < KNOWN) {
    lua_pushnil(L);
    return err;
  }
  lua_createtable(L, 0, 2);
  set_ms(L, "due", fields[DUE], fields[DUE] > INT64_MAX);
  if (fields[EVERY]) set_ms(L, "every", fields[EVERY], fields[EVERY] >= PH_NEVER / PH_MS(1));
  return 0;
}

/* Pushes the records that are timers: those whose keys are strings [-0, +1]. */
static int push_timers(lua_State *L, ph_reader *r) {
  uint32_t count = 0;
  int err = ph_reader_left(r) ? ph_r_map(r, &count) : 0;
  lua_newtable(L);
  for (ph_token key; !err && count > 0; count--) {
    ph_reader look = *r;
    if (ph_r_next(&look, &key) == 0 && key.type == PH_T_STR &&
        !ph_same(key.ptr, key.len, LPH_KEYS_TIMER, sizeof LPH_KEYS_TIMER - 1)) {
      *r = look;
      lua_pushlstring(L, (const char *)key.ptr, key.len);
      if (!(err = push_timer(L, r))) lua_rawset(L, -3);
    } else if (!(err = ph_r_skip(r))) {
      err = ph_r_skip(r);
    }
  }
  return err;
}

/* state_unpack(packed) -> { state=, timers=, version=, revision=, summary=, rows= }; the pending
 * timers and the records of rows by name */
static int state_unpack(lua_State *L) {
  ph_reader r;
  lua_settop(L, 1);
  lua_createtable(L, 0, 4);
  int err = unpack(L, &r, 1);
  if (!err) err = push_timers(L, &r);
  if (err) return lph_error(L, err, NULL);
  lua_setfield(L, 2, "timers");
  lua_setfield(L, 2, "state");
  ph_key saved = {lua_tostring(L, 1), lua_rawlen(L, 1)};
  err = lph_rows_unpack(L, saved);
  if (err) return lph_error(L, err, NULL);
  lph_versioned state = lph_versioned_read(saved.p, saved.n);
  lua_pushinteger(L, state.version);
  lua_setfield(L, 2, "version");
  lph_field(L, "revision", revision_of(state, lph_rows_summary(saved)).text);
  return 1;
}

/* state_value(packed) -> the version and the state; or nil, err */
static int state_value(lua_State *L) {
  ph_reader r;
  size_t n;
  const char *packed = luaL_checklstring(L, 1, &n);
  int err = unpack(L, &r, 1);
  if (err) return lph_error(L, err, NULL);
  lua_pushinteger(L, lph_versioned_read(packed, n).version);
  lua_insert(L, -2);
  return 2;
}

/* state_revision(packed [, summary]) -> the revision of a state that can be unpacked. A state
 * without its records needs the packed summary of its rows. */
static int state_revision(lua_State *L) {
  ph_key saved;
  saved.p = luaL_checklstring(L, 1, &saved.n);
  lph_versioned state = lph_versioned_read(saved.p, saved.n);
  ph_key summary = lph_rows_summary(saved);
  if (!lua_isnoneornil(L, 2)) summary.p = luaL_checklstring(L, 2, &summary.n);
  lua_pushstring(L, revision_of(state, summary).text);
  return 1;
}

/* state_pack(value) -> the packed value */
static int state_pack(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  char path[LPH_PATH] = "state";
  lua_settop(L, 1);
  ph_buf_reset(&ctx->packed);
  int err = lph_pack(ctx, L, 1, &ctx->packed, path, sizeof path);
  if (err) return lph_error(L, err, "%s", path);
  lua_pushlstring(L, (const char *)ph_buf_at(&ctx->packed), ph_buf_size(&ctx->packed));
  return 1;
}

static const luaL_Reg functions[] = {
    {"child_wakes", child_wakes},       {"state_read", state_read},
    {"state_replace", state_replace},   {"state_unpack", state_unpack},
    {"state_pack", state_pack},         {"state_value", state_value},
    {"state_revision", state_revision}, {NULL, NULL}};

void lph_open_state(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_open_rows(ctx, L);
}
