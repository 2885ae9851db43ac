/* Memory of Lua states that repeat themselves.
 *
 * `pairs` goes by the hashes of keys. Those of strings depend on a seed, which Lua makes of
 * addresses and the time, and those of tables, functions, userdata and coroutines are their
 * addresses. So the seed is given here, and the same allocations get the same addresses.
 *
 * Of an address Lua hashes the lower 32 bits alone, which are the same wherever the arena lies. */
#ifndef LPH_TESTING_MEMORY_H
#define LPH_TESTING_MEMORY_H

#include <lua.h>
#include <stddef.h>
#include <stdint.h>

typedef struct lph_arena lph_arena;

/* A state without libraries and without automatic collections: see lph_arena_collect. NULL and
 * *why: it cannot be made. */
lua_State *lph_arena_state(lph_arena **out, uint32_t seed, const char **why);
/* Collects garbage if there is much of it. Lua's own collector goes by bytes, and how many strings
 * there are depends on the addresses of C's. This one goes by objects of other types. */
void lph_arena_collect(lph_arena *a, lua_State *L);
/* From now on `refused` of 2^32 allocations fail: those of the state, and each for which
 * lph_arena_refuses is true. Small strings never fail. A draw depends on the seed, on the number of
 * this call, and on the block's rank among those of its type and size since then. So an additional
 * allocation shifts hardly any other. */
void lph_arena_refuse(lph_arena *a, uint32_t refused);
bool lph_arena_refuses(lph_arena *a, size_t size);
/* From now on the state gets a block only if the guard agrees. `used`: bytes, with garbage. */
typedef enum lph_block_kind { LPH_NEW_OBJECT, LPH_NEW_BLOCK, LPH_RESIZED } lph_block_kind;
typedef bool lph_guard(lph_block_kind kind, size_t size, size_t used);
void lph_arena_guard(lph_arena *a, lph_guard *guard);
/* Without lua_close its objects are gone, and no finalizer runs. */
void lph_arena_free(lph_arena *a);

#endif
