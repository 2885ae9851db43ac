#include "process/migrate.h"

#include "hub/reports/rejections.h"
#include "values/versioned.h"

/* the stack of the callback */
enum { AT_STATE = 1, AT_RECEIVED, AT_MODULE, AT_MIGRATED, AT_REASON };

uint32_t lph_module_version(lua_State *L, int idx) {
  lua_Integer version = LPH_FIRST_VERSION;
  int type = lua_getfield(L, idx, "state_version");
  if (type != LUA_TNIL) version = type == LUA_TNUMBER ? lua_tointeger(L, -1) : 0;
  if (version < LPH_FIRST_VERSION || version > UINT32_MAX)
    luaL_argerror(L, idx, "the module's state_version must be an integer from 1 to 4294967295");
  lua_pop(L, 1);
  return (uint32_t)version;
}

static uint32_t version_of(const ph_msg *m) {
  return lph_versioned_read(m->data, m->len).version;
}

bool lph_needs_migration(const lph_proc *lp, const ph_msg *m) {
  return (m->cls == PH_C_ALTER || m->cls == PH_C_MERGE) && version_of(m) != lp->module->version;
}

bool lph_is_state_newer(const lph_proc *lp, const ph_msg *m) {
  return version_of(m) > lp->module->version;
}

static int refuse(lua_State *L, const lph_task *t, const char *why) {
  lua_pushfstring(L, "the state has version %I and this node's code has state_version %I: %s",
                  (LUAI_UACINT)version_of(t->request), (LUAI_UACINT)t->proc->module->version, why);
  return lua_error(L);
}

/* A result that cannot be saved would end the instance later, and with some `restart` settings the
 * child and its state. */
static void check_serialisable(lua_State *L, const lph_task *t, int idx) {
  char path[LPH_PATH] = "state";
  ph_buf b;
  ph_buf_init(&b, t->ctx->env);
  int err = lph_pack(t->ctx, L, idx, &b, path, sizeof path);
  ph_buf_deinit(&b);
  if (err)
    refuse(L, t, lua_pushfstring(L, "the result of migrate_state cannot be saved: %s", path));
}

static int altered(lua_State *, int, lua_KContext) {
  return 1;
}

static int refuse_for_failure(lua_State *L, const lph_task *t) {
  char text[LPH_TEXT];
  lph_text(L, -1, text, sizeof text);
  return refuse(L, t, lua_pushfstring(L, "migrate_state has failed: %s", text));
}

static int migrated(lua_State *L, int status, lua_KContext k) {
  const lph_task *t = (lph_task *)k;
  if (status != LUA_OK && status != LUA_YIELD) return refuse_for_failure(L, t);
  if (!lua_toboolean(L, AT_MIGRATED) && !lua_isnil(L, AT_REASON)) return refuse_for_failure(L, t);
  if (!lua_isnil(L, AT_MIGRATED)) lua_copy(L, AT_MIGRATED, AT_RECEIVED);
  check_serialisable(L, t, AT_RECEIVED);
  if (!lph_get_callback(L, AT_MODULE, "alter_handover_state")) {
    lua_settop(L, AT_RECEIVED);
    return 1;
  }
  lua_pushvalue(L, AT_STATE);
  lua_pushvalue(L, AT_RECEIVED);
  lua_callk(L, 2, 1, 0, altered);
  return 1;
}

/* upvalue: the task */
static int migrate(lua_State *L) {
  const lph_task *t = lua_touserdata(L, lua_upvalueindex(1));
  uint32_t from = version_of(t->request);
  lph_slot_push(t->ctx, L, t->proc->module->slot);
  if (from > t->proc->module->version) return refuse(L, t, "only newer code can use the state");
  if (!lph_get_callback(L, AT_MODULE, "migrate_state"))
    return refuse(L, t, "the module has no function migrate_state");
  /* Cancelling a saved timer then tells whether it was running. Only a durable instance is
   * sure to end if the migration of its first state fails. */
  if (t->proc->p->saves && t->request->cls == PH_C_ALTER) lph_timers_take(L, t->proc, t->request);
  lua_pushvalue(L, AT_RECEIVED);
  lua_pushinteger(L, from);
  return migrated(L, lua_pcallk(L, 2, 2, 0, (lua_KContext)t, migrated), (lua_KContext)t);
}

/* Without alter_handover_state, a state to merge is dropped unread. Newer code might merge it. */
static bool is_dropped(lua_State *L, const lph_task *t) {
  const lph_module *module = t->proc->module;
  if (t->request->cls != PH_C_MERGE || version_of(t->request) > module->version) return false;
  lph_slot_push(t->ctx, L, module->slot);
  bool merges = lph_get_callback(L, -1, "alter_handover_state");
  lua_pop(L, 2);
  return !merges;
}

bool lph_push_migration(lua_State *L, lph_task *t) {
  if (!lph_needs_migration(t->proc, t->request) || is_dropped(L, t)) return false;
  ph_hub_meets_version(t->proc->p, lph_is_state_newer(t->proc, t->request));
  lua_pushlightuserdata(L, t);
  lua_pushcclosure(L, migrate, 1);
  return true;
}
