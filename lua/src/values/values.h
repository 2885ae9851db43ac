/* What the binding needs of values beyond lphub.h. */
#ifndef LPH_VALUES_H
#define LPH_VALUES_H

#include "context/context.h"

/* slot.c */
void lph_slots_free(lph_ctx *ctx);

/* memory.c */
bool lph_memory_is_own(lua_State *L); /* lph_memory_replace has given the state its allocator */
/* lph_memory_trim returns the free pages of both allocators to the system. Call it, and free what
 * it is to return, between the other two. The last takes the result of the first. */
long lph_memory_trim_begin(void);
void lph_memory_trim(void);
void lph_memory_trim_end(long delay);
/* The bytes of mimalloc's free blocks that lie between used ones, so that no trim returns them. */
size_t lph_memory_gaps(void);
/* Counts what a state allocates, with whichever allocator it has. */
typedef struct lph_alloc_meter {
  ptrdiff_t credit; /* bytes until `allows` is called, which has to renew it */
  /* Runs inside the allocator, before a block grows by that much. false: it fails. */
  bool (*allows)(struct lph_alloc_meter *meter, size_t growth);
  lua_Alloc allocate; /* of the state without the meter */
  void *ud;
  ptrdiff_t used; /* for lph_alloc_meter_used */
} lph_alloc_meter;
void lph_alloc_meter_install(lua_State *L, lph_alloc_meter *meter);
/* The bytes of the state's blocks. In a finalizer, it may be 0. */
size_t lph_alloc_meter_used(lua_State *L, const lph_alloc_meter *meter);
/* false: Lua may still call the meter, so it must not be freed. `allows` is no longer called. */
bool lph_alloc_meter_remove(lua_State *L, lph_alloc_meter *meter);

/* value.c */
/* A table of LPH_KIND_JSON_DECODED is a map whose header is wider than its size requires. So it is
 * an ordinary map for hashes, for SQL and for older releases. A larger one loses its kind. */
enum { LPH_MAP32 = 0xdf, LPH_MAX_DECODED_PAIRS = UINT16_MAX };

/* pushes a reason and unrefs it, also when that raises [-0, +1] */
void lph_take_reason(lph_ctx *ctx, lua_State *L, ph_bytes *reason);
/* As lph_pack. Each further place of a table appends two packed integers to `repeats`: how many
 * different tables come before that place, and the number of the table among those, from 0. */
[[nodiscard]] int lph_pack_with_repeats(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out,
                                        ph_buf *repeats, char *path, size_t path_size);
/* Like lph_pack, with room for phub's own fields around a value of max_message bytes. */
[[nodiscard]] int lph_pack_envelope(lph_ctx *ctx, lua_State *L, int idx, ph_buf *out, char *path,
                                    size_t path_size);
void lph_path_error(lph_ctx *ctx, int err, char *path, size_t path_size);
/* the kind of the table at idx by its metatable: 0 none, -1 one that does not travel */
int lph_table_kind(lph_ctx *ctx, lua_State *L, int idx);
bool lph_is_name(const char *s, size_t n); /* letters, digits and _, as in t.name */

/* equal.c */
/* True if the value at idx is what these bytes unpack to. The caller keeps the bytes alive, since a
 * finalizer may run. Raises for lack of memory. */
bool lph_equals_packed(lph_ctx *ctx, lua_State *L, int idx, const void *packed, size_t n);

/* published.c */
bool lph_is_published(const lph_ctx *ctx, const ph_msg *m); /* to several subscribers here? */
int lph_push_published(lph_ctx *ctx, lua_State *L, const ph_msg *m); /* as lph_unpack */

/* text.c */
void lph_open_text(lph_ctx *ctx, lua_State *L);

/* pid.c */
enum { LPH_ID_TEXT = 300 };
bool lph_id_text(lph_ctx *ctx, lua_State *L, int idx, char out[LPH_ID_TEXT]); /* false: no id */
void lph_open_pid(lph_ctx *ctx, lua_State *L);
/* Where a message goes: a pid, or a name on a node. */
typedef struct lph_dest {
  ph_pid pid;
  const char *name; /* Lua's, anchored by the argument */
  size_t len;
  ph_nodeent *node; /* NULL: this node */
  bool remote;
  int err; /* PH_ENOCONN: a node that is not in view */
} lph_dest;
void lph_check_dest(lph_ctx *ctx, lua_State *L, int arg, lph_dest *out); /* raises */

#endif
