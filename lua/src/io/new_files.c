#include "io/new_files.h"

#include <fcntl.h>
#include <glib.h>
#include <unistd.h>

/* make_directories(path) -> true, or nil, message. Makes those above it too. All may exist. */
static int make_directories(lua_State *L) {
  return luaL_fileresult(L, g_mkdir_with_parents(luaL_checkstring(L, 1), 0777) == 0, NULL);
}

/* make_empty_file(path) -> true, or nil, message. Nothing may have that path, not even a link. */
static int make_empty_file(lua_State *L) {
  int fd = open(luaL_checkstring(L, 1), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
  return luaL_fileresult(L, fd >= 0 && close(fd) == 0, NULL);
}

const luaL_Reg lph_new_file_functions[] = {
    {"make_directories", make_directories}, {"make_empty_file", make_empty_file}, {NULL, NULL}};
