#include "hubs/in_memory.h"

#include "context/context.h"
#include "hub/host/state.h"

/* A hub may start before its node does. */
bool lph_refuses_savers(const lph_hub *hub) {
  return hub->needs_storage && ph_rt_started(hub->ctx->rt);
}

static const char REASON[] =
    "saved states would be lost with the last node. Give the hub the option storage, a directory "
    "or a PostgreSQL URL. To keep states only in memory, set storage = false, or PHUB_IN_MEMORY=1 "
    "in the environment";

/* The remedy is the operator's, while a program may drop the error or pass it on to a client. */
int lph_refuse_saver(lua_State *L, lph_hub *hub) {
  if (!hub->has_refused_saver) {
    hub->has_refused_saver = true;
    ph_logf(hub->ctx->env, PH_LOG_ERROR, "hub %s refuses children that save: %s", hub->id, REASON);
  }
  return lph_refuse(L, PH_ECONFIG, "storage", REASON);
}

/* refuse_saver() -> nil, err */
static int refuse_saver(lua_State *L) {
  lph_get(L);
  return lph_refuse(L, PH_ECONFIG, "storage", REASON);
}

/* hub_lacks_storage(hub) -> true if the hub has saving children, and needs a storage for them */
static int hub_lacks_storage(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushboolean(L, hub && hub->needs_storage && ph_hub_has_savers(hub->h));
  return 1;
}

const luaL_Reg lph_in_memory_functions[] = {
    {"refuse_saver", refuse_saver}, {"hub_lacks_storage", hub_lacks_storage}, {NULL, NULL}};
