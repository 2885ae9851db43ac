/* How many bytes of Lua's memory a process holds, about.
 *
 * Counted are strings, tables and userdata: in the state of a server, in the local variables of the
 * process's coroutine, in messages that it has not read, and whatever tables among them hold. Not
 * counted are functions with all that they refer to, coroutines, metatables, and loaded modules, as
 * these are shared.
 *
 * The time is limited, as many processes may be asked one after the other. Of a large table some
 * items are looked at, which stand for all of them. Where that is not enough, as in a long chain of
 * tables, the result is too small, and says so.
 *
 * Lua does not know how many pairs a table has. A caller who has more time counts those of the
 * large tables itself, in turns, and measures again. */
#include "process/lsched.h"

enum {
  LOOKS = 20000, /* values that are looked at, */
  ITEMS = 64,    /* ... of the list in one table, of its other pairs, or of the messages */
  STEPS = 20000, /* pairs that are counted, of all tables together; a list knows its length */
  LEVELS = 100,  /* functions of a coroutine */

  STRING = 25, /* bytes of each object beside its content */
  USERDATA = 40,
  TABLE = 56,
  ITEM = 16, /* of a table's list */
  PAIR = 40  /* of its other part, which is seldom full */
};

/* On the stack stands a table of those that were found: by their number, in the order in which they
 * are looked into, and as keys, with how many tables each stands for. */
typedef struct measure {
  lua_State *L;
  int found, modules;
  int counts;  /* 0, or a table of the numbers of pairs, by table. false: the caller has to count */
  bool is_cut; /* the result is a lower bound */
  int count, at; /* of the tables found; the one under way */
  int looks, steps;
  double bytes;
} measure;

static int min(int a, size_t b) {
  return (size_t)a < b ? a : (int)b;
}

/* Is the value on the top a key of that table? [-0, +0] */
static bool is_among(lua_State *L, int table) {
  lua_pushvalue(L, -1);
  bool is = lua_rawget(L, table) != LUA_TNIL;
  lua_pop(L, 1);
  return is;
}

/* Remembers the table on the top, unless it is a module or was found before [-1, +0]. */
static void find(measure *m, double weight) {
  lua_State *L = m->L;
  if (!is_among(L, m->modules) && !is_among(L, m->found)) {
    lua_pushvalue(L, -1);
    lua_rawseti(L, m->found, ++m->count);
    lua_pushnumber(L, weight);
    lua_rawset(L, m->found);
  } else {
    lua_pop(L, 1);
  }
}

/* the value on the top, which stands for so many [-1, +0] */
static void look(measure *m, double weight) {
  lua_State *L = m->L;
  int type = lua_type(L, -1);
  m->looks--;
  if (type == LUA_TTABLE) {
    find(m, weight);
    return;
  }
  if (type == LUA_TSTRING) m->bytes += weight * (STRING + (double)lua_rawlen(L, -1));
  if (type == LUA_TUSERDATA) m->bytes += weight * (USERDATA + (double)lua_rawlen(L, -1));
  lua_pop(L, 1);
}

/* ---- Tables ---------------------------------------------------------------------------------- */

/* Pushes an item's key behind which lua_next gives few other items, then all other pairs: Lua has
 * the items in an array that comes first, but for a few of a list that has grown. */
static void push_start(lua_State *L, int table, size_t list) {
  size_t low = 0;
  for (size_t high = list; high - low > 1;) {
    size_t key = low + (high - low) / 2;
    lua_pushinteger(L, (lua_Integer)key);
    bool next = lua_rawgeti(L, table, (lua_Integer)key) != LUA_TNIL;
    lua_settop(L, table + 1);
    next = next && lua_next(L, table) && lua_tointeger(L, -2) == (lua_Integer)key + 1;
    lua_settop(L, table);
    *(next ? &low : &high) = key;
  }
  low ? lua_pushinteger(L, (lua_Integer)low) : lua_pushnil(L);
}

/* lua_next, without items of the list */
static bool next_pair(lua_State *L, int table, size_t list) {
  while (lua_next(L, table)) {
    if (!lua_isinteger(L, -2) || (size_t)lua_tointeger(L, -2) - 1 >= list) return true;
    lua_pop(L, 1);
  }
  return false;
}

static size_t count_pairs(measure *m, int table, size_t list) {
  lua_State *L = m->L;
  size_t pairs = 0;
  bool has_more;
  for (push_start(L, table, list); (has_more = next_pair(L, table, list)) && m->steps > 0;
       lua_pop(L, 1)) {
    pairs++;
    m->steps--;
  }
  lua_settop(L, table);
  m->is_cut |= has_more;
  if (m->counts) {
    lua_pushvalue(L, table);
    has_more ? lua_pushboolean(L, false) : lua_pushinteger(L, (lua_Integer)pairs);
    lua_rawset(L, m->counts);
  }
  return pairs;
}

static size_t pairs_of(measure *m, int table, size_t list) {
  lua_State *L = m->L;
  lua_pushvalue(L, table);
  bool is_known = m->counts && lua_rawget(L, m->counts) == LUA_TNUMBER;
  size_t known = is_known ? (size_t)lua_tointeger(L, -1) : 0;
  lua_settop(L, table);
  return is_known ? known : count_pairs(m, table, list);
}

/* Looks into the next table that was found. */
static void open_table(measure *m) {
  lua_State *L = m->L;
  int table = lua_gettop(L) + 1, share = m->looks / (m->count - m->at++);
  lua_rawgeti(L, m->found, m->at);
  lua_pushvalue(L, table);
  lua_rawget(L, m->found);
  double weight = lua_tonumber(L, -1);
  lua_settop(L, table);
  size_t list = lua_rawlen(L, table), pairs = pairs_of(m, table, list);
  int most = share < 1 ? 1 : share < ITEMS ? share : ITEMS;
  int items = min(most, list), others = min(most, pairs);
  m->bytes += weight * (TABLE + (double)list * ITEM + (double)pairs * PAIR);
  for (int i = 0; i < items; i++) {
    lua_rawgeti(L, table, 1 + (lua_Integer)(list * (size_t)i / (size_t)items));
    look(m, weight * (double)list / items);
  }
  push_start(L, table, list);
  for (int i = 0; i < others && next_pair(L, table, list); i++) {
    look(m, weight * (double)pairs / others);
    lua_pushvalue(L, -1);
    look(m, weight * (double)pairs / others);
  }
  lua_settop(L, table - 1);
}

/* ---- What a process holds -------------------------------------------------------------------- */

/* the value on the top of a coroutine [-1, +0] */
static void look_from(measure *m, lua_State *co) {
  if (co != m->L) lua_xmove(co, m->L, 1);
  look(m, 1);
}

/* The local variables of a coroutine, or what it is to begin with. */
static void look_at_locals(measure *m, lua_State *co) {
  lua_Debug ar;
  bool runs = co == m->L;
  if (!lua_checkstack(co, 2)) return;
  for (int i = 1, top = runs || lua_getstack(co, 0, &ar) ? 0 : lua_gettop(co); i <= top; i++) {
    lua_pushvalue(co, i);
    look_from(m, co);
  }
  for (int level = runs; level < LEVELS && lua_getstack(co, level, &ar); level++)
    for (int i = 1; lua_getlocal(co, &ar, i); i++) look_from(m, co);
}

static void look_at_messages(measure *m, lph_ctx *ctx, const ph_proc *p) {
  int some = min(ITEMS, p->mailbox.count), n = 0;
  for (const ph_msg *x = p->mailbox.head; n < some; x = x->next, n++) {
    if (x->form != PH_F_HOST || x->len) continue; /* ph_proc_memory counts the others */
    lph_word_push(ctx, m->L, x->host, false);
    look(m, (double)p->mailbox.count / some);
  }
}

lph_estimate lph_size(lph_ctx *ctx, lua_State *L, const ph_proc *p, int modules, int counts) {
  const lph_proc *lp = p->data;
  luaL_checkstack(L, 10, NULL);
  lua_createtable(L, 2, 2);
  measure m = {.L = L,
               .found = lua_gettop(L),
               .modules = modules,
               .counts = counts,
               .looks = LOOKS,
               .steps = STEPS};
  look_at_messages(&m, ctx, p);
  if (lp->state) {
    lph_slot_push(ctx, L, lp->state);
    look(&m, 1);
  }
  if (lp->task) look_at_locals(&m, lp->task->L);
  while (m.at < m.count && m.looks > 0) open_table(&m);
  lua_settop(L, m.found - 1);
  return (lph_estimate){(size_t)m.bytes, m.is_cut || m.at < m.count};
}
