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

/* replace_file(path, text) -> true, or nil, message. A crash leaves the old text or the new one. */
static int replace_file(lua_State *L) {
  enum { FLAGS = G_FILE_SET_CONTENTS_CONSISTENT | G_FILE_SET_CONTENTS_ONLY_EXISTING };
  size_t n;
  const char *path = luaL_checkstring(L, 1), *text = luaL_checklstring(L, 2, &n);
  char message[200];
  GError *error = NULL;
  bool is_written =
      g_file_set_contents_full(path, text, (gssize)n, (GFileSetContentsFlags)FLAGS, 0600, &error);
  if (is_written) return luaL_fileresult(L, 1, NULL);
  g_strlcpy(message, error->message, sizeof message);
  g_error_free(error);
  lua_pushnil(L);
  lua_pushstring(L, message);
  return 2;
}

const luaL_Reg lph_new_file_functions[] = {{"make_directories", make_directories},
                                           {"make_empty_file", make_empty_file},
                                           {"replace_file", replace_file},
                                           {NULL, NULL}};
