/* How a program's data appears in the log, in errors and in traces. Any argument, state or header
 * may be a secret, so only its type is given, and of a key only what looks like a field's name. A
 * node in development shows the values.
 *
 * Ids, names and the errors that a program raises are no such data. They go through lph_text. */
#ifndef LPH_DESCRIBE_H
#define LPH_DESCRIBE_H

#include "context/context.h"

bool lph_shows_values(lua_State *L);

/* The same for errors whose texts a replay must get again. Calls Lua in a callback
 * with a journal: see lua/phub/app/once/replay/error_quoting.lua. */
bool lph_errors_quote(lua_State *L);

/* The value at idx, as in "a string". Allocates nothing. */
void lph_describe(lua_State *L, int idx, char *out, size_t size);

/* True if a key may be shown. A map's keys may be tokens or addresses, which rarely pass. */
bool lph_is_public_name(const char *name, size_t n, bool reveals);

/* The key at idx as a step of a path: ".name", "[3]" or "[...]". Allocates nothing. */
enum { LPH_STEP = 72 };
void lph_describe_step(lua_State *L, int idx, bool reveals, char out[LPH_STEP]);

void lph_open_describe(lph_ctx *ctx, lua_State *L);

#endif
