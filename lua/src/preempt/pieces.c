#include "preempt/pieces.h"

#include <string.h>

#include "preempt/preempt.h"

/* Pieces are cheap to interrupt, so they give way after this fraction of a time slice. */
enum { SLICE_PARTS = 16 };

static const char pause_key = 0, pause_source[] = "=phub";

bool lph_is_pause(const lua_Debug *ar) {
  return strcmp(ar->source, pause_source) == 0;
}

void lph_push_pause(lua_State *L) {
  luaL_checkstack(L, 3, NULL);
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &pause_key) == LUA_TFUNCTION) return;
  lua_pop(L, 1);
  if (luaL_loadbufferx(L, "", 0, pause_source, "t") != LUA_OK) lua_error(L);
  lua_pushvalue(L, -1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &pause_key);
}

static int go_on(lua_State *L, int, lua_KContext k) {
  return lph_in_pieces(L, (lph_pieces *)k);
}

void lph_pieces_end(lua_State *L, lph_pieces *p) {
  if (p->stopped) lua_gc(L, LUA_GCRESTART);
  p->stopped = false;
}

static int do_piece(lua_State *L, lph_pieces *p) {
  if (p->rests && lua_gc(L, LUA_GCISRUNNING)) {
    p->stopped = true;
    lua_gc(L, LUA_GCSTOP);
  }
  int n = p->piece(L, p);
  lph_pieces_end(L, p);
  return n;
}

int lph_in_pieces(lua_State *L, lph_pieces *p) {
  int n;
  uint64_t due = 0; /* most work is a single piece, and needs no clock */
  while ((n = do_piece(L, p)) == LPH_GO_ON) {
    if (!lua_isyieldable(L)) continue;
    lph_ctx *ctx = lph_of(L);
    uint64_t now = ph_now(ctx->env);
    if (!due) due = now + ph_slice_length(ctx->loop) / SLICE_PARTS;
    if (now >= due) lph_lose_slice(ctx, L);
    lph_push_pause(L);
    lua_callk(L, 0, 0, (lua_KContext)p, go_on);
  }
  return n;
}

void lph_closable(lua_State *L, const char *name, lua_CFunction close) {
  luaL_newmetatable(L, name); /* or one that a lack of memory has left half-made */
  lua_pushcfunction(L, close);
  lua_pushvalue(L, -1);
  lua_setfield(L, -3, "__gc");
  lua_setfield(L, -2, "__close");
  lua_pop(L, 1);
}
