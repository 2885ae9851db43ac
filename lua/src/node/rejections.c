/* The children that fail on this node, for lua/phub/inspect/rejections.lua. */
#include "hub/rejections.h"

#include "hubs/hubs.h"
#include "node/node.h"

static const char *const FAULTS[PH_FAULTS] = {
    [PH_FAULT_INSTALL] = "install", [PH_FAULT_MIGRATION] = "migration",
    [PH_FAULT_CAPTURE] = "capture", [PH_FAULT_START] = "start",
    [PH_FAULT_CRASH] = "crash",     [PH_FAULT_HANDOVER] = "handover"};

typedef struct group {
  ph_rejection example;
  lua_Integer count;
} group;

/* [-0, +1] */
static void push_group(lua_State *L, const group *g) {
  lua_createtable(L, 0, 5);
  lph_field(L, "fault", FAULTS[g->example.fault]);
  lua_pushboolean(L, g->example.blame == PH_BLAME_NODE);
  lua_setfield(L, -2, "stops_deploy");
  lua_pushinteger(L, g->count);
  lua_setfield(L, -2, "count");
  lua_pushlstring(L, g->example.id.p, g->example.id.n);
  lua_setfield(L, -2, "example");
  if (!g->example.reason) return;
  lph_unpack_bytes(lph_get(L), L, g->example.reason);
  lua_setfield(L, -2, "reason");
}

static int push_rejections(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  group groups[2 * PH_FAULTS] = {0};
  ph_index_iter it = {0};
  for (ph_rejection x; hub && ph_hub_next_rejection(hub->h, &it, &x);) {
    group *g = &groups[2 * x.fault + (x.blame == PH_BLAME_NODE)];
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

/* hub_rejections(hub) -> phub.rejection[], one for each fault and blame */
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

static int hub_has_raised_versions(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushboolean(L, hub && ph_hub_has_raised_versions(hub->h));
  return 1;
}

static int hub_is_on_trial(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushboolean(L, hub && ph_hub_is_on_trial(hub->h));
  return 1;
}

const luaL_Reg lph_rejection_functions[] = {{"hub_rejections", hub_rejections},
                                            {"child_rejection", child_rejection},
                                            {"hub_has_raised_versions", hub_has_raised_versions},
                                            {"hub_is_on_trial", hub_is_on_trial},
                                            {NULL, NULL}};
