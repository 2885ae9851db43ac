/* The start of a hub: its configuration, and its static children. There may be many of these, so
 * they are read in pieces: all are checked first, then the hub begins, and gets them. */
#include <string.h>

#include "hub/host/trial.h"
#include "hubs/hubs.h"
#include "preempt/pieces.h"
#include "process/lsched.h"
#include "storage/client.h"
#include "storage/storage.h"

enum { PIECE = 256 /* children */, MAX_SECONDS = 1000000000 /* in ns it still fits 64 bits */ };

/* ---- The configuration -------------------------------------------------------------------------
 */

static uint64_t field_ms(lua_State *L, int idx, const char *key) {
  uint64_t ms = 0;
  lua_getfield(L, idx, key);
  if (lph_to_ms(L, -1, &ms)) luaL_error(L, "%s must be milliseconds", key);
  lua_pop(L, 1);
  return ms;
}

static uint32_t field_count(lua_State *L, int idx, const char *key) {
  lua_getfield(L, idx, key);
  lua_Integer n = luaL_checkinteger(L, -1);
  lua_pop(L, 1);
  return n < 0 ? 0 : n > UINT32_MAX ? UINT32_MAX : (uint32_t)n;
}

/* A table that Lua has checked and completed; the strings stay in it. */
static void read_config(lua_State *L, int idx, ph_hub_config *c) {
  memset(c, 0, sizeof *c);
  lua_getfield(L, idx, "hub_id");
  c->hub_id = luaL_checklstring(L, -1, &c->hub_id_len);
  lua_getfield(L, idx, "strategies");
  c->strategies = luaL_checklstring(L, -1, &c->strategies_len);
  lua_pop(L, 2);
  c->max_restarts = field_count(L, idx, "dsup_max_restarts");
  c->max_seconds = field_ms(L, idx, "dsup_max_seconds"); /* rounded up alike */
  if (c->max_seconds > MAX_SECONDS) c->max_seconds = MAX_SECONDS;
  lua_getfield(L, idx, "votes");
  c->votes = lua_tolstring(L, -1, &c->votes_len);
  lua_pop(L, 1);
  lua_getfield(L, idx, "restart_all");
  c->restart_all = lua_toboolean(L, -1);
  lua_getfield(L, idx, "runs_children");
  c->observes = !lua_toboolean(L, -1);
  lua_getfield(L, idx, "waives_leases");
  c->waives_leases = lua_toboolean(L, -1);
  lua_getfield(L, idx, "has_vote_count");
  c->has_vote_count = lua_toboolean(L, -1);
  lua_getfield(L, idx, "needs_storage");
  c->needs_storage = lua_toboolean(L, -1);
  lua_pop(L, 5);
  c->shutdown_timeout = field_ms(L, idx, "dsup_shutdown_timeout");
  c->grace = field_ms(L, idx, "nodedown_grace_period");
  c->max_concurrent_starts = field_count(L, idx, "max_concurrent_starts");
  c->founding_timeout = field_ms(L, idx, "founding_timeout");
  c->founding_size = field_count(L, idx, "founding_size");
}

/* ---- A start under way -------------------------------------------------------------------------
 */

#define START "phub.hub_start"
typedef struct start {
  lph_pieces pieces;
  int (*next)(lua_State *L, struct start *s); /* does the next piece, as lph_pieces.piece */
  lph_ctx *ctx;
  lph_hub *hub;          /* nobody's until the start has returned */
  lph_storage *storage;  /* until the hub has it */
  ph_database *database; /* likewise */
  size_t count, at;
  uint64_t version;
  ph_specs specs; /* while they are checked */
  ph_statics *list;
  ph_op *op;
  ph_bytes *metadata; /* of the child that is looked at */
  ph_buf scratch;
} start;

/* The stack. SEEN: the ids, while they are checked; then the hub. */
enum { S_CONFIG = 1, S_SPECS, S_METADATA, S_START, S_SEEN, S_TOP = S_SEEN };

static void drop_metadata(start *s) {
  ph_bytes_unref(lph_env(s->ctx), s->metadata);
  s->metadata = NULL;
}

static void release(start *s) {
  if (s->op) ph_op_free(s->op);
  s->op = NULL;
  lph_storage_close(s->storage);
  s->storage = NULL;
  if (s->database) s->database->close(s->database);
  s->database = NULL;
  drop_metadata(s);
  ph_specs_deinit(&s->specs);
  ph_buf_deinit(&s->scratch);
  if (s->hub && s->hub->h) lph_hub_kill(s->hub);
  s->hub = NULL;
}

static int start_close(lua_State *L) {
  release(lua_touserdata(L, 1));
  return 0;
}

static start *start_new(lua_State *L, lph_ctx *ctx) {
  start *s = lua_newuserdatauv(L, sizeof *s, 0);
  memset(s, 0, sizeof *s);
  s->ctx = ctx;
  ph_specs_init(&s->specs, lph_env(ctx), 0);
  ph_buf_init(&s->scratch, lph_env(ctx));
  lph_closable(L, START, start_close);
  luaL_setmetatable(L, START);
  return s;
}

/* s->metadata of the spec on the top: 0, or 2 with nil, err pushed */
static int metadata(lua_State *L, start *s) {
  bool given;
  drop_metadata(s);
  if (lua_isnil(L, S_METADATA)) return 0;
  return lph_child_metadata(s->ctx, L, S_METADATA, PH_ECONFIG, &s->scratch, &s->metadata, &given);
}

static bool is_in_callback(const ph_proc *p) {
  return p->bh == &lph_server_bh && ((const lph_proc *)p->data)->task;
}

/* phub's own children run none of the program's code as they start, apart from these. */
static bool is_exempt(const ph_entry *entry) {
  bool runs_program =
      !strcmp(entry->module, "phub.actor.types") || !strcmp(entry->module, "phub.os_process");
  return !runs_program && strncmp(entry->module, "phub.", strlen("phub.")) == 0;
}

static const ph_trial_host trial_host = {.is_in_callback = is_in_callback, .is_exempt = is_exempt};

static int add(lua_State *L, start *s) {
  if (!s->hub->h) return lph_error(L, PH_ENOTALIVE, NULL); /* it has ended since the last piece */
  for (size_t end = s->at + PIECE; s->at < end && s->at < s->count;) {
    lua_rawgeti(L, S_SPECS, (lua_Integer)++s->at);
    int refused = metadata(L, s);
    if (!refused) refused = lph_hook_alter(L, s->hub, &s->metadata, NULL, &s->scratch);
    if (refused) return refused;
    refused = lph_specs_add_at(L, s->hub, s->op, s->list, s->metadata, &s->scratch, s->at);
    if (refused) return refused;
  }
  if (s->at < s->count) return LPH_GO_ON;
  if (ph_hub_begin_trial(s->hub->h, &trial_host)) return lph_error(L, PH_ENOMEM, NULL);
  ph_hub_propose(s->hub->h, s->op);
  s->op = NULL;
  s->hub = NULL; /* the caller's */
  lua_settop(L, S_SEEN);
  return 1;
}

/* Has another hub of this node the file? 0, or 2 with nil, err pushed. */
static int refuse_file(lua_State *L, lph_ctx *ctx, const ph_hub_config *c, const char *file) {
  if (!file || ph_node_hub(lph_node(ctx), c->hub_id, c->hub_id_len)) return 0;
  const char *owner = lph_votes_owner(ctx, file);
  if (!owner) return 0;
  lua_pushfstring(L, "%s belongs to the hub %s", file, owner);
  return lph_refuse(L, PH_ECONFIG, "partition_tolerance_strategy.file", lua_tostring(L, -1));
}

/* 0, or 2 with nil, err pushed */
static int open_storage(lua_State *L, start *s, ph_hub_config *c) {
  lua_getfield(L, S_CONFIG, "storage_path");
  const char *path = lua_tostring(L, -1); /* the table keeps it */
  lua_getfield(L, S_CONFIG, "storage_always");
  bool always = lua_toboolean(L, -1);
  lua_getfield(L, S_CONFIG, "storage_salvages");
  lua_getfield(L, S_CONFIG, "storage_skips_read_errors");
  lph_repair_options repairs = {.salvages = lua_toboolean(L, -2),
                                .skips_read_errors = lua_toboolean(L, -1),
                                .has_replicas = c->founding_size > 1};
  lua_pop(L, 4);
  if (!path || ph_node_hub(lph_node(s->ctx), c->hub_id, c->hub_id_len)) return 0;
  s->storage = lph_storage_new(s->ctx, always);
  if (!s->storage) return lph_error(L, PH_ENOMEM, NULL);
  c->store = lph_storage_store(s->storage);
  lph_storage_allow_repairs(s->storage, repairs);
  int err = lph_storage_open(s->storage, path, c->hub_id, c->hub_id_len);
  return err ? lph_storage_refuse(L, c->store, err) : 0;
}

/* likewise */
static int open_database(lua_State *L, start *s, ph_hub_config *c) {
  lua_getfield(L, S_CONFIG, "database");
  const char *target = lua_tostring(L, -1); /* the table keeps it */
  lua_pop(L, 1);
  if (!target || ph_node_hub(lph_node(s->ctx), c->hub_id, c->hub_id_len)) return 0;
  lua_getfield(L, S_CONFIG, "client");
  lph_opening *opening = lph_opening_at(L, -1); /* the table keeps it */
  lua_pop(L, 1);
  int refused =
      lph_client_open(L, s->ctx, opening, target, (ph_key){c->hub_id, c->hub_id_len}, &s->database);
  c->database = s->database;
  return refused;
}

static int begin(lua_State *L, start *s) {
  ph_hub_config c;
  read_config(L, S_CONFIG, &c);
  lua_getfield(L, S_CONFIG, "votes_file");
  const char *file = lua_tostring(L, -1); /* the table keeps it */
  lua_pop(L, 1);
  if (refuse_file(L, s->ctx, &c, file) || open_storage(L, s, &c) || open_database(L, s, &c))
    return 2;
  lph_hub *hub = lph_hub_new(L, s->ctx, &c, S_CONFIG);
  if (!hub) return 2;
  lua_replace(L, S_SEEN);
  s->hub = hub;
  if (s->storage) lph_storage_serves(s->storage, hub);
  if (s->database) lph_client_serves(s->database, hub);
  s->storage = NULL;
  s->database = NULL;
  if (file) hub->votes_file = ph_strndup(lph_env(s->ctx), file, strlen(file));
  if (file && !hub->votes_file) return lph_error(L, PH_ENOMEM, NULL);
  s->at = 0;
  s->next = add;
  s->op = ph_op_new(hub->h, PH_OP_START, s->count);
  s->list = ph_hub_statics(hub->h, s->version);
  return s->op && s->list ? LPH_GO_ON : lph_error(L, PH_ENOMEM, NULL);
}

/* Does each id in child_metadata belong to a child of the list? The last one that was looked at is
 * above S_TOP. */
static int check_ids(lua_State *L, start *s) {
  int n = lph_metadata_ids(L, S_METADATA, PIECE, PH_ECONFIG, NULL, S_SEEN);
  if (n) return n;
  lua_settop(L, S_TOP);
  return begin(L, s);
}

static int check(lua_State *L, start *s) {
  for (size_t end = s->at + PIECE; s->at < end && s->at < s->count;) {
    lua_rawgeti(L, S_SPECS, (lua_Integer)++s->at);
    int refused = lph_specs_check_at(s->ctx, L, S_SEEN, &s->specs, &s->scratch, s->at);
    if (!refused) refused = metadata(L, s);
    if (refused) return refused;
    lua_settop(L, S_TOP);
  }
  if (s->at < s->count) return LPH_GO_ON;
  if (lua_isnil(L, S_METADATA)) return begin(L, s);
  lua_pushnil(L);
  s->next = check_ids;
  return LPH_GO_ON;
}

static int do_piece(lua_State *L, lph_pieces *p) {
  start *s = PH_CONTAINER(p, start, pieces);
  int n = s->next(L, s);
  if (n != LPH_GO_ON) release(s);
  return n;
}

/* hub_start(config, child_specs[, child_metadata]) -> hub or nil, err */
int lph_hub_start(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, S_CONFIG, LUA_TTABLE);
  luaL_checktype(L, S_SPECS, LUA_TTABLE);
  lua_settop(L, S_METADATA);
  start *s = start_new(L, ctx);
  s->count = lua_rawlen(L, S_SPECS);
  lua_getfield(L, S_CONFIG, "child_specs_version");
  s->version = (uint64_t)luaL_checkinteger(L, -1);
  lua_pop(L, 1);
  s->pieces.piece = do_piece;
  s->next = check;
  lua_createtable(L, 0, s->count < INT32_MAX ? (int)s->count : 0);
  lua_toclose(L, S_START);
  return lph_in_pieces(L, &s->pieces);
}
