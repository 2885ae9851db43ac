/* A walk visits the globals first, and then one process after the other. It charges each object to
 * the first that reaches it. So the last process is charged exactly its own data, and the others at
 * least theirs. One walk finds the suspects, and each suspect comes last in a further one. */
#include "node/holder.h"

#include <string.h>

#include "hub/host/hub.h"
#include "process/once.h"

enum {
  GRAIN_BITS = 4,   /* no two objects begin within the same 16 bytes */
  BITMAP_BITS = 16, /* a bitmap has so many grains, and covers 1 MiB of addresses */
  MAX_DEPTH = 100,  /* of the recursion. Deeper objects are deferred */
  SLOTS = 8,        /* of the stack, for each level of the recursion */
  FRAMES = 10000,   /* of a coroutine. Finding one takes as many steps as there are above it */

  STRING = 48, /* bytes of each object beside its content. A string's include its slot in the table
                  of short strings and the allocator's rounding, which can double a short one */
  USERDATA = 40,
  TABLE = 56,
  CLOSURE = 32,
  UPVALUE = 40,
  COROUTINE = 1000,
  ITEM = 16, /* of a table's list */
  PAIR = 24
};

typedef struct walk {
  lph_ctx *ctx;
  lua_State *L;
  int bitmaps;  /* on the stack: the marks by address. A table of objects could double the heap */
  int deferred; /* ... a list of marked objects that have yet to be opened */
  int mode;     /* ... the string "__mode" */
  int depth;
  size_t bytes;
} walk;

/* False if it was marked already. */
static bool mark(walk *w, const void *object) {
  enum { GRAINS = 1 << BITMAP_BITS };
  uintptr_t grain = (uintptr_t)object >> GRAIN_BITS;
  lua_Integer key = (lua_Integer)(grain >> BITMAP_BITS);
  lua_rawgeti(w->L, w->bitmaps, key);
  uint8_t *bitmap = lua_touserdata(w->L, -1);
  lua_pop(w->L, 1);
  if (!bitmap) {
    bitmap = memset(lua_newuserdatauv(w->L, GRAINS / 8, 0), 0, GRAINS / 8);
    lua_rawseti(w->L, w->bitmaps, key);
  }
  uint8_t *byte = &bitmap[grain % GRAINS / 8];
  uint8_t bit = (uint8_t)(1 << grain % 8);
  bool is_new = !(*byte & bit);
  *byte |= bit;
  return is_new;
}

static void visit(walk *w);

/* ---- Objects, each on the top of the stack [-0, +0] ---- */

/* Lua's tables have room for a power of two. */
static size_t room_for(size_t count) {
  size_t room = count > 0;
  while (room < count) room *= 2;
  return room;
}

/* Visits its metatable, and returns true if that makes a table weak. */
static bool visit_metatable(walk *w) {
  if (!lua_getmetatable(w->L, -1)) return false;
  lua_pushvalue(w->L, w->mode);
  bool is_weak = lua_rawget(w->L, -2) == LUA_TSTRING;
  lua_pop(w->L, 1);
  visit(w);
  return is_weak;
}

static void open_table(walk *w) {
  lua_State *L = w->L;
  if (visit_metatable(w)) return;
  size_t count = 0;
  for (lua_pushnil(L); lua_next(L, -2); count++) {
    visit(w);
    lua_pushvalue(L, -1);
    visit(w);
  }
  size_t length = lua_rawlen(L, -1);
  size_t items = length < count ? length : count;
  w->bytes += TABLE + room_for(items) * ITEM + room_for(count - items) * PAIR;
}

static void open_function(walk *w) {
  w->bytes += CLOSURE;
  for (int i = 1; lua_getupvalue(w->L, -1, i); i++) {
    if (mark(w, lua_upvalueid(w->L, -2, i))) w->bytes += UPVALUE;
    visit(w);
  }
}

static void open_userdata(walk *w) {
  w->bytes += USERDATA + lua_rawlen(w->L, -1);
  (void)visit_metatable(w);
  for (int i = 1; lua_getiuservalue(w->L, -1, i) != LUA_TNONE; i++) visit(w);
  lua_pop(w->L, 1);
}

/* The value on the top of `co`, which is popped. */
static void visit_from(walk *w, lua_State *co) {
  lua_xmove(co, w->L, 1);
  visit(w);
}

/* Takes the coroutine from `co` instead of the stack. */
static void open_coroutine(walk *w, lua_State *co) {
  lua_Debug ar;
  w->bytes += COROUTINE;
  if (!lua_checkstack(co, 2)) return;
  bool has_begun = lua_getstack(co, 0, &ar);
  for (int i = 1; !has_begun && i <= lua_gettop(co); i++) {
    lua_pushvalue(co, i);
    visit_from(w, co);
  }
  for (int level = 0; level < FRAMES && lua_getstack(co, level, &ar); level++) {
    lua_getinfo(co, "f", &ar);
    visit_from(w, co);
    for (int i = 1; lua_getlocal(co, &ar, i); i++) visit_from(w, co);
    for (int vararg = -1; lua_getlocal(co, &ar, vararg); vararg--) visit_from(w, co);
  }
}

/* ---- The walk ---- */

/* Counts the marked object on the top, and visits what it refers to [-1, +0]. */
static void open_object(walk *w) {
  int type = lua_type(w->L, -1);
  w->depth++;
  if (type == LUA_TSTRING) w->bytes += STRING + lua_rawlen(w->L, -1);
  if (type == LUA_TTABLE) open_table(w);
  if (type == LUA_TFUNCTION) open_function(w);
  if (type == LUA_TUSERDATA) open_userdata(w);
  if (type == LUA_TTHREAD) open_coroutine(w, lua_tothread(w->L, -1));
  w->depth--;
  lua_pop(w->L, 1);
}

/* [-1, +0] */
static void visit(walk *w) {
  lua_State *L = w->L;
  const void *object = lua_islightuserdata(L, -1) ? NULL : lua_topointer(L, -1);
  if (!object || !mark(w, object))
    lua_pop(L, 1);
  else if (w->depth < MAX_DEPTH)
    open_object(w);
  else
    lua_rawseti(L, w->deferred, (lua_Integer)lua_rawlen(L, w->deferred) + 1);
}

/* Returns the bytes that have been counted since the last call. */
static size_t finish(walk *w) {
  for (lua_Integer last; (last = (lua_Integer)lua_rawlen(w->L, w->deferred)); open_object(w)) {
    lua_rawgeti(w->L, w->deferred, last);
    lua_pushnil(w->L);
    lua_rawseti(w->L, w->deferred, last);
  }
  size_t bytes = w->bytes;
  w->bytes = 0;
  return bytes;
}

/* [-1, +0] */
static void mark_top(walk *w) {
  (void)mark(w, lua_topointer(w->L, -1));
  lua_pop(w->L, 1);
}

/* [-0, +1 if true] */
static bool push_instance(walk *w, const lph_proc *lp) {
  if (lp->has_records) lph_slot_push(w->ctx, w->L, lph_rare_of(lp)->instance);
  return lp->has_records;
}

/* phub's modules refer to the coroutine and the instance of a process, but only while it lives.
 * Slots anchor the data of all processes. So the visit of the globals must not enter these. */
static void mark_process_roots(walk *w) {
  lph_ctx *ctx = w->ctx;
  ph_index_iter it = {0};
  for (const ph_proc *p; (p = ph_index_next(&ctx->sys->procs, &it));) {
    const lph_proc *lp = lph_is_lua(p) ? p->data : NULL;
    if (lp && lp->task) (void)mark(w, lp->task->L);
    if (lp && push_instance(w, lp)) mark_top(w);
  }
  for (uint32_t i = 0; i < ctx->chunk_count; i++) {
    if (ctx->chunks[i]->nfree == sizeof ctx->chunks[i]->free) continue; /* it may have no table */
    lua_rawgeti(w->L, LUA_REGISTRYINDEX, ctx->chunks[i]->ref);
    mark_top(w);
  }
}

static void visit_slot(walk *w, uint32_t slot) {
  if (!slot) return;
  lph_slot_push(w->ctx, w->L, slot);
  visit(w);
}

/* Visits what belongs to no process [-0, +3]. */
static walk begin_walk(lph_ctx *ctx, lua_State *L) {
  int top = lua_gettop(L);
  walk w = {.ctx = ctx, .L = L, .bitmaps = top + 1, .deferred = top + 2, .mode = top + 3};
  lua_newtable(L);
  lua_newtable(L);
  lua_pushliteral(L, "__mode");
  (void)mark(&w, L);
  mark_process_roots(&w);
  lua_pushvalue(L, LUA_REGISTRYINDEX);
  visit(&w);
  ph_index_iter it = {0};
  for (const ph_proc *p; (p = ph_index_next(&ctx->sys->procs, &it));) {
    const lph_proc *lp = lph_is_lua(p) ? p->data : NULL;
    if (lp && lp->module) visit_slot(&w, lp->module->slot);
  }
  (void)finish(&w);
  return w;
}

/* Returns the bytes that are charged to it. */
static size_t visit_process(walk *w, const ph_proc *p) {
  if (!lph_is_lua(p)) return 0;
  const lph_proc *lp = p->data;
  visit_slot(w, lp->state);
  if (push_instance(w, lp)) open_object(w);
  if (lp->task) open_coroutine(w, lp->task->L);
  if (lp->foreign)
    PH_EACH(const lph_task, t, lp->foreign, list) visit_slot(w, t->slot);
  return finish(w);
}

static size_t own_bytes(lph_ctx *ctx, lua_State *L, const ph_proc *suspect) {
  walk w = begin_walk(ctx, L);
  ph_index_iter it = {0};
  for (const ph_proc *p; (p = ph_index_next(&ctx->sys->procs, &it));)
    if (p != suspect) (void)visit_process(&w, p);
  size_t bytes = visit_process(&w, suspect);
  lua_pop(L, 3);
  return bytes;
}

/* During `init`, a hub has not adopted its child yet. */
static bool is_child(lph_ctx *ctx, const ph_proc *p) {
  const lph_proc *lp = p->data;
  ph_child_name name;
  if (ph_child_name_of(p, &name)) return true;
  if (!lp->module || lp->phase != LPH_G_INIT) return false;
  for (ph_hub *h = NULL; (h = ph_node_hub_next(ctx->node, h));)
    if (ph_hub_pid(h) == lp->parent) return true;
  return false;
}

lph_holder lph_find_holder(lph_ctx *ctx, lua_State *L, size_t least) {
  luaL_checkstack(L, (MAX_DEPTH + 2) * SLOTS, NULL);
  lph_holder largest = {0};
  walk w = begin_walk(ctx, L);
  ph_index_iter it = {0};
  for (const ph_proc *p; (p = ph_index_next(&ctx->sys->procs, &it));) {
    if (visit_process(&w, p) < least || !is_child(ctx, p)) continue;
    size_t bytes = own_bytes(ctx, L, p);
    if (bytes < least) continue;
    largest = (lph_holder){p->pid, bytes};
    least = bytes;
  }
  lua_pop(L, 3);
  return largest;
}
