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

typedef struct group {
  ph_rejection example;
  lua_Integer count;
} group;

void lph_set_rejection(lua_State *L, const ph_rejection *x) {
  lph_field(L, "fault", FAULTS[x->fault]);
  lua_pushlstring(L, x->id.p, x->id.n);
  lua_setfield(L, -2, "example");
  if (!x->reason) return;
  lph_unpack_bytes(lph_get(L), L, x->reason);
  lua_setfield(L, -2, "reason");
}

/* [-0, +1] */
static void push_group(lua_State *L, const group *g) {
  lua_createtable(L, 0, 5);
  lua_pushboolean(L, g->example.effect == PH_EFFECT_OUTAGE);
  lua_setfield(L, -2, "is_outage");
  lua_pushinteger(L, g->count);
  lua_setfield(L, -2, "count");
  lph_set_rejection(L, &g->example);
}

static int push_rejections(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  group groups[2 * PH_FAULTS] = {0};
  ph_index_iter it = {0};
  for (ph_rejection x; hub && ph_hub_next_rejection(hub->h, &it, &x);) {
    group *g = &groups[2 * x.fault + (x.effect == PH_EFFECT_OUTAGE)];
    if (g->count++ == 0) g->example = x;
  }
  lua_newtable(L);
  for (const group *g = groups; g < groups + 2 * PH_FAULTS; g++) {
    if (g->count == 0) continue;
    push_group(L, g);
    lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  }
  return 1;
}

/* hub_rejections(hub) -> phub.rejection[], one for each fault and effect */
static int hub_rejections(lua_State *L) {
  return lph_resting(lph_get(L), L, push_rejections);
}

static int push_rejection(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  size_t len;
  const char *id = luaL_checklstring(L, 2, &len);
  group g = {.count = 1};
  if (!hub || !ph_hub_rejection_of(hub->h, id, len, &g.example)) return 0;
  push_group(L, &g);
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
  push_group(L, &(group){.example = last.rejection, .count = last.count});
  lua_pushinteger(L, (lua_Integer)(last.age / PH_MS(1)));
  lua_setfield(L, -2, "age_ms");
  return 1;
}

/* child_last_fault(hub, id) -> phub.rejection with `age_ms`, whose `count` is of the child's faults
 * in a row; or nothing */
static int child_last_fault(lua_State *L) {
  return lph_resting(lph_get(L), L, push_last_fault);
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

const luaL_Reg lph_rejection_functions[] = {{"hub_rejections", hub_rejections},
                                            {"child_rejection", child_rejection},
                                            {"child_last_fault", child_last_fault},
                                            {"hub_has_raised_versions", hub_has_raised_versions},
                                            {"hub_unloadable", hub_unloadable},
                                            {"hub_absent_members", hub_absent_members},
                                            {"hub_slow_starts", hub_slow_starts},
                                            {"hub_blockers", hub_blockers},
                                            {NULL, NULL}};
