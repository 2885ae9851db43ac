#include "io/send_queue.h"

static const char send_name[] = "phub.send";

enum { DATA = 1, OWNER = 2 }; /* the user values of a send */

/* The owner's table maps the address of each queued send to that send. It also keeps one closed
 * send for reuse, so that a socket with a single sender allocates only once. */
enum { SPARE = 1 };

/* The table of the owner of the send at index idx [-0, +1]. */
static void push_anchors(lua_State *L, int idx) {
  lua_getiuservalue(L, idx, OWNER);
  lua_getiuservalue(L, -1, 1);
  lua_remove(L, -2);
}

/* Removing a send twice is harmless. */
static void dequeue(lua_State *L, int idx) {
  lph_queued_send *send = lua_touserdata(L, idx);
  if (ph_list_empty(&send->link)) return;
  ph_list_remove(&send->link);
  push_anchors(L, idx);
  lua_pushnil(L);
  lua_rawsetp(L, -2, send);
  lua_pop(L, 1);
}

static int send_close(lua_State *L) {
  const lph_queued_send *send = lua_touserdata(L, 1);
  bool is_complete = send->next > send->last;
  if (send->must_finish && !is_complete) return 0;
  dequeue(L, 1);
  lua_pushnil(L);
  lua_setiuservalue(L, 1, DATA);
  push_anchors(L, 1);
  lua_pushvalue(L, 1);
  lua_rawseti(L, -2, SPARE);
  return 0;
}

lph_queued_send *lph_send_enqueue(lua_State *L, ph_list *queue, int data) {
  int owner = lua_gettop(L), anchors = owner + 1;
  if (lua_getiuservalue(L, owner, 1) == LUA_TNIL) {
    lua_pop(L, 1);
    lua_createtable(L, SPARE, 1);
    lua_pushvalue(L, -1);
    lua_setiuservalue(L, owner, 1);
  }
  if (lua_rawgeti(L, anchors, SPARE) == LUA_TNIL) {
    lua_pop(L, 1);
    lua_newuserdatauv(L, sizeof(lph_queued_send), 2);
    luaL_setmetatable(L, send_name);
    lua_pushvalue(L, owner);
    lua_setiuservalue(L, -2, OWNER);
  } else {
    lua_pushnil(L);
    lua_rawseti(L, anchors, SPARE);
  }
  lph_queued_send *send = lua_touserdata(L, -1); /* owner, anchors, send */
  lua_pushvalue(L, data);
  lua_setiuservalue(L, -2, DATA);
  lua_copy(L, -1, owner);
  lua_rawsetp(L, anchors, send);
  lua_pop(L, 1); /* send */
  *send = (lph_queued_send){.queue = queue};
  ph_list_push(queue, &send->link);
  lua_toclose(L, owner);
  return send;
}

lph_queued_send *lph_send_push_first(lua_State *L, int own) {
  const lph_queued_send *send = lua_touserdata(L, own);
  lph_queued_send *first = PH_FIRST(lph_queued_send, send->queue, link);
  push_anchors(L, own);
  lua_rawgetp(L, -1, first);
  lua_remove(L, -2);
  lua_getiuservalue(L, -1, DATA);
  return first;
}

void lph_send_advance(lua_State *L, int idx, size_t n) {
  lph_queued_send *send = lua_touserdata(L, idx);
  send->next += (lua_Integer)n;
  if (send->next <= send->last) return;
  dequeue(L, idx);
  /* Its caller may be waiting for room in the socket, which need never come. */
  ph_waiter *w = send->wait ? ph_waiter_find(lph_of(L)->sys, send->wait) : NULL;
  if (w) ph_wake(w, 0, NULL);
}

void lph_open_send_queue(lua_State *L) {
  luaL_newmetatable(L, send_name);
  lua_pushcfunction(L, send_close);
  lua_setfield(L, -2, "__close");
  lua_pop(L, 1);
}
