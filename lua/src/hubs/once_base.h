/* What hubs and their tools know of children with `exactly_once`. It works without the application
 * layer, since another node or an earlier build may have written their specs and saved states. */
#ifndef LPH_HUBS_ONCE_BASE_H
#define LPH_HUBS_ONCE_BASE_H

#include "hub/host/hub.h"
#include "process/lsched.h"

void lph_open_once_base(lph_ctx *ctx, lua_State *L);

/* Why this hub cannot run children with `exactly_once`; NULL: it can. */
const char *lph_once_refuses_hub(lph_ctx *ctx, ph_hub *h);
/* Why an operator must not replace the state in this saved value; NULL: nothing speaks against it.
 */
const char *lph_once_refuses_replacement(const ph_bytes *saved);
/* The row of the hub at index 1 for the id at index 2. NULL: there is none. */
const ph_row *lph_row_arg(lua_State *L);

static inline bool lph_is_durable_server(const lph_proc *lp) {
  return lp && lp->p && lp->module && lp->p->saves && ph_child_of(lp->p);
}

/* The server with the pid at index 1. NULL: it has ended, or its records may be half changed. */
static inline lph_proc *lph_live_server(lua_State *L) {
  const ph_proc *p = ph_proc_find(lph_get(L)->sys, lph_check_pid(L, 1));
  lph_proc *lp = p && !p->killed && lph_is_lua(p) ? p->data : NULL;
  return lph_is_durable_server(lp) && lp->has_records && lp->phase == LPH_G_RUN ? lp : NULL;
}

#endif
