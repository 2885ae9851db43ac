/* A plain gen_server becomes durable (core/hub/host/conversion.h). The request is a PH_C_SAVE that
 * waits for an answer, so the server prepares its state as for any save. After a failure it goes
 * on. */
#ifndef LPH_PROCESS_CONVERSION_H
#define LPH_PROCESS_CONVERSION_H

#include "lphub.h"

static inline bool lph_is_conversion(const ph_msg *m) {
  return m && m->cls == PH_C_SAVE && m->ref;
}

/* Answers the task's request. True: the server is durable, and has to save the state at idx. */
bool lph_convert(lua_State *L, lph_task *t, int idx);
/* Answers it after prepare_handover_state has raised the error on the top. */
void lph_conversion_raised(lua_State *L, lph_task *t, int status);

/* For a result of hub/host/conversion.h, pushes true (durable), false (try again), or nil and an
 * error. Returns their number. */
int lph_push_conversion_result(lua_State *L, int err, const char *why);

#endif
