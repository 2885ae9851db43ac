/* Parses the head of a request and forms, where Lua's patterns would take a hundred instructions a
 * byte. */
#include <string.h>
#include <strings.h>

#include "app/gateway/gateway.h"

enum { USUAL_SEGMENTS = 3 };

/* split_target(target) -> the segments of the path and the query, both as they were sent, and
 * whether the path is ASCII without escapes; nothing unless the target begins with a slash */
static int split_target(lua_State *L) {
  size_t size;
  const char *at = luaL_checklstring(L, 1, &size), *end = at + size;
  if (*at != '/') return 0;
  const char *mark = memchr(at, '?', size);
  const char *path_end = mark ? mark : end, *query = mark ? mark + 1 : end;
  bool is_plain = true;
  lua_createtable(L, USUAL_SEGMENTS, 0);
  for (lua_Integer i = 1; at < path_end; i++) {
    const char *segment = ++at;
    for (; at < path_end && *at != '/'; at++)
      if (*at == '%' || (unsigned char)*at > 0x7F) is_plain = false;
    lua_pushlstring(L, segment, (size_t)(at - segment));
    lua_rawseti(L, -2, i);
  }
  lua_pushlstring(L, query, (size_t)(end - query));
  lua_pushboolean(L, is_plain);
  return 3;
}

static void push_with_spaces(lua_State *L, const char *text, const char *end) {
  luaL_Buffer b;
  size_t size = (size_t)(end - text);
  char *out = luaL_buffinitsize(L, &b, size);
  for (size_t i = 0; i < size; i++) out[i] = text[i] == '+' ? ' ' : text[i];
  luaL_pushresultsize(&b, size);
}

/* next_field(query, offset) -> the offset behind the next field, its name and its value, which
 * still have their % escapes; nothing at the end. An iterator for `for`. */
static int next_field(lua_State *L) {
  size_t size;
  const char *query = luaL_checklstring(L, 1, &size), *end = query + size;
  lua_Unsigned offset = (lua_Unsigned)luaL_checkinteger(L, 2);
  luaL_argcheck(L, offset <= size, 2, "out of range");
  const char *name = query + offset + strspn(query + offset, "&");
  if (name == end) return 0;
  const char *ampersand = memchr(name, '&', (size_t)(end - name));
  if (ampersand) end = ampersand;
  const char *equals = memchr(name, '=', (size_t)(end - name));
  lua_pushinteger(L, end - query);
  push_with_spaces(L, name, equals ? equals : end);
  push_with_spaces(L, equals ? equals + 1 : end, end);
  return 3;
}

/* bearer_token(authorization) -> what follows the scheme Bearer; nothing for another scheme */
static int bearer_token(lua_State *L) {
  static const char scheme[] = "bearer ";
  size_t size, at = sizeof scheme - 1;
  const char *value = luaL_checklstring(L, 1, &size);
  if (strncasecmp(value, scheme, at) != 0) return 0;
  while (value[at] == ' ') at++;
  lua_pushlstring(L, value + at, size - at);
  return 1;
}

const luaL_Reg lph_target_functions[] = {{"split_target", split_target},
                                         {"next_field", next_field},
                                         {"bearer_token", bearer_token},
                                         {NULL, NULL}};
