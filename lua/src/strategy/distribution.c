/* Distribution strategies written in Lua: which nodes children belong to, and which may start. */
#include <stdio.h>
#include <string.h>

#include "base/index.h"
#include "strategy/own.h"

/* Children without a valid place are logged together: those of a moment on one line, which counts
 * up to so many. */
enum { MOMENT_MS = 200, NAMED_BYTES = 80, COUNTED = 10000 };

typedef struct state {
  ph_raw raw;
  ph_timer tell;
  ph_index refused;        /* children of this moment, by the hashes of their ids: */
  char first[LPH_TEXT];    /* what the first one was given, */
  char named[NAMED_BYTES]; /* and ids of others, each with a comma */
} state;

typedef struct question {
  state *s;
  lph_own *own;
  ph_hub *h;
  ph_ask *asks;
  size_t n;
  bool has_returned; /* the method has not failed, although its result may be wrong */
} question;

static void push_nodes(lua_State *L, ph_hub *h) { /* those that children may run on */
  const ph_nodeent *node;
  lua_newtable(L);
  for (size_t i = 0; (node = ph_hub_target(h, i)); i++) {
    lua_pushlstring(L, node->name, node->name_len);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
}

static int give_children(lua_State *L, void *arg) {
  const question *q = arg;
  lua_createtable(L, (int)q->n, 0);
  for (size_t i = 0; i < q->n; i++) {
    lua_pushlstring(L, q->asks[i].id, q->asks[i].id_len);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  lua_pushinteger(L, (lua_Integer)ph_hub_instances(q->h));
  push_nodes(L, q->h);
  return 3;
}

static void tell(state *s) {
  const lph_own *o = lph_own_of(s);
  const ph_env *env = lph_env(o->hub->ctx);
  size_t n = ph_index_count(&s->refused);
  if (n == 1)
    ph_logf(env, PH_LOG_ERROR, "hub %s: %s.belongs_to gives %s", o->hub->id, o->name, s->first);
  else if (n > 1)
    ph_logf(env, PH_LOG_ERROR,
            "hub %s: %s.belongs_to gives %s, and %s%zu more no valid place: %s...", o->hub->id,
            o->name, s->first, n == COUNTED ? "at least " : "", n - 1, s->named);
  ph_index_deinit(&s->refused);
  s->named[0] = '\0';
}

static void on_tell(ph_timer *t) {
  tell(PH_CONTAINER(t, state, tell));
}

static bool same_hash(const void *, const void *) {
  return true;
}

/* The hub may ask about a child several times in a moment. */
static void note(state *s, const ph_ask *a, const char *why) {
  lph_ctx *ctx = lph_own_of(s)->hub->ctx;
  uint64_t hash = ph_hash(a->id, a->id_len, 0);
  size_t len = strlen(s->named), n = ph_index_count(&s->refused);
  if (n == COUNTED || ph_index_find(&s->refused, hash, same_hash, NULL)) return;
  if (ph_index_put(&s->refused, hash, s)) return;
  if (n == 0) {
    snprintf(s->first, sizeof s->first, "child %.200s %s", a->id, why);
    if (ph_timer_start(&lph_sys(ctx)->timers, &s->tell, lph_due(ctx, MOMENT_MS))) tell(s);
  } else if (len + strlen(a->id) + sizeof ", " <= sizeof s->named) {
    snprintf(s->named + len, sizeof s->named - len, "%s, ", a->id);
  }
}

/* The child has no place: says why, as lua_pushfstring does. */
#define REFUSE(L, q, a, ...) refuse(q, a, lua_pushfstring(L, __VA_ARGS__))
static void refuse(const question *q, ph_ask *a, const char *why) {
  char text[LPH_TEXT];
  snprintf(text, sizeof text, "%s.belongs_to gives it %s", q->own->name, why);
  ph_ask_refuse(q->h, a, text);
  note(q->s, a, why);
}

/* the nodes of one child, on the top [-1, +0] */
static void take_nodes(lua_State *L, const question *q, ph_ask *a) {
  int top = lua_gettop(L);
  size_t needed = ph_hub_instances(q->h), given = 0;
  if (!lua_istable(L, top)) {
    REFUSE(L, q, a, "a %s instead of a list of node names", luaL_typename(L, top));
  } else {
    for (lua_Integer i = 1; !a->wrong && lua_rawgeti(L, top, i) != LUA_TNIL; i++) {
      size_t n;
      const char *name = lua_type(L, -1) == LUA_TSTRING ? lua_tolstring(L, -1, &n) : NULL;
      if (!name)
        REFUSE(L, q, a, "a %s instead of the name of a node", luaL_typename(L, -1));
      else if (!ph_ask_node(q->h, a, name, n))
        REFUSE(L, q, a, "to %s, which is none of the nodes that it was asked about", name);
      lua_settop(L, top);
    }
    given = a->n;
    if (!a->wrong && given < needed)
      REFUSE(L, q, a, "%d node%s instead of %d%s", (int)given, given == 1 ? "" : "s", (int)needed,
             given ? "" : " (to keep a child on certain nodes, give its spec `requires`)");
  }
  lua_settop(L, top - 1);
}

static void take_answers(lua_State *L, void *arg) {
  question *q = arg;
  int answers = lua_gettop(L) - 1;
  q->has_returned = true;
  if (!lua_istable(L, answers))
    luaL_error(L, "it returned a %s instead of a table { [child id] = { node names } }",
               luaL_typename(L, answers));
  for (size_t i = 0; i < q->n; i++) {
    lua_pushlstring(L, q->asks[i].id, q->asks[i].id_len);
    lua_gettable(L, answers);
    take_nodes(L, q, &q->asks[i]);
  }
}

static bool belongs_to(void *self, ph_hub *h, ph_ask *asks, size_t n) {
  question q = {.s = self, .own = lph_own_of(self), .h = h, .asks = asks, .n = n};
  char why[LPH_TEXT], text[LPH_TEXT];
  lph_method m = {.own = q.own,
                  .name = "belongs_to",
                  .give = give_children,
                  .take = take_answers,
                  .arg = &q,
                  .why = why,
                  .quiet = n > 1}; /* each is asked about again */
  snprintf(why, sizeof why, "it was ended");
  if (lph_own_ask(&m)) return true;
  snprintf(text, sizeof text, "%s.belongs_to has failed: %.900s", q.own->name, why);
  if (n > 1) return false;
  ph_ask_refuse(h, asks, text);
  return q.has_returned;
}

static int begin(void *self, ph_hub *h) {
  state *s = self;
  ph_timer_init(&s->tell, on_tell);
  ph_index_init(&s->refused, lph_env(((lph_hub *)ph_hub_user(h))->ctx));
  return lph_own_begin(self, h);
}

static void end(void *self, ph_hub *) {
  state *s = self;
  ph_timer_stop(&lph_sys(lph_own_of(s)->hub->ctx)->timers, &s->tell);
  tell(s);
}

void lph_own_distribution(lua_State *L, lph_own *o) {
  bool on_join = lua_getfield(L, -1, "nodeup_redistribution") == LUA_TNIL || lua_toboolean(L, -1);
  bool set = !lua_isnil(L, -1);
  lua_pop(L, 1);
  lua_getfield(L, -1, "sticky");
  o->table.distribution.sticky = lua_toboolean(L, -1) || !on_join;
  lua_pop(L, 1);
  o->table.distribution.on_join = set && on_join;
  o->table.distribution.ask = belongs_to;
  o->is.size = sizeof(state);
  o->is.begin = begin;
  o->is.end = end;
}

typedef struct admission {
  lph_ctx *ctx;
  lua_State *L;
  int specs, options; /* indexes there; options 0: none */
  bool single, refused;
  const char *answer; /* of one that is refused: what came instead of true */
} admission;

/* The table on the top gives way to a copy, which the strategy may change. It is made value by
 * value: together they may be larger than a message. */
static void copy(lua_State *L, lph_ctx *ctx, int levels) {
  int from = lua_gettop(L), to = from + 1;
  luaL_checkstack(L, 8, NULL);
  lua_newtable(L);
  lua_pushnil(L);
  while (lua_next(L, from)) {
    char path[LPH_PATH] = "an argument";
    lua_pushvalue(L, -2);
    lua_insert(L, -2);
    if (levels > 1 && lua_istable(L, -1))
      copy(L, ctx, levels - 1);
    else if (lph_copy(ctx, L, -1, path, sizeof path))
      luaL_error(L, "%s", path);
    else
      lua_remove(L, -2);
    lua_rawset(L, to);
  }
  lua_replace(L, from);
}

static int give_specs(lua_State *L, void *arg) {
  const admission *a = arg;
  lua_pushvalue(a->L, a->specs);
  lua_xmove(a->L, L, 1);
  if (a->single) {
    lua_createtable(L, 1, 0);
    lua_insert(L, -2);
    lua_rawseti(L, -2, 1);
  }
  copy(L, a->ctx, 2);
  lua_pushvalue(a->L, a->options);
  lua_xmove(a->L, L, 1);
  if (lua_isnil(L, -1)) {
    lua_pop(L, 1);
    lua_newtable(L);
  }
  copy(L, a->ctx, 2);
  lua_pushnil(L);
  lua_setfield(L, -2, "redistribution"); /* phub's own option */
  return 2;
}

static void take_admission(lua_State *L, void *arg) {
  admission *a = arg;
  a->refused = !lua_toboolean(L, -2);
  if (!a->refused) return;
  a->answer = lua_isnil(L, -2) ? "nil" : "false";
  lua_pushvalue(L, -1);
  lua_xmove(L, a->L, 1);
}

/* Does the table on the top have a code, as errors do? Without a metatable it gets that of phub's
 * errors, so that it prints. */
static bool is_error(lua_State *L, lph_ctx *ctx, int at) {
  if (!lua_istable(L, at)) return false;
  bool has_code = lua_getfield(L, at, "code") == LUA_TSTRING;
  lua_pop(L, 1);
  if (!has_code || lua_getmetatable(L, at)) {
    lua_settop(L, at);
    return has_code;
  }
  lph_kind_push(ctx, L, LPH_KIND_ERROR);
  lua_setmetatable(L, at);
  return true;
}

int lph_own_admit(lua_State *L, lph_hub *hub, int specs, int options, bool single) {
  lph_own *o = hub->own ? &hub->own[PH_DISTRIBUTION] : NULL;
  if (!o || !hub->h || ph_hub_strategy(hub->h, PH_DISTRIBUTION) != &o->is) return 0;
  char why[LPH_TEXT];
  admission a = {hub->ctx, L, specs, options, single, false, NULL};
  lph_method m = {.own = o,
                  .name = "children_init",
                  .give = give_specs,
                  .take = take_admission,
                  .arg = &a,
                  .why = why};
  int top = lua_gettop(L);
  luaL_checkstack(L, 4, NULL); /* an error of L's must not end the method, which runs elsewhere */
  snprintf(why, sizeof why, "it was ended");
  if (!lph_own_ask(&m))
    return lph_error(L, PH_EPLACEMENT, "%s.children_init has failed: %s", o->name, why);
  if (!a.refused) return 0;
  if (is_error(L, hub->ctx, top + 1)) {
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
  }
  if (lua_isnil(L, top + 1))
    return lph_error(L, PH_EPLACEMENT, "%s.children_init returned %s instead of true", o->name,
                     a.answer);
  lph_text(L, top + 1, why, sizeof why);
  return lph_error(L, PH_EPLACEMENT, "%s", why);
}
