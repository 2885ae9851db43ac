/* Records have binary keys, which sets them apart from timers and subscriptions. Functions that
 * take a pid also work from other processes of the node; the others are for the server itself. */
#include "app/hubs/once.h"

#include <string.h>

#include "app/process/pairs.h"
#include "hub/host/once.h"
#include "hubs/hubs.h"
#include "hubs/once_base.h"
#include "proc/pacer.h"
#include "process/once.h"
#include "process/save.h"
#include "topic/topic.h"

/* ---- Servers */

static lph_proc *own_server(lua_State *L) {
  lph_proc *lp = lph_get(L)->cur->proc;
  if (!lph_is_durable_server(lp)) lph_raise(L, PH_ENOCHILD, "the caller is no durable gen_server");
  return lp;
}

const ph_child *lph_once_child(lua_State *L) {
  const lph_proc *lp = lph_live_server(L);
  const ph_child *c = lp ? ph_child_of(lp->p) : NULL;
  return c && ph_child_has_register(c) ? c : NULL;
}

static int push_boolean(lua_State *L, bool value) {
  lua_pushboolean(L, value);
  return 1;
}

/* child() -> hub, id, kind, sleep_after, key_lifetime, and true if only the process has
 * exactly_once; nothing if the caller is no server of a hub */
static int child(lua_State *L) {
  const lph_proc *lp = lph_get(L)->cur->proc;
  ph_child_name name;
  if (!lp || !lp->module || !ph_child_name_of(lp->p, &name)) return 0;
  const ph_spec *spec = ph_child_spec(ph_child_of(lp->p));
  lua_pushlstring(L, name.hub, name.hub_len);
  lua_pushlstring(L, name.id, name.id_len);
  lua_pushstring(L, lp->p->exactly_once ? "exactly_once" : lp->p->saves ? "durable" : "plain");
  spec->sleep_after ? lua_pushinteger(L, (lua_Integer)spec->sleep_after) : lua_pushnil(L);
  spec->key_lifetime ? lua_pushinteger(L, (lua_Integer)spec->key_lifetime) : lua_pushnil(L);
  return spec->exactly_once || !lp->p->exactly_once ? 5 : 5 + push_boolean(L, true);
}

static void push_records(lph_ctx *ctx, lua_State *L, ph_reader *r) {
  uint32_t count = 0;
  ph_token key;
  lua_newtable(L);
  if (ph_reader_left(r) && ph_r_map(r, &count)) lph_raise(L, PH_EMALFORMED, NULL);
  while (count-- > 0) {
    int err = ph_r_next(r, &key);
    bool is_ours = !err && key.type == PH_T_BIN;
    if (is_ours) lua_pushlstring(L, (const char *)key.ptr, key.len);
    if (!err) err = is_ours ? lph_unpack(ctx, L, r) : ph_r_skip(r);
    if (err) lph_raise(L, err, "a saved record cannot be read");
    if (is_ours) lua_rawset(L, -3);
  }
}

static void kill_server(const lph_proc *lp) { /* of this node, which takes no memory */
  ph_sys *sys = lp->p->sys;
  (void)ph_signal(sys, lp->p->pid, lp->p->pid, ph_reason_get(sys, PH_REASON_KILL), true);
}

/* attach(instance) -> the records that belong to the state, by name
 *
 * The child may have lost its register since its start, to another owner or because the hub ends.
 * That is no failure: the server is killed, as it would be a moment later, and gets nothing. */
static int attach(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_proc *lp = ctx->cur->proc;
  ph_bytes *value = NULL;
  if (!lph_is_durable_server(lp) || !ph_child_has_register(ph_child_of(lp->p))) {
    if (lp && lp->p) kill_server(lp);
    return 0;
  }
  int err = lph_foreign(ctx, lp) ? ph_child_read(ph_child_of(lp->p), &value) : PH_ENOMEM;
  if (err) return lph_raise(L, err, NULL);
  lph_rare *rare = lph_rare_of(lp);
  ph_bytes_unref(ctx->env, rare->saved);
  rare->saved = value; /* so that an error frees it */
  ph_reader r;
  const uint8_t *state = NULL;
  size_t n = 0;
  ph_reader_init(&r, value ? value->data : NULL, value ? value->len : 0);
  if (value && ph_r_value(&r, &state, &n)) return lph_raise(L, PH_EMALFORMED, NULL);
  push_records(ctx, L, &r);
  rare->saved = value ? ph_bytes_new(ctx->env, state, n) : NULL;
  ph_bytes_unref(ctx->env, value);
  if (value && !rare->saved) return lph_raise(L, PH_ENOMEM, NULL);
  lua_pushvalue(L, 1);
  rare->instance = lph_slot_new(ctx, L);
  lp->has_records = true;
  return 1;
}

static int has_state(lua_State *L) {
  return push_boolean(L, lph_rare_of(own_server(L))->saved != NULL);
}

/* queued_for() -> ph_msg_queued_for of the message that the server handles, in ms */
static int queued_for(lua_State *L) {
  const lph_proc *lp = own_server(L);
  lua_pushinteger(L, (lua_Integer)(ph_msg_queued_for(lp->p->sys, lp->task->request) / PH_MS(1)));
  return 1;
}

static int args(lua_State *L) {
  lph_unpack_bytes(lph_get(L), L, lph_rare_of(own_server(L))->args);
  return 1;
}

/* ---- Values */

static int push_packed(lua_State *L, const ph_buf *b) {
  lua_pushlstring(L, (const char *)ph_buf_at(b), ph_buf_size(b));
  return 1;
}

static ph_key check_packed(lua_State *L, int arg) {
  ph_key packed;
  packed.p = luaL_checklstring(L, arg, &packed.n);
  return packed;
}

/* False if no byte is the first one of a MessagePack extension. */
static bool may_have_extension(ph_key packed) {
  const uint8_t *p = packed.p, *end = p + packed.n;
  while (p < end && !(*p >= 0xc7 && *p <= 0xc9) && !(*p >= 0xd4 && *p <= 0xd8)) p++;
  return p < end;
}

/* hash(packed, only without extensions) -> the hash; nothing if there may be an extension */
static int hash(lua_State *L) {
  ph_key packed = check_packed(L, 1);
  if (lua_toboolean(L, 2) && may_have_extension(packed)) return 0;
  if (ph_value_check(packed.p, packed.n)) return lph_raise(L, PH_EMALFORMED, NULL);
  lua_pushinteger(L, (lua_Integer)ph_value_hash(packed.p, packed.n));
  return 1;
}

/* check_spec(spec) -> true; or nil, err. The values of the fields are checked by the start. */
static int check_spec(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_spec_error e;
  size_t n;
  if (lph_spec_pack(ctx, L, 1, &ctx->packed, &n, &e)) return push_boolean(L, true);
  return e.err == PH_ENOMEM ? lph_raise(L, e.err, NULL) : lph_refuse(L, e.err, e.key, e.message);
}

/* ---- Saves */

/* crash(pid) */
static int crash(lua_State *L) {
  const lph_proc *lp = lph_live_server(L);
  if (lp) kill_server(lp);
  return 0;
}

/* record(pid, name, value). After an error the server saves nothing more. */
static int record(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_proc *lp = lph_live_server(L);
  ph_key name = check_packed(L, 2);
  ph_buf *b = &ctx->packed;
  char path[LPH_PATH] = "record";
  if (!lp) return 0;
  ph_buf_reset(b);
  int err = lph_pack(ctx, L, 3, b, path, sizeof path); /* nil removes the record */
  size_t value_len = ph_buf_size(b);
  ph_w_bin(b, name.p, name.n);
  if (!err && b->oom) err = PH_ENOMEM;
  if (!err)
    err = ph_hub_record(lp->p, (ph_key){ph_buf_at(b) + value_len, ph_buf_size(b) - value_len},
                        (ph_key){ph_buf_at(b), value_len});
  if (!err) return 0;
  kill_server(lp);
  return err == PH_ENOMEM ? lph_raise(L, err, NULL) : lph_raise(L, err, "%s", path);
}

void lph_once_put(lua_State *L, ph_key changes) {
  const lph_proc *lp = lph_live_server(L);
  if (!lp || ph_hub_records(lp->p, changes) == 0) return;
  kill_server(lp);
  lph_raise(L, PH_ENOMEM, NULL);
}

/* pack_record(name, value) -> a string for put_records */
static int pack_record(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_key name = check_packed(L, 1);
  ph_buf *b = &ctx->packed;
  char path[LPH_PATH] = "record";
  ph_buf_reset(b);
  ph_w_bin(b, name.p, name.n);
  int err = lph_pack(ctx, L, 2, b, path, sizeof path);
  if (err == PH_ENOMEM || b->oom) return lph_raise(L, PH_ENOMEM, NULL);
  if (err) return lph_raise(L, err, "%s", path);
  lua_pushlstring(L, (const char *)ph_buf_at(b), ph_buf_size(b));
  return 1;
}

/* put_records(pid, concatenated results of pack_record). After an error the server saves nothing
 * more. */
static int put_records(lua_State *L) {
  lph_once_put(L, check_packed(L, 2));
  return 0;
}

/* pack_state(state) -> string, whether it or a timer has changed; or nil, err */
static int pack_state(lua_State *L) {
  lph_proc *lp = own_server(L);
  const ph_buf *b = &lph_get(L)->packed;
  char path[LPH_PATH] = "state";
  lua_settop(L, 1);
  int err = lph_save_pack(L, lp, 1, path, sizeof path);
  if (err) return lph_error(L, err, "%s", path);
  bool is_same = lph_is_saved(lp, ph_buf_at(b), ph_buf_size(b));
  push_packed(L, b);
  lua_pushboolean(L, !is_same || lph_timers_differ(L, lp));
  return 2;
}

/* save([result of pack_state]). Without it, the saved state stays.
 * A server that has been killed may have missed some of its changes to records. */
static int save(lua_State *L) {
  lph_proc *lp = own_server(L);
  size_t n;
  const char *packed = luaL_optlstring(L, 1, NULL, &n);
  if (lp->p->killed) return 0;
  int err = packed ? lph_save_packed(L, lp, packed, n) : lph_save_unchanged(L, lp);
  return err ? lph_raise(L, err, NULL) : 0;
}

static int flush(lua_State *L) {
  lph_proc *lp = own_server(L);
  const ph_bytes *state = lph_rare_of(lp)->saved;
  int err = lp->p->killed ? 0 : state ? ph_hub_save(lp->p, state->data, state->len) : PH_ENOMEM;
  return err ? lph_raise(L, err, NULL) : 0;
}

static int checkpointed(lua_State *L, int, lua_KContext k) {
  return push_boolean(L, ((const lph_task *)k)->err == 0);
}

/* checkpoint(pid[, ms]) -> true once the records are committed; false: they may not be. A failed
 * save has dropped the changes, so it kills the server: a later checkpoint would pass for their
 * commit. */
static int checkpoint(lua_State *L) {
  uint64_t due = lph_due(lph_get(L), lph_check_ms(L, 2, UINT64_MAX));
  lph_task *t = lph_wait_begin(L, lph_get(L));
  const lph_proc *lp = lph_live_server(L);
  const ph_bytes *state = lp ? lph_rare_of(lp)->saved : NULL;
  int err = !lp ? PH_EEXIT : state ? ph_wait(lph_waiter(t), due) : PH_ENOMEM;
  if (!err) err = ph_child_save(ph_child_of(lp->p), t->w.obj.ref, state->data, state->len);
  if (!err) return lph_wait(L, t, checkpointed);
  lph_wait_drop(t);
  if (lp) kill_server(lp);
  return err == PH_ENOMEM ? lph_raise(L, err, NULL) : push_boolean(L, false);
}

static int paced(lua_State *, int, lua_KContext) {
  return 0;
}

/* pace(): waits until the pacer admits the calling server */
static int pace(lua_State *L) {
  const lph_proc *lp = lph_get(L)->cur->proc;
  if (!lph_is_durable_server(lp)) return 0;
  lph_task *t = lph_wait_begin(L, lph_get(L));
  bool waits = ph_wait(lph_waiter(t), PH_NEVER) == 0 && !ph_pacer_enter(lp->p, t->w.obj.ref);
  if (waits) return lph_wait(L, t, paced);
  lph_wait_drop(t);
  return 0;
}

/* ---- Answers that wait for no commit */

static ph_ref check_caller(lua_State *L) {
  ph_ref ref;
  if (!lph_to_ref(L, 1, &ref)) luaL_typeerror(L, 1, "from (of handle_call)");
  return ref;
}

static int answer(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_ref ref = check_caller(L);
  int err;
  ph_msg *m = lph_msg(ctx, L, 2, PH_C_REPLY, ph_id_node(ref) != PH_SELF, NULL, 0, &err);
  if (m && (err = ph_reply(ctx->sys, 0, ref, m)) == 0) return 0;
  ph_msg_free(ctx->sys, m);
  return lph_raise(L, err, NULL);
}

/* refuse(from, err): the call returns nil and that error */
static int refuse(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_ref ref = check_caller(L);
  int err;
  ph_bytes *why = lph_pack_reason(ctx, L, 2, NULL, 0, &err);
  if (!why) return lph_raise(L, err, NULL);
  ph_refuse(ctx->sys, ref, PH_ENOCHILD, why);
  ph_bytes_unref(ctx->env, why);
  return 0;
}

/* ---- The life of an instance */

static int restarts(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const lph_proc *lp = own_server(L);
  int err;
  ph_bytes *reason = lph_pack_reason(ctx, L, 1, NULL, 0, &err);
  if (!reason) return lph_raise(L, err, NULL);
  bool again = ph_child_restarts(ph_child_of(lp->p), reason);
  ph_bytes_unref(ctx->env, reason);
  return push_boolean(L, again);
}

static int announce_end(lua_State *L) {
  ph_child_announce_end(ph_child_of(own_server(L)->p), (uint64_t)luaL_optinteger(L, 1, 0));
  return 0;
}

static int push_unsigned(lua_State *L, uint64_t value) {
  lua_pushinteger(L, (lua_Integer)value);
  return 1;
}

/* set_successor(hub, spec, options) -> the hash of the spec; or nil, err */
static int set_successor(lua_State *L) {
  const lph_proc *lp = own_server(L);
  lph_pushfunction(lph_get(L), L, lph_op_need);
  lua_insert(L, 1);
  lua_call(L, lua_gettop(L) - 1, 2);
  if (!lua_islightuserdata(L, 1)) return 2;
  ph_op *op = lua_touserdata(L, 1);
  bool lives = lph_is_durable_server(lp); /* a handler of a hook may have stopped the hub */
  if (lives) push_unsigned(L, ph_child_set_successor(ph_child_of(lp->p), op));
  ph_op_free(op);
  return lives ? 1 : lph_error(L, PH_ENOTALIVE, NULL);
}

/* start() -> ph_child_stop_target, the hash of the spec */
static int start(lua_State *L) {
  const ph_child *c = ph_child_of(own_server(L)->p);
  push_unsigned(L, ph_child_stop_target(c));
  push_unsigned(L, ph_child_spec_hash(c));
  return 2;
}

static int opening(lua_State *L) {
  uint64_t id = ph_child_opening(ph_child_of(own_server(L)->p));
  return id ? push_unsigned(L, id) : 0;
}

/* roll_back(pid, without delay) */
static int roll_back(lua_State *L) {
  lph_proc *lp = lph_live_server(L);
  if (lp) lp->unsaved = true;
  if (lp && lua_toboolean(L, 2)) ph_child_expect_rollback(ph_child_of(lp->p));
  return 0;
}

/* set_activity(pid, name) */
static int set_activity(lua_State *L) {
  static const char *const names[] = {"callback", "idle", "suspended", NULL};
  static const ph_activity activities[] = {PH_ACTIVITY_CALLBACK, PH_ACTIVITY_IDLE,
                                           PH_ACTIVITY_SUSPENDED};
  int index = luaL_checkoption(L, 2, NULL, names);
  const lph_proc *lp = lph_live_server(L);
  if (lp) ph_child_set_activity(ph_child_of(lp->p), activities[index]);
  return 0;
}

/* begin_step(name) -> false: the child is about to be stopped */
static int begin_step(lua_State *L) {
  ph_key name = check_packed(L, 1);
  return push_boolean(L, ph_child_begin_step(ph_child_of(own_server(L)->p), name));
}

static int set_idle(lua_State *L) {
  lph_rare_of(own_server(L))->has_work = !lua_toboolean(L, 1);
  return 0;
}

/* An ended child has no subscriptions, no timers but that of its keys, and no `terminate`. */
static int set_ended(lua_State *L) {
  lph_proc *lp = own_server(L);
  lp->ended = lua_toboolean(L, 1);
  if (!lp->ended) return 0;
  ph_unsubscribe_all(lp->p);
  lua_pushlstring(L, LPH_KEYS_TIMER, sizeof LPH_KEYS_TIMER - 1);
  lph_timers_clear(L, lp, lua_gettop(L));
  return 0;
}

static int has_timer(lua_State *L) {
  lua_pushlstring(L, LPH_KEYS_TIMER, sizeof LPH_KEYS_TIMER - 1);
  return push_boolean(L, lph_timer_is_running(L, own_server(L), lua_gettop(L)));
}

/* skip_timer(name, the wall time at which it has fired) */
static int skip_timer(lua_State *L) {
  luaL_checktype(L, 1, LUA_TSTRING);
  lph_timer_skip(L, own_server(L), 1, (uint64_t)luaL_checkinteger(L, 2));
  return 0;
}

/* saved_due(pid, name) -> the wall time of that timer as last saved; nothing if it has none */
static int saved_due(lua_State *L) {
  lph_proc *lp = lph_live_server(L);
  luaL_checktype(L, 2, LUA_TSTRING);
  uint64_t due = lp ? lph_timer_saved_due(L, lp, 2) : 0;
  return due ? push_unsigned(L, due) : 0;
}

static int timers_differ(lua_State *L) {
  return push_boolean(L, lph_timers_differ(L, own_server(L)));
}

static int order_timers(lua_State *L) {
  lph_timers_order(L, own_server(L));
  return 0;
}

/* For the init of an actor's server. */
static int set_actor(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_proc *lp = ctx->cur->proc;
  if (!lp || !lph_foreign(ctx, lp)) return lph_raise(L, PH_ENOMEM, NULL);
  lph_rare_of(lp)->is_actor = true;
  return 0;
}

/* set_respawned(boolean), for the processes that the caller spawns from now on */
static int set_respawned(lua_State *L) {
  lph_proc *lp = lph_get(L)->cur->proc;
  if (lp) lp->is_respawned = lua_toboolean(L, 1);
  return 0;
}

static int is_respawned(lua_State *L) {
  const lph_proc *lp = lph_get(L)->cur->proc;
  return push_boolean(L, lp && lp->is_respawned);
}

/* ---- Hubs */

static const ph_hub *hub_of(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  return hub ? hub->h : NULL;
}

/* start_of(hub, id) -> the tag of the child's start, and ph_row_is_requested; nothing if this node
 * does not know the start */
static int start_of(lua_State *L) {
  const ph_row *row = lph_row_arg(L);
  if (!row) return 0;
  const ph_hub *h = hub_of(L);
  push_unsigned(L, ph_row_start_tag(h, row));
  lua_pushboolean(L, ph_row_is_requested(h, row));
  return 2;
}

static int is_stopping(lua_State *L) {
  const ph_hub *h = hub_of(L);
  return push_boolean(L, !h || ph_hub_is_stopping(h));
}

static const luaL_Reg functions[] = {{"once_announce_end", announce_end},
                                     {"once_answer", answer},
                                     {"once_args", args},
                                     {"once_attach", attach},
                                     {"once_begin_step", begin_step},
                                     {"once_check_spec", check_spec},
                                     {"once_checkpoint", checkpoint},
                                     {"once_child", child},
                                     {"once_crash", crash},
                                     {"once_flush", flush},
                                     {"once_has_state", has_state},
                                     {"once_has_timer", has_timer},
                                     {"once_hash", hash},
                                     {"once_set_respawned", set_respawned},
                                     {"once_is_respawned", is_respawned},
                                     {"once_is_stopping", is_stopping},
                                     {"once_opening", opening},
                                     {"once_order_timers", order_timers},
                                     {"once_pace", pace},
                                     {"once_pack_state", pack_state},
                                     {"once_queued_for", queued_for},
                                     {"once_record", record},
                                     {"once_pack_record", pack_record},
                                     {"once_put_records", put_records},
                                     {"once_refuse", refuse},
                                     {"once_restarts", restarts},
                                     {"once_roll_back", roll_back},
                                     {"once_save", save},
                                     {"once_saved_due", saved_due},
                                     {"once_set_activity", set_activity},
                                     {"once_set_actor", set_actor},
                                     {"once_set_ended", set_ended},
                                     {"once_set_idle", set_idle},
                                     {"once_set_successor", set_successor},
                                     {"once_skip_timer", skip_timer},
                                     {"once_start", start},
                                     {"once_start_of", start_of},
                                     {"once_timers_differ", timers_differ},
                                     {NULL, NULL}};

void lph_once_open(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_setfuncs(ctx, L, lph_record_functions);
  lph_setfuncs(ctx, L, lph_segment_functions);
  lph_pairs_open(ctx, L);
}
