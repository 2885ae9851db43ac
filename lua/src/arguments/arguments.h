/* What Lua passes to the functions of hubs: hub objects, child ids and options, and the errors that
 * refuse them. */
#ifndef LPH_ARGUMENTS_H
#define LPH_ARGUMENTS_H

#include "hub/host/strategy.h"
#include "lphub.h"

/* ---- hub.c */
#define LPH_HUB "phub.hub" /* the name of the metatable */

typedef struct lph_own lph_own; /* a strategy written in Lua: own.h */

/* A hub as Lua sees it: a full userdata, one per hub, anchored in `slot` while the hub lives. */
typedef struct lph_hub {
  lph_ctx *ctx;
  ph_hub *h; /* NULL: it has ended */
  ph_pid pid;
  uint32_t slot;
  char *votes_file;            /* see votes.c; NULL: none */
  struct lph_storage *storage; /* storage/storage.h; NULL: none */
  struct lph_client *client;   /* storage/client.h; NULL: none */
  ph_list starts;              /* start functions under way (child.c) */
  uint32_t hooks;              /* slot of its handlers (hook.c); 0: it has had none */
  bool alters;                 /* ... one of child_data_alter among them */
  bool needs_storage;          /* see hubs/in_memory.h */
  bool has_refused_saver;      /* ... and has logged that */
  bool declines_handover;      /* its migration strategy says `handover = false` */
  uint64_t callback_timeout;   /* for its children, as in process/callback_timeout.h */
  int timer;                   /* see deadline.c; 0: none */
  lph_own *own;                /* by kind, in the object's user value; NULL: it has none */
  uint32_t *waiting;           /* futures of those that wait for its end */
  size_t waiting_count;
  size_t id_len;
  char id[];
} lph_hub;

/* The hub at `arg`, an object or an id: NULL when there is none; raises for any other type. */
lph_hub *lph_hub_arg(lua_State *L, lph_ctx *ctx, int arg);
lph_hub *lph_hub_to(lua_State *L, lph_ctx *ctx, int idx); /* NULL for another type too */
int lph_no_hub(lua_State *L);                             /* nil, err: of the hub in argument 1 */
/* As luaL_typeerror, for a function that takes a hub first. It also notices a dot for a colon. */
void lph_refuse_argument(lua_State *L, int arg, const char *expected);
/* nil, err: what the core has answered for this hub (NULL: it has ended). One that stands apart is
 * alive, and says which strategy it lacks. */
int lph_hub_error(lua_State *L, const lph_hub *hub, int err);
int lph_ruined_error(lua_State *L, const char *id); /* PH_ERUINED, with the remedy */
void lph_hub_push(lua_State *L, lph_hub *hub);      /* [-0, +1] */
/* A child id at a positional argument; raises unless it is a string. */
const char *lph_id_arg(lua_State *L, int arg, size_t *len);
static inline bool lph_id_fits(size_t len) {
  return len > 0 && len <= PH_MAX_ID;
}

/* A string field of the table on the top; value NULL: nothing happens [-0, +0]. */
void lph_field(lua_State *L, const char *key, const char *value);
/* nil, and an error with `key` (NULL: none): returns 2 */
int lph_refuse(lua_State *L, int err, const char *key, const char *message);

/* Calls fn (its context in upvalue 1) with the whole stack as its arguments while the collector
 * rests: no finaliser can change a hub that fn walks, and a large table is not marked again and
 * again while it grows. The caller's results. */
int lph_resting(lph_ctx *ctx, lua_State *L, lua_CFunction fn);

/* ---- options.c */
typedef struct lph_options {
  ph_op_options op;
  bool awaitable, formatted, quiet;
  bool is_redistribution; /* they have the field that lua/phub/hub/redistribution.lua adds */
  int metadata, child_metadata, child_mapping, starts; /* stack indexes, 0: none */
  int err; /* the first thing that is wrong, reported once the children are known to be right */
  char key[64];
  char message[240];
} lph_options;
/* Reads the table at idx (or nil). `slot` and the next two are stack slots for what it holds on to.
 */
void lph_options_read(lua_State *L, int idx, int slot, ph_op_kind kind, lph_options *o);
/* What is wrong with the metadata at idx (and `key`), apart from serialization; or NULL. */
const char *lph_metadata_wrong(lua_State *L, int idx, const char **key);
/* Packs the table at idx; `name` is what an error calls it. 0, or 2 with nil, err pushed. */
int lph_metadata_pack(lph_ctx *ctx, lua_State *L, int idx, const char *name, ph_buf *scratch,
                      ph_bytes **out);
/* What the table { [child id] = metadata } at `from` gives the child whose spec is on the top; *out
 * is NULL for an empty table. 0, or 2 with nil and an error, of the number `code` for what is no
 * metadata. */
int lph_child_metadata(lph_ctx *ctx, lua_State *L, int from, int code, ph_buf *scratch,
                       ph_bytes **out, bool *given);
/* Are all ids of that table among those of the op, or, if it is NULL, keys of the table at `seen`?
 * Looks at up to `most` from the key on the top on (nil: from the first). 0 and popped, or 2 with
 * nil and an error, or LPH_GO_ON. */
int lph_metadata_ids(lua_State *L, int from, size_t most, int code, const ph_op *op, int seen);

/* ---- mapping.c */
/* Does a child_mapping, or none, fit the hub? 0, or 2 with nil and an error. */
int lph_mapping_check(lua_State *L, ph_hub *h, const lph_options *o);
/* Packs the names of the nodes that the child_mapping at `from` gives the child whose spec is on
 * the top; nothing for what is no spec. Likewise. */
int lph_mapping_pack(lua_State *L, ph_hub *h, int from, ph_buf *out);

#endif
