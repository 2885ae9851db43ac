/* Redundancy strategies written in Lua: how many instances children have, and which one is active.
 */
#include <math.h>
#include <string.h>

#include "strategy/own.h"

enum { TOLD_ACTIVE = 1, TOLD_PASSIVE = 2 };

typedef struct state {
  ph_raw raw;
  size_t copies;
  unsigned told; /* which instances hear their role */
} state;

static void take_copies(lua_State *L, void *arg) {
  size_t *copies = arg;
  int top = lua_gettop(L) - 1, whole = 0;
  lua_Integer n = lua_tointegerx(L, top, &whole);
  bool word = lua_type(L, top) == LUA_TSTRING;
  if (word ? strcmp(lua_tostring(L, top), "cluster_size") == 0 : lua_tonumber(L, top) == HUGE_VAL)
    *copies = SIZE_MAX;
  else if (!word && whole && n >= 1)
    *copies = (size_t)n;
  else
    lph_own_wrong(L, top, "a number of instances, or \"cluster_size\"");
}

/* One that fails leaves it at what it was. */
static size_t copies(void *self) {
  state *s = self;
  lph_method m = {
      .own = lph_own_of(s), .name = "replication_factor", .take = take_copies, .arg = &s->copies};
  if (m.own->begun) (void)lph_own_ask(&m);
  return s->copies;
}

static bool signals(void *self, bool active) {
  return ((const state *)self)->told & (active ? TOLD_ACTIVE : TOLD_PASSIVE);
}

typedef struct question {
  const ph_row *row;
  size_t n, chosen;
  const ph_nodeent *const *at;
} question;

static int give_instances(lua_State *L, void *arg) {
  const question *q = arg;
  size_t len;
  const char *id = ph_row_id(q->row, &len);
  lua_pushlstring(L, id, len);
  lua_createtable(L, (int)q->n, 0);
  for (size_t i = 0; i < q->n; i++) {
    lua_pushlstring(L, q->at[i]->name, q->at[i]->name_len);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  return 2;
}

static void take_master(lua_State *L, void *arg) {
  question *q = arg;
  int top = lua_gettop(L) - 1;
  const char *name = lua_type(L, top) == LUA_TSTRING ? lua_tostring(L, top) : NULL;
  for (size_t i = 0; name && i < q->n; i++)
    if (strcmp(q->at[i]->name, name) == 0) q->chosen = i;
  if (q->chosen == q->n) lph_own_wrong(L, top, "one of the nodes that it was given");
}

static size_t master(void *self, ph_hub *, const ph_row *r, size_t n, const ph_nodeent *const *at) {
  question q = {r, n, n, at};
  lph_method m = {.own = lph_own_of(self),
                  .name = "master_node",
                  .give = give_instances,
                  .take = take_master,
                  .arg = &q};
  return lph_own_ask(&m) ? q.chosen : n;
}

static unsigned told(lua_State *L, const lph_own *o) {
  unsigned all = 0;
  if (lph_own_field(L, o, "redundancy_signal") == LUA_TSTRING) {
    const char *word = lua_tostring(L, -1);
    bool both = strcmp(word, "all") == 0;
    if (both || strcmp(word, "active") == 0) all |= TOLD_ACTIVE;
    if (both || strcmp(word, "passive") == 0) all |= TOLD_PASSIVE;
  }
  lua_pop(L, 1);
  return all;
}

static int read_told(lua_State *L) {
  state *s = lua_touserdata(L, 1);
  s->told = told(L, lph_own_of(s));
  return 0;
}

static int begin(void *self, ph_hub *h) {
  state *s = self;
  int err = lph_own_begin(self, h);
  s->copies = 1;
  return err ? err : lph_protected(lph_own_of(s)->hub->ctx, read_told, s);
}

void lph_own_redundancy(lua_State *, lph_own *o) {
  o->is.size = sizeof(state);
  o->is.begin = begin;
  o->table.redundancy.copies = copies;
  o->table.redundancy.signals = signals;
  o->table.redundancy.master = master;
}
