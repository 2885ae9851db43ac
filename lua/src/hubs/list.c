/* What a hub knows of many children: this node's registry, no network but for surveys. A lookup
 * that has to wait is passed to selection.lua.
 *
 * Lists are made in pieces, between which the hub may change: so they go through the registry part
 * by part. Only where few children are wanted, which the hub finds by an index, are these noted
 * first, all at once. */
#include <string.h>

#include "hub/host/database.h"
#include "hub/host/listing.h"
#include "hub/host/news.h"
#include "hubs/hubs.h"
#include "hubs/selection.h"
#include "preempt/pieces.h"
#include "process/lsched.h"
#include "process/outbox.h"
#include "values/keys.h"

enum { PIECE = 512, NOTED = 10000 /* children */ };

/* One instance of a child, and behind it the child's id. */
typedef struct noted {
  ph_pid pid; /* 0: it has none */
  uint16_t id_len;
  bool more; /* the next one is of the same child */
} noted;

#define LISTING "phub.listing"
struct listing;
/* adds a child, whose id is on the top and taken off, to the table; the row is NULL when it was
 * noted */
typedef void adder(lua_State *L, struct listing *l, const ph_row *r, const lph_instances *in);

typedef struct listing {
  lph_pieces pieces;
  lph_ctx *ctx;
  lph_hub *hub;
  /* adds the next children to the table: their number, or more where it has looked at more */
  int (*next)(lua_State *L, struct listing *l);
  adder *add;
  /* of the registry's children: is this one wanted? NULL: all are */
  bool (*wants)(const struct listing *l, const ph_row *r, lph_instances *in);
  const ph_nodeent *node;
  const char *tag; /* anchored at L_ARG */
  size_t tag_len;
  size_t room;
  lph_names names;
  bool specs;         /* `add` makes specs */
  bool array;         /* the table is a list, */
  lua_Integer length; /* and so long */
  bool done;
  unsigned part;   /* of the registry: the next one */
  ph_buf children; /* noted; those from `at` on are left */
  size_t at;
} listing;

/* The stack: the hub's userdata, a second argument, the listing, the table, names of nodes, and,
 * where there are specs to make, the strings that they are made of. */
enum {
  L_HUB = 1,
  L_ARG,
  L_LISTING,
  L_TABLE,
  L_NAMES,
  L_KEYS = L_NAMES + LPH_NAMES,
  L_TOP = L_KEYS + LPH_SPEC_KEYS - 1
};

static int listing_close(lua_State *L) {
  listing *l = lua_touserdata(L, 1);
  lph_pieces_end(L, &l->pieces);
  ph_buf_deinit(&l->children);
  return 0;
}

void lph_list_open(lua_State *L) {
  lph_closable(L, LISTING, listing_close);
}

static int scope(lua_State *L, int arg, const char *def) {
  static const char *const names[] = {"global", "local", NULL};
  return luaL_checkoption(L, arg, def, names);
}

/* The registry of a hub that has not met its cluster lacks the children of other nodes. */
static bool awaits_meeting(lua_State *L, const lph_hub *hub) {
  return hub && !ph_hub_has_met(hub->h) && lph_can_wait(L, hub->ctx);
}

static int call_after_meeting(lua_State *L, const char *lookup) {
  lua_pushstring(L, lookup);
  lua_insert(L, 1);
  return lph_selection_call(L, "after_meeting");
}

/* Sleepers in a database are in no registry. */
static bool reads_database(lua_State *L, const lph_hub *hub) {
  return ph_hub_has_database(hub->h) && lph_can_wait(L, hub->ctx);
}

/* ---- Noting ---------------------------------------------------------------------------------- */

static void note_one(listing *l, const char *id, size_t n, ph_pid pid, bool more) {
  noted one = {.pid = pid, .id_len = (uint16_t)n, .more = more};
  uint8_t *at = ph_buf_reserve(&l->children, sizeof one + n);
  if (!at) return; /* children.oom says so */
  memcpy(at, &one, sizeof one);
  memcpy(at + sizeof one, id, n);
  l->children.len += sizeof one + n;
}

static void note_row(listing *l, const ph_row *r) {
  size_t n;
  lph_instances in;
  const char *id = ph_row_id(r, &n);
  lph_instances_get(l->hub->h, r, &in);
  if (in.count == 0) note_one(l, id, n, 0, false);
  for (size_t i = 0; i < in.count; i++) note_one(l, id, n, in.at[i].pid, i + 1 < in.count);
}

static void note_pid(listing *l, const ph_row *r, ph_pid pid) {
  size_t n;
  const char *id = ph_row_id(r, &n);
  l->room++;
  note_one(l, id, n, pid, false);
}

/* ---- Making the table -------------------------------------------------------------------------
 */

static void add_looked(lua_State *L, listing *l, const ph_looked *c) {
  lph_instances in;
  lph_instances_looked(l->hub->h, c, &in);
  if (l->wants && !l->wants(l, c->row, &in)) return;
  lua_pushlstring(L, c->id, c->id_len);
  l->add(L, l, c->row, &in);
}

/* All at once, for the registry has few rows. */
static int add_all(lua_State *L, listing *l) {
  ph_looked c;
  ph_index_iter at = {0};
  while (ph_hub_next(l->hub->h, &at, &c)) add_looked(L, l, &c);
  l->done = true;
  return PIECE;
}

static int add_part(lua_State *L, listing *l) {
  int looked = 1;
  ph_looked c;
  for (ph_row *r = NULL; (r = ph_hub_next_in(l->hub->h, l->part, r)); looked++)
    if (ph_row_look(l->hub->h, r, &c)) add_looked(L, l, &c);
  l->part = ph_hub_part_from(l->hub->h, l->part + 1);
  l->done = l->part == PH_HUB_PARTS;
  return looked;
}

static int add_noted(lua_State *L, listing *l) {
  noted one = {.more = true};
  const char *id = NULL;
  lph_instances in; /* large: not cleared */
  in.count = 0;
  in.at[0].pid = 0;
  l->done = l->at == ph_buf_size(&l->children);
  if (l->done) return 1;
  for (; one.more; l->at += sizeof one + one.id_len) {
    const uint8_t *at = ph_buf_at(&l->children) + l->at;
    memcpy(&one, at, sizeof one);
    id = (const char *)at + sizeof one;
    if (!one.pid) continue;
    in.at[in.count].pid = one.pid;
    in.at[in.count++].node = ph_sys_node_at(lph_sys(l->ctx), ph_id_node(one.pid));
  }
  lua_pushlstring(L, id, one.id_len);
  l->add(L, l, NULL, &in);
  return 1;
}

static int list_piece(lua_State *L, lph_pieces *p) {
  listing *l = PH_CONTAINER(p, listing, pieces);
  if (!l->hub->h) return lph_error(L, PH_ENOTALIVE, NULL); /* it has ended meanwhile */
  if (lua_isnil(L, L_TABLE)) {
    int room = l->room < INT32_MAX ? (int)l->room : INT32_MAX;
    lua_createtable(L, l->array ? room : 0, l->array ? 0 : room);
    lua_replace(L, L_TABLE);
  }
  for (int n = 0; n < PIECE && !l->done;) n += l->next(L, l);
  if (!l->done) return LPH_GO_ON;
  lua_pushvalue(L, L_TABLE);
  return 1;
}

/* Above at most two arguments. */
static listing *listing_new(lua_State *L, lph_hub *hub, int (*next)(lua_State *L, listing *l),
                            adder *add) {
  lua_settop(L, L_ARG);
  lph_hub_push(L, hub);
  lua_replace(L, L_HUB);
  listing *l = lua_newuserdatauv(L, sizeof *l, 0);
  *l = (listing){
      .pieces = {list_piece, .rests = true}, .ctx = hub->ctx, .hub = hub, .next = next, .add = add};
  ph_buf_init(&l->children, lph_env(hub->ctx));
  luaL_setmetatable(L, LISTING);
  lua_toclose(L, L_LISTING);
  return l;
}

/* The function's results. */
static int make_list(lua_State *L, listing *l) {
  if (l->children.oom) return lph_error(L, PH_ENOMEM, NULL);
  luaL_checkstack(L, L_TOP, "list");
  lua_settop(L, L_KEYS - 1);
  if (l->specs) lph_spec_push_keys(L);
  l->names.base = L_NAMES;
  /* Noted children are copies, and restarting the collector would cost one of its steps. */
  if (l->next == add_noted && !l->array) l->pieces.rests = false;
  return lph_in_pieces(L, &l->pieces);
}

/* ---- Processes ------------------------------------------------------------------------------- */

/* t[id] = { [node] = pid } */
static void add_instances(lua_State *L, listing *l, const ph_row *, const lph_instances *in) {
  (void)l;
  lph_instances_push(L, in, &l->names);
  lua_rawset(L, L_TABLE);
}

/* t[id] = pid */
static void add_pid(lua_State *L, listing *, const ph_row *, const lph_instances *in) {
  lph_push_pid(L, in->at[0].pid);
  lua_rawset(L, L_TABLE);
}

static int list_all(lua_State *L, lph_hub *hub, adder *add, bool specs) {
  if (!hub) return lph_no_hub(L);
  size_t count = ph_hub_count(hub->h);
  bool few = ph_hub_rows(hub->h) <= PIECE;
  listing *l = listing_new(L, hub, few ? add_all : add_part, add);
  l->room = count;
  l->specs = specs;
  return make_list(L, l);
}

/* Has it an instance on that node? Then `in` is that one alone. */
static bool runs_there(const listing *l, const ph_row *, lph_instances *in) {
  for (size_t i = 0; i < in->count; i++) {
    if (in->at[i].node != l->node) continue;
    in->at[0] = in->at[i];
    in->count = 1;
    return true;
  }
  return false;
}

/* what a member runs of all children, if each runs as many */
static size_t share(ph_hub *h) {
  size_t members = 0;
  for (const ph_nodeent *m = NULL; (m = ph_hub_next_member(h, m));) members++;
  return members ? ph_hub_count(h) / members : 0;
}

/* The children of one node (NULL: there is no such node). */
static int list_on(lua_State *L, lph_hub *hub, const ph_nodeent *node, bool array, adder *add) {
  ph_pid pid;
  ph_row *r = NULL;
  listing *l = listing_new(L, hub, add_noted, add);
  l->node = node;
  l->array = array;
  while (node && l->room < NOTED && (r = ph_hub_next_on(hub->h, node, r, &pid)))
    note_pid(l, r, pid);
  if (r) { /* there may be many more */
    l->next = add_part;
    l->wants = runs_there;
    l->room = share(hub->h);
  }
  return make_list(L, l);
}

static int process_list(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_hub *hub = lph_hub_arg(L, ctx, 1);
  bool local = scope(L, 2, "global") == 1;
  if (!local && awaits_meeting(L, hub)) return call_after_meeting(L, "process_list");
  if (!hub || !local) return list_all(L, hub, add_instances, false);
  return list_on(L, hub, ph_sys_node_at(lph_sys(ctx), PH_SELF), false, add_pid);
}

static bool has_tag(const listing *l, const ph_row *r, lph_instances *) {
  return ph_row_has_tag(r, l->tag, l->tag_len);
}

static int tag_query(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  luaL_checktype(L, 2, LUA_TSTRING);
  if (!hub) return lph_no_hub(L);
  if (reads_database(L, hub)) return lph_selection_call(L, "tag_query");
  if (awaits_meeting(L, hub)) return call_after_meeting(L, "tag_query");
  listing *l = listing_new(L, hub, add_part, add_instances);
  const char *tag = l->tag = lua_tolstring(L, L_ARG, &l->tag_len);
  l->wants = has_tag;
  l->room = ph_hub_tagged(hub->h, tag, l->tag_len);
  if (l->room > NOTED) return make_list(L, l);
  l->next = add_noted;
  for (ph_row *r = NULL; (r = ph_hub_next_tagged(hub->h, tag, l->tag_len, r));) note_row(l, r);
  return make_list(L, l);
}

/* t[id] = { instances=, value= }, if the child's metadata has the key at L_ARG */
static void add_metadata_value(lua_State *L, listing *l, const ph_row *r, const lph_instances *in) {
  int id = lua_gettop(L);
  lph_metadata_push(l->ctx, L, ph_row_metadata(r));
  lua_pushvalue(L, L_ARG); /* id metadata key */
  if (!lua_istable(L, -2) || lua_rawget(L, -2) == LUA_TNIL) {
    lua_settop(L, id - 1);
    return;
  }
  lua_createtable(L, 0, 2);
  lua_replace(L, id + 1); /* id entry value */
  lua_setfield(L, -2, "value");
  lph_instances_push(L, in, &l->names);
  lua_setfield(L, -2, "instances");
  lua_rawset(L, L_TABLE);
}

static bool has_metadata(const listing *, const ph_row *r, lph_instances *) {
  return ph_row_metadata(r) != NULL;
}

static int metadata_query(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  luaL_argexpected(L, lph_is_key(L, 2, lua_type(L, 2)), 2, "string, number, boolean or pid");
  if (!hub) return lph_no_hub(L);
  if (reads_database(L, hub)) return lph_selection_call(L, "metadata_query");
  if (awaits_meeting(L, hub)) return call_after_meeting(L, "metadata_query");
  listing *l = listing_new(L, hub, add_part, add_metadata_value);
  l->wants = has_metadata;
  return make_list(L, l);
}

/* ---- The whole registry ---------------------------------------------------------------------- */

/* t[id] = { spec=, instances=[, metadata=] } */
static void add_entry(lua_State *L, listing *l, const ph_row *r, const lph_instances *in,
                      bool with_metadata) {
  ph_reader spec;
  int id = lua_gettop(L);
  const ph_spec *s = ph_row_spec(r);
  lua_createtable(L, 0, with_metadata ? 3 : 2);
  ph_reader_init(&spec, s->blob, s->blob_len);
  lph_spec_push(l->ctx, L, id, &spec, L_KEYS);
  lua_setfield(L, -2, "spec");
  lph_instances_push(L, in, &l->names);
  lua_setfield(L, -2, "instances");
  if (with_metadata) {
    lph_metadata_push(l->ctx, L, ph_row_metadata(r));
    lua_setfield(L, -2, "metadata");
  }
  lua_rawset(L, L_TABLE);
}

static void add_whole(lua_State *L, listing *l, const ph_row *r, const lph_instances *in) {
  add_entry(L, l, r, in, true);
}

static void add_plain(lua_State *L, listing *l, const ph_row *r, const lph_instances *in) {
  add_entry(L, l, r, in, false);
}

static int registry_dump(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  if (awaits_meeting(L, hub)) return call_after_meeting(L, "registry_dump");
  return list_all(L, hub, add_whole, true);
}

static int process_registry(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  if (awaits_meeting(L, hub)) return call_after_meeting(L, "process_registry");
  return list_all(L, hub, add_plain, true);
}

/* ---- The children of one node ---------------------------------------------------------------- */

/* t[#t + 1] = { id=, pid=, type=, modules= }, if the child is still there */
static void add_child(lua_State *L, listing *l, const ph_row *r, const lph_instances *in) {
  size_t n;
  int id = lua_gettop(L);
  const char *text = lua_tolstring(L, id, &n);
  if (!r) r = ph_hub_find(l->hub->h, text, n);
  if (!r) {
    lua_pop(L, 1);
    return;
  }
  const ph_spec *s = ph_row_spec(r);
  lua_createtable(L, 0, 4);
  lua_pushvalue(L, id);
  lua_setfield(L, -2, "id");
  lph_push_pid(L, in->at[0].pid);
  lua_setfield(L, -2, "pid");
  lua_pushstring(L, s->supervisor ? "supervisor" : "worker");
  lua_setfield(L, -2, "type");
  lph_spec_push_modules(l->ctx, L, s);
  lua_setfield(L, -2, "modules");
  lua_rawseti(L, L_TABLE, ++l->length);
  lua_pop(L, 1);
}

/* children_on(hub, node) -> a list */
static int children_on(lua_State *L) {
  size_t n;
  lph_ctx *ctx = lph_get(L);
  lph_hub *hub = lph_hub_arg(L, ctx, 1);
  luaL_checktype(L, 2, LUA_TSTRING);
  if (!hub) return lph_no_hub(L);
  const char *name = lua_tolstring(L, 2, &n);
  return list_on(L, hub, ph_sys_node_named(lph_sys(ctx), name, n), true, add_child);
}

/* child_is_here(hub, id) -> does this node hold it: running, being started, or waiting? */
static int child_is_here(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_hub *hub = lph_hub_arg(L, ctx, 1);
  size_t n;
  const char *id = lph_id_arg(L, 2, &n);
  if (!hub) return lph_no_hub(L);
  ph_row *r = lph_id_fits(n) ? ph_hub_find(hub->h, id, n) : NULL;
  lua_pushboolean(L, r && ph_row_is_here(r));
  return 1;
}

/* child_is_being_placed(hub, id) -> has this node requested its start, while no node holds it? */
static int child_is_being_placed(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n;
  const char *id = lph_id_arg(L, 2, &n);
  lua_pushboolean(L, hub && lph_id_fits(n) && ph_hub_is_placing(hub->h, id, n));
  return 1;
}

/* child_belongs_here(hub, id) -> would the distribution strategy start such a child on this node?
 */
static int child_belongs_here(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n;
  const char *id = lph_id_arg(L, 2, &n);
  const ph_nodeent *node = hub && lph_id_fits(n) ? ph_hub_place(hub->h, id, n, 0) : NULL;
  lua_pushboolean(L, node && node->index == PH_SELF);
  return 1;
}

static int instance_end_now(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n;
  ph_pid pid = 0;
  const char *id = lph_id_arg(L, 2, &n);
  lua_pushboolean(L, hub && lph_id_fits(n) && ph_hub_end_instance(hub->h, id, n, &pid));
  lph_push_pid(L, pid);
  return 2;
}

/* instance_end(hub, id) -> has a replica on this node ended; the pid of its process, if any */
static int instance_end(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  return hub && !ph_hub_is_single(hub->h) ? lph_after_commit(L, instance_end_now) : 0;
}

/* ---- Surveys --------------------------------------------------------------------------------- */

/* repeat_row(hub, id): see ph_hub_repeat_row */
static int repeat_row(lua_State *L) {
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  size_t n;
  const char *id = lph_id_arg(L, 2, &n);
  if (hub && lph_id_fits(n)) ph_hub_repeat_row(hub->h, id, n);
  return 0;
}

typedef struct asking {
  ph_survey survey;
  lph_ctx *ctx;
  uint32_t future;
} asking;

/* { { node=, error= } ... }, or nil, err */
static int make_answers(lua_State *L) {
  const ph_survey *s = lua_touserdata(L, 1);
  bool has_ended = s->count > 0 && s->rows[0].err == PH_ENOTALIVE; /* an observer may be alone */
  if (has_ended) return lph_error(L, PH_ENOTALIVE, NULL);
  lua_createtable(L, (int)s->count, 0);
  for (size_t i = 0; i < s->count; i++) {
    lua_createtable(L, 0, 2);
    lph_name_push(L, &(lph_names){0}, s->rows[i].node);
    lua_setfield(L, -2, "node");
    if (s->rows[i].err) lph_field(L, "error", ph_err_code(s->rows[i].err));
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  return 1;
}

static void surveyed(ph_survey *s) {
  asking *a = PH_CONTAINER(s, asking, survey);
  lph_ctx *ctx = a->ctx;
  if (!lph_closing(ctx)) lph_future_resolve(ctx, a->future, make_answers, s);
  ph_survey_end(s);
  ph_free(lph_env(ctx), a);
}

/* survey(hub, ms) -> a future of a list of { node=, error= }, one for each member, by name */
static int survey(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_hub *hub = lph_hub_arg(L, ctx, 1);
  uint64_t ms = lph_check_ms(L, 2, 0);
  if (!hub) return lph_no_hub(L);
  uint32_t future = lph_future_new(ctx, L);
  asking *a = ph_zalloc(lph_env(ctx), sizeof *a);
  int err = PH_ENOMEM;
  if (a) {
    a->ctx = ctx;
    a->future = future;
    a->survey.done = surveyed;
    err = ph_hub_survey(hub->h, lph_due(ctx, ms), &a->survey);
  }
  if (!err) return 1;
  ph_free(lph_env(ctx), a);
  lph_future_drop(ctx, future);
  return lph_error(L, err, NULL);
}

const luaL_Reg lph_list_functions[] = {{"process_list", process_list},
                                       {"tag_query", tag_query},
                                       {"metadata_query", metadata_query},
                                       {"registry_dump", registry_dump},
                                       {"process_registry", process_registry},
                                       {"children_on", children_on},
                                       {"child_is_here", child_is_here},
                                       {"child_is_being_placed", child_is_being_placed},
                                       {"child_belongs_here", child_belongs_here},
                                       {"instance_end", instance_end},
                                       {"repeat_row", repeat_row},
                                       {"survey", survey},
                                       {NULL, NULL}};
