/* The children that fail on this node, and the members that are gone, for lua/phub/inspect. */
#include "hub/reports/rejections.h"

#include "hub/reports/faults.h"
#include "hub/reports/stats.h"
#include "hubs/child.h"
#include "hubs/hubs.h"
#include "node/node.h"

static const char *const FAULTS[PH_FAULTS] = {
    [PH_FAULT_INSTALL] = "install", [PH_FAULT_MIGRATION] = "migration",
    [PH_FAULT_CAPTURE] = "capture", [PH_FAULT_START] = "start",
    [PH_FAULT_CRASH] = "crash",     [PH_FAULT_HANDOVER] = "handover",
    [PH_FAULT_NEWER] = "newer"};

void lph_set_rejection(lua_State *L, const ph_rejection *x) {
  lph_field(L, "fault", FAULTS[x->fault]);
  lua_pushlstring(L, x->id.p, x->id.n);
  lua_setfield(L, -2, "example");
  if (!x->reason) return;
  lph_unpack_bytes(lph_get(L), L, x->reason);
  lua_setfield(L, -2, "reason");
}

/* [-0, +1] */
static void push_fault(lua_State *L, const ph_rejection *x) {
  lua_createtable(L, 0, 6);
  lua_pushboolean(L, x->effect == PH_EFFECT_OUTAGE);
  lua_setfield(L, -2, "is_outage");
  lph_set_rejection(L, x);
}

/* `age` is in ns. */
static void set_series(lua_State *L, uint32_t count, uint64_t age) {
  lua_pushinteger(L, count);
  lua_setfield(L, -2, "count");
  lua_pushinteger(L, (lua_Integer)(age / PH_MS(1)));
  lua_setfield(L, -2, "age_ms");
}

static int push_rejections(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  ph_index_iter it = {0};
  lua_newtable(L);
  for (ph_rejection x; hub && ph_hub_next_rejection(hub->h, &it, &x);) {
    push_fault(L, &x);
    lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  }
  return 1;
}

/* hub_rejections(hub) -> phub.rejection[], in no order */
static int hub_rejections(lua_State *L) {
  return lph_resting(lph_get(L), L, push_rejections);
}

static int push_rejection(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  size_t len;
  const char *id = luaL_checklstring(L, 2, &len);
  ph_rejection x;
  if (!hub || !ph_hub_rejection_of(hub->h, id, len, &x)) return 0;
  push_fault(L, &x);
  return 1;
}

/* child_rejection(hub, id) -> phub.rejection, or nothing */
static int child_rejection(lua_State *L) {
  return lph_resting(lph_get(L), L, push_rejection);
}

static int push_last_fault(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  size_t len;
  const char *id = luaL_checklstring(L, 2, &len);
  ph_last_fault last;
  if (!hub || !ph_hub_last_fault(hub->h, id, len, &last)) return 0;
  push_fault(L, &last.rejection);
  set_series(L, last.count, last.age);
  return 1;
}

/* child_last_fault(hub, id) -> phub.fault_series, or nothing */
static int child_last_fault(lua_State *L) {
  return lph_resting(lph_get(L), L, push_last_fault);
}

static int push_crashes(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_Integer least = luaL_checkinteger(L, 2);
  size_t len;
  const char *id = luaL_optlstring(L, 3, NULL, &len);
  ph_index_iter it = {0};
  lua_newtable(L);
  for (ph_crash_series s; hub && ph_hub_next_crashes(hub->h, &it, &s);) {
    if (s.count < least || (id && !ph_key_is(&s.id, id, len))) continue;
    push_fault(L, &(ph_rejection){.id = s.id, .fault = PH_FAULT_CRASH, .reason = s.reason});
    set_series(L, s.count, s.age);
    if (s.worker.n > 0) {
      lua_pushlstring(L, s.worker.p, s.worker.n);
      lua_setfield(L, -2, "worker");
    }
    lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  }
  return 1;
}

/* hub_crashes(hub, least[, id]) -> phub.fault_series[] of temporary children and of workers, with
 * at least so many crashes */
static int hub_crashes(lua_State *L) {
  return lph_resting(lph_get(L), L, push_crashes);
}

static int hub_has_raised_versions(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushboolean(L, hub && ph_hub_has_raised_versions(hub->h));
  return 1;
}

static void set_unloadable(void *ctx, ph_key id, const char *why) {
  lua_State *L = ctx;
  lua_pushlstring(L, id.p, id.n);
  lua_pushstring(L, why ? why : "");
  lua_rawset(L, -3);
}

static int push_unloadable(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_newtable(L);
  if (hub) ph_hub_each_unloadable(hub->h, set_unloadable, L);
  return 1;
}

/* hub_unloadable(hub) -> errors by id, of the children for which no node can load the code */
static int hub_unloadable(lua_State *L) {
  return lph_resting(lph_get(L), L, push_unloadable);
}

static void set_name(void *ctx, ph_key name) {
  lua_State *L = ctx;
  lua_pushlstring(L, name.p, name.n);
  lua_pushboolean(L, true);
  lua_rawset(L, -3);
}

static int push_absent(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_newtable(L);
  if (hub) ph_hub_each_absent(hub->h, set_name, L);
  return 1;
}

/* hub_absent_members(hub) -> a set of names */
static int hub_absent_members(lua_State *L) {
  return lph_resting(lph_get(L), L, push_absent);
}

static int push_blockers(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_newtable(L);
  if (hub) ph_hub_each_blocker(hub->h, set_name, L);
  return 1;
}

/* hub_blockers(hub) -> the set of the ids of children that have blocked their nodes */
static int hub_blockers(lua_State *L) {
  return lph_resting(lph_get(L), L, push_blockers);
}

static int push_starts(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_newtable(L);
  if (hub) lph_children_starting(hub, (uint64_t)luaL_checkinteger(L, 2), set_name, L);
  return 1;
}

/* hub_slow_starts(hub, ms) -> the set of the ids whose start functions have run for so long */
static int hub_slow_starts(lua_State *L) {
  return lph_resting(lph_get(L), L, push_starts);
}

const luaL_Reg lph_rejection_functions[] = {
    {"hub_rejections", hub_rejections},     {"child_rejection", child_rejection},
    {"child_last_fault", child_last_fault}, {"hub_has_raised_versions", hub_has_raised_versions},
    {"hub_unloadable", hub_unloadable},     {"hub_absent_members", hub_absent_members},
    {"hub_slow_starts", hub_slow_starts},   {"hub_blockers", hub_blockers},
    {"hub_crashes", hub_crashes},           {NULL, NULL}};
