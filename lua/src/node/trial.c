/* The trials of this node's hubs, for lua/phub/inspect/trial.lua. */
#include "hub/host/trial.h"

#include "hubs/hubs.h"
#include "node/node.h"

static const char *const OUTCOMES[PH_OUTCOMES] = {[PH_OUTCOME_PASSED] = "passed",
                                                  [PH_OUTCOME_PENDING] = "pending",
                                                  [PH_OUTCOME_OVERDUE] = "overdue",
                                                  [PH_OUTCOME_FAILED] = "failed",
                                                  [PH_OUTCOME_UNLOADABLE] = "unloadable",
                                                  [PH_OUTCOME_NO_CHILD] = "no_child",
                                                  [PH_OUTCOME_FAILS_ELSEWHERE] = "fails_elsewhere",
                                                  [PH_OUTCOME_NEWER_STATE] = "newer_state"};

static const char *const HINTS[PH_HINTS + 1] = {[PH_HINT_WORKED] = "worked",
                                                [PH_HINT_SPARE] = "spare",
                                                [PH_HINT_STORED] = "stored",
                                                [PH_HINT_CRASHED] = "crashed"};

static void append(lua_State *L) { /* the value on the top to the list below it [-1, +0] */
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

static void set_flag(lua_State *L, const char *key, bool value) {
  lua_pushboolean(L, value);
  lua_setfield(L, -2, key);
}

static void set_text(lua_State *L, const char *key, ph_key text) {
  lua_pushlstring(L, text.p, text.n);
  lua_setfield(L, -2, key);
}

static void set_entry(lua_State *L, const ph_entry *entry) {
  set_text(L, "module", (ph_key){entry->module, entry->module_len});
  set_text(L, "name", (ph_key){entry->function, entry->function_len});
}

static ph_key check_key(lua_State *L, int index) {
  size_t n;
  const char *text = luaL_checklstring(L, index, &n);
  return (ph_key){text, n};
}

static int push_verdicts(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  ph_index_iter it = {0};
  lua_newtable(L);
  for (ph_verdict verdict; hub && ph_hub_next_verdict(hub->h, &it, &verdict); append(L)) {
    lua_createtable(L, 0, 8);
    set_entry(L, verdict.entry);
    lph_field(L, "outcome", OUTCOMES[verdict.outcome]);
    set_flag(L, "is_required", verdict.is_required);
    set_flag(L, "may_change", verdict.may_change);
    if (verdict.load_error) lph_field(L, "load_error", verdict.load_error);
    if (verdict.child.id.n) lph_set_rejection(L, &verdict.child);
  }
  lua_pushboolean(L, hub && ph_hub_is_trial_opening(hub->h));
  return 2;
}

/* hub_verdicts(hub) -> phub.trial.verdict[], whether more may follow */
static int hub_verdicts(lua_State *L) {
  return lph_resting(lph_get(L), L, push_verdicts);
}

static int hub_press_trial(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  if (hub) ph_hub_press_trial(hub->h);
  return 0;
}

static int push_elders(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_newtable(L);
  for (const ph_nodeent *e = NULL; hub && (e = ph_hub_next_member(hub->h, e));) {
    if (!ph_hub_is_elder(hub->h, e)) continue;
    lua_pushlstring(L, e->name, e->name_len);
    append(L);
  }
  return 1;
}

/* hub_elders(hub) -> the names of the members that were running before this one started */
static int hub_elders(lua_State *L) {
  return lph_resting(lph_get(L), L, push_elders);
}

static void append_hint(void *ctx, ph_hint hint, const ph_entry *entry, ph_key id, bool is_static) {
  lua_State *L = ctx;
  lua_createtable(L, 0, 5);
  lph_field(L, "kind", HINTS[hint]);
  set_entry(L, entry);
  set_text(L, "id", id);
  set_flag(L, "is_static", is_static);
  append(L);
}

static int push_hints(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  ph_key name = check_key(L, 2);
  lua_newtable(L);
  int err = hub ? ph_hub_each_hint(hub->h, name, append_hint, L) : 0;
  return err ? lph_error(L, err, NULL) : 1;
}

/* hub_hints(hub, node) -> phub.trial.hint[], or nil, err */
static int hub_hints(lua_State *L) {
  return lph_resting(lph_get(L), L, push_hints);
}

/* hub_forget_testimony(hub, node) */
static int hub_forget_testimony(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  ph_key name = check_key(L, 2);
  if (hub) ph_hub_forget_testimony(hub->h, name);
  return 0;
}

/* hub_take_hint(hub, kind, module, function, id) -> true, or nil, err */
static int hub_take_hint(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  ph_hint hint = (ph_hint)luaL_checkoption(L, 2, NULL, HINTS);
  ph_key module = check_key(L, 3), function = check_key(L, 4), id = check_key(L, 5);
  int err = hub ? ph_hub_take_hint(hub->h, hint, module, function, id) : PH_ENOTALIVE;
  if (err) return lph_error(L, err, NULL);
  lua_pushboolean(L, true);
  return 1;
}

const luaL_Reg lph_trial_functions[] = {{"hub_verdicts", hub_verdicts},
                                        {"hub_press_trial", hub_press_trial},
                                        {"hub_elders", hub_elders},
                                        {"hub_hints", hub_hints},
                                        {"hub_take_hint", hub_take_hint},
                                        {"hub_forget_testimony", hub_forget_testimony},
                                        {NULL, NULL}};
