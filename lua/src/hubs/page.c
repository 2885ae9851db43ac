/* All children of a hub, read page by page: for phub/inspect/answers.lua, which shows them to
 * people.
 *
 * A page is some parts of the registry, and takes less than a millisecond. Between two pages other
 * processes have their turn, and the hub may change. It may also change as soon as Lua allocates,
 * for then finalisers run. So what a page has is noted first. */
#include <string.h>

#include "context/context.h"
#include "hub/reports/memory.h"
#include "hubs/hubs.h"
#include "preempt/pieces.h"

enum { ROWS = 1000 };
enum { A_HUB = 1, A_PART, A_INTO, A_NODE, A_TAG, A_PAGE, A_NAMES };
#define PAGE "phub.page"

typedef struct noted { /* an instance, or a child without one; its id follows */
  const ph_nodeent *node;
  const char *waiting; /* node NULL */
  ph_pid pid;
  union {
    ph_row_memory memory;
    ph_row_stored stored;
  };
  size_t id_len;
} noted;

typedef struct page {
  ph_hub *hub;
  bool ids;               /* are to be noted */
  const char *node, *tag; /* wanted are children there, with this tag; NULL: all */
  size_t node_len, tag_len;
  const ph_nodeent *self;
  size_t work; /* rows so far */
  ph_buf rows;
  ph_row_stored sums;
} page;

typedef void noter(page *p, const ph_row *r);

static int page_close(lua_State *L) {
  ph_buf_deinit(&((page *)lua_touserdata(L, 1))->rows);
  return 0;
}

void lph_page_open(lua_State *L) {
  lph_closable(L, PAGE, page_close);
}

static void append(page *p, const noted *one, const void *id) {
  if (ph_buf_append(&p->rows, one, sizeof *one) >= 0)
    (void)ph_buf_append(&p->rows, id, one->id_len);
}

static void note(page *p, const ph_looked *c, const ph_nodeent *node, ph_pid pid) {
  noted one = {.node = node, .pid = pid, .id_len = p->ids ? c->id_len : 0};
  if (p->node &&
      (!node || node->name_len != p->node_len || memcmp(node->name, p->node, p->node_len)))
    return;
  if (!node) one.waiting = ph_row_waiting(p->hub, c->row);
  append(p, &one, c->id);
}

static void note_row(page *p, const ph_row *r) {
  ph_looked c;
  lph_instances in; /* large: not cleared */
  if (!ph_row_look(p->hub, r, &c) || (p->tag && !ph_row_has_tag(r, p->tag, p->tag_len))) return;
  lph_instances_looked(p->hub, &c, &in);
  if (in.count == 0) note(p, &c, NULL, 0);
  for (size_t i = 0; i < in.count; i++) note(p, &c, in.at[i].node, in.at[i].pid);
}

static void note_ended(page *p, const ph_row *r) {
  if (ph_row_has_ended_state(r)) note_row(p, r);
}

static void note_memory(page *p, const ph_row *r) {
  ph_looked c;
  lph_instances in;
  if (!ph_row_look(p->hub, r, &c) || (p->tag && !ph_row_has_tag(r, p->tag, p->tag_len))) return;
  noted one = {.memory = ph_row_measure(r), .id_len = c.id_len};
  lph_instances_looked(p->hub, &c, &in);
  for (size_t i = 0; i < in.count; i++)
    if (in.at[i].node == p->self) one.pid = in.at[i].pid;
  if (one.pid || one.memory.state) append(p, &one, c.id);
}

static size_t total_of(const ph_row_stored *s) {
  return s->state + s->keys + s->rows + s->evicted;
}

static void note_stored(page *p, const ph_row *r) {
  noted one = {.stored = ph_row_measure_stored(r)};
  const char *id = ph_row_id(r, &one.id_len);
  if (total_of(&one.stored)) append(p, &one, id);
}

static void sum_stored(page *p, const ph_row *r) {
  ph_row_stored s = ph_row_measure_stored(r);
  p->sums.state += s.state;
  p->sums.keys += s.keys;
  p->sums.rows += s.rows;
  p->sums.evicted += s.evicted;
}

/* Returns where the next page begins. */
static unsigned note_page(page *p, unsigned part, noter *each) {
  unsigned at = ph_hub_part_from(p->hub, part);
  for (; at < PH_HUB_PARTS && p->work < ROWS; at = ph_hub_part_from(p->hub, at + 1))
    for (ph_row *r = NULL; (r = ph_hub_next_in(p->hub, at, r)); p->work++) each(p, r);
  return at;
}

/* ---- What Lua gets of it --------------------------------------------------------------------- */

/* the node's name, or what the child waits for [-0, +1] */
static void push_place(lua_State *L, lph_names *names, const noted *one) {
  if (one->node)
    lph_name_push(L, names, one->node);
  else
    lua_pushstring(L, one->waiting);
}

static void add_id(lua_State *L, lph_names *names, const noted *one, const uint8_t *id) {
  push_place(L, names, one);
  if (lua_rawget(L, A_INTO) == LUA_TNIL) {
    lua_pop(L, 1);
    lua_newtable(L);
    push_place(L, names, one);
    lua_pushvalue(L, -2);
    lua_rawset(L, A_INTO);
  }
  lua_pushlstring(L, (const char *)id, one->id_len);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  lua_pop(L, 1);
}

static void add_pid(lua_State *L, lph_names *, const noted *one, const uint8_t *) {
  lph_push_pid(L, one->pid);
  lua_rawseti(L, A_INTO, (lua_Integer)lua_rawlen(L, A_INTO) + 1);
}

static void count_row(lua_State *L, lph_names *names, const noted *one, const uint8_t *) {
  push_place(L, names, one);
  lua_pushvalue(L, -1);
  lua_rawget(L, A_INTO);
  lua_pushinteger(L, lua_tointeger(L, -1) + 1);
  lua_remove(L, -2);
  lua_rawset(L, A_INTO);
}

static void set_size(lua_State *L, const char *name, size_t bytes) {
  lua_pushinteger(L, (lua_Integer)bytes);
  lua_setfield(L, -2, name);
}

static void add_memory(lua_State *L, lph_names *, const noted *one, const uint8_t *id) {
  lua_createtable(L, 0, 6);
  lua_pushlstring(L, (const char *)id, one->id_len);
  lua_setfield(L, -2, "id");
  if (one->pid) {
    lph_push_pid(L, one->pid);
    lua_setfield(L, -2, "pid");
  }
  set_size(L, "states", one->memory.state);
  set_size(L, "rows", one->memory.rows);
  set_size(L, "keys", one->memory.keys);
  set_size(L, "journals", one->memory.journal);
  lua_rawseti(L, A_INTO, (lua_Integer)lua_rawlen(L, A_INTO) + 1);
}

static void add_stored(lua_State *L, lph_names *, const noted *one, const uint8_t *id) {
  lua_createtable(L, 0, 4);
  lua_pushlstring(L, (const char *)id, one->id_len);
  lua_setfield(L, -2, "id");
  set_size(L, "total", total_of(&one->stored));
  if (one->stored.evicted) {
    set_size(L, "evicted", one->stored.evicted);
  } else {
    set_size(L, "keys", one->stored.keys);
    set_size(L, "rows", one->stored.rows);
  }
  lua_rawseti(L, A_INTO, (lua_Integer)lua_rawlen(L, A_INTO) + 1);
}

typedef void adder(lua_State *L, lph_names *names, const noted *one, const uint8_t *id);

static int read_page(lua_State *L, bool ids, noter *each, adder *add) {
  lph_ctx *ctx = lph_get(L);
  const lph_hub *hub = lph_hub_arg(L, ctx, A_HUB);
  lua_Integer part = luaL_checkinteger(L, A_PART);
  luaL_argcheck(L, part >= 0 && part < PH_HUB_PARTS, A_PART, "no part of the registry");
  luaL_checktype(L, A_INTO, LUA_TTABLE);
  if (!hub) return lph_no_hub(L);
  luaL_checkstack(L, LPH_NAMES + 8, NULL);
  lua_settop(L, A_TAG);
  page *p = lua_newuserdatauv(L, sizeof *p, 0);
  *p = (page){.ids = ids, .self = ctx->sys->nodes[PH_SELF]};
  ph_buf_init(&p->rows, lph_env(ctx));
  luaL_setmetatable(L, PAGE);
  lua_toclose(L, A_PAGE);
  lua_settop(L, A_NAMES + LPH_NAMES - 1);
  if (!(p->hub = hub->h)) return lph_no_hub(L); /* a finaliser has ended it */
  p->node = lua_tolstring(L, A_NODE, &p->node_len);
  p->tag = lua_tolstring(L, A_TAG, &p->tag_len);
  unsigned next = note_page(p, (unsigned)part, each);
  if (p->rows.oom) return lph_error(L, PH_ENOMEM, NULL);
  lph_names names = {.base = A_NAMES};
  for (noted one; ph_buf_size(&p->rows); ph_buf_consume(&p->rows, sizeof one + one.id_len)) {
    memcpy(&one, ph_buf_at(&p->rows), sizeof one);
    add(L, &names, &one, ph_buf_at(&p->rows) + sizeof one);
  }
  if (next < PH_HUB_PARTS)
    lua_pushinteger(L, next);
  else
    lua_pushnil(L);
  return 1;
}

/* children_page(hub, part, lists[, node[, tag]]) lists ids by the node of each instance, and those
 * of children without one by what they wait for, which is the name of no node. */
static int children_page(lua_State *L) {
  return read_page(L, true, note_row, add_id);
}

/* count_page(hub, part, counts) counts them likewise. */
static int count_page(lua_State *L) {
  return read_page(L, false, note_row, count_row);
}

/* pids_page(hub, part, list, node[, tag]) adds the pids of the instances on that node. */
static int pids_page(lua_State *L) {
  return read_page(L, false, note_row, add_pid);
}

/* ended_page: as children_page, for those of ph_row_has_ended_state. */
static int ended_page(lua_State *L) {
  return read_page(L, true, note_ended, add_id);
}

/* memory_page(hub, part, list, nil[, tag]) adds a phub.memory.child for each child that has a
 * process or a copy here. */
static int memory_page(lua_State *L) {
  return read_page(L, true, note_memory, add_memory);
}

/* stored_page(hub, part, list) adds a phub.stored.child for each child that has records here. */
static int stored_page(lua_State *L) {
  return read_page(L, true, note_stored, add_stored);
}

/* stored_sums_page(hub, part, sums) sets the sums of those, by the parts of their metric. */
static int stored_sums_page(lua_State *L) {
  int results = read_page(L, false, sum_stored, add_stored);
  if (results > 1) return results;
  const page *p = lua_touserdata(L, A_PAGE);
  lua_pushvalue(L, A_INTO); /* next part, sums */
  set_size(L, "states", p->sums.state);
  set_size(L, "keys", p->sums.keys);
  set_size(L, "rows", p->sums.rows);
  set_size(L, "sleepers", p->sums.evicted);
  lua_pop(L, 1);
  return 1;
}

/* measure_evicted(hub, id, cursor) -> the bytes of the rows in a slice, and the next cursor unless
 * that was the last; or nothing */
static int measure_evicted(lua_State *L) {
  ph_key id;
  id.p = luaL_checklstring(L, 2, &id.n);
  uint64_t cursor = (uint64_t)luaL_checkinteger(L, 3);
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), A_HUB);
  size_t rows = 0;
  int more = hub ? ph_hub_measure_evicted(hub->h, id, &cursor, &rows) : PH_ENOTALIVE;
  if (more < 0) return 0;
  lua_pushinteger(L, (lua_Integer)rows);
  if (more) lua_pushinteger(L, (lua_Integer)cursor);
  return more ? 2 : 1;
}

/* Pages return the part where the next one begins, or nil after the last; the first begins at 0. */
const luaL_Reg lph_page_functions[] = {{"children_page", children_page},
                                       {"count_page", count_page},
                                       {"ended_page", ended_page},
                                       {"memory_page", memory_page},
                                       {"pids_page", pids_page},
                                       {"stored_page", stored_page},
                                       {"stored_sums_page", stored_sums_page},
                                       {"measure_evicted", measure_evicted},
                                       {NULL, NULL}};
