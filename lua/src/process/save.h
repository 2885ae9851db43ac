/* What a durable gen_server saves after each callback. */
#ifndef LPH_SAVE_H
#define LPH_SAVE_H

#include "lphub.h"

/* The value at idx is the state that the next instance begins with; the server's timers go with it.
 * An error is one of lph_pack's: `path` says why. */
int lph_save(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) PH_MUST_CHECK;
/* Its two halves. The first packs the state into ctx->packed. */
int lph_save_pack(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len) PH_MUST_CHECK;
int lph_save_packed(lua_State *L, lph_proc *lp, const void *state, size_t n) PH_MUST_CHECK;
/* As ph_reply, by whoever runs now. If such a server was called, or answers, that waits until what
 * it has changed is kept. */
int lph_save_reply(const lph_task *t, ph_ref from, ph_msg *m) PH_MUST_CHECK;

#endif
