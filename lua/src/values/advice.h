/* Warnings about a program's mistakes. C only notices the occasion. The rules and their texts are
 * in lua/phub/internal/advice.lua, which logs each warning once for each place. */
#ifndef LPH_ADVICE_H
#define LPH_ADVICE_H

#include "lphub.h"

/* Calls the rule of that name with the values on the top. It may run finalizers, and never raises
 * or waits. [-nargs, +0] */
void lph_advise(lua_State *L, const char *rule, int nargs);
/* The same with the rule's result, which is nil if it has failed. [-nargs, +1] */
void lph_consult(lua_State *L, const char *rule, int nargs);
/* The running C function will return the error on the top, which its caller may not look at. A
 * repetition at the same line costs no call of Lua. [-0, +0] */
void lph_note_failure(lua_State *L, int err);
/* As lua_call, for a C function whose error the caller may discard. That error gets no warning,
 * unless the caller passes it to lph_note_error before it returns it. */
void lph_call_without_advice(lua_State *L, int nargs, int nresults);
/* As lph_note_failure, if the error on the top is a mistake of the program. [-0, +0] */
void lph_note_error(lua_State *L);

void lph_open_advice(lph_ctx *ctx, lua_State *L);

#endif
