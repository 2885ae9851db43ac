/* What a durable gen_server saves after each callback. */
#ifndef LPH_SAVE_H
#define LPH_SAVE_H

#include "lphub.h"

/* The value at idx is the state that the next instance begins with; the server's timers go with it.
 * An error is one of lph_pack's: `path` says why. */
[[nodiscard]] int lph_save(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len);
/* Its two halves. The first packs the state into ctx->packed, in a form that only the second and
 * lph_is_saved read. */
[[nodiscard]] int lph_save_pack(lua_State *L, lph_proc *lp, int idx, char *path, size_t path_len);
[[nodiscard]] int lph_save_packed(lua_State *L, lph_proc *lp, const void *packed, size_t n);
/* For lph_proc.has_records: saves the timers and records, and keeps the state and its sharing. */
[[nodiscard]] int lph_save_unchanged(lua_State *L, lph_proc *lp);
/* For lph_proc.has_records: true if saving that would change neither the state nor its sharing. */
bool lph_is_saved(const lph_proc *lp, const void *packed, size_t n);
/* The state of this PH_C_ALTER or PH_C_MERGE is on the top. Joins the copies of its shared tables.
 */
void lph_take_sharing(lua_State *L, lph_proc *lp, const ph_msg *m);
/* Makes a durable server save after the messages that it has now. Without memory, its next callback
 * saves. */
void lph_request_save(ph_proc *p);
/* A coroutine has run in the name of the process, and outside its callbacks. */
void lph_save_background_work(const lph_proc *lp);
/* Pushes the name under which the table at idx was loaded, with a blank before it; else "". Other
 * values may stay on the stack below it. */
void lph_push_module_name(lua_State *L, int idx);
/* As ph_reply, by whoever runs now. If such a server was called, or answers, that waits until what
 * it has changed is kept. */
[[nodiscard]] int lph_save_reply(const lph_task *t, ph_ref from, ph_msg *m);
/* The same for a packed error, which the caller gets whatever its code. No hub repeats the call. */
[[nodiscard]] int lph_save_refusal(const lph_task *t, ph_ref from, ph_bytes *error);

#endif
