#include "io/file_notes.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

static atomic_bool has_reader;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char *notes;
static atomic_size_t size; /* changed under the mutex; only the reader lowers it */

/* file_notes_wanted() -> true once file_notes_take has been called */
static int wanted(lua_State *L) {
  lua_pushboolean(L, has_reader);
  return 1;
}

/* file_notes_add(bytes) */
static int add(lua_State *L) {
  size_t n;
  const char *note = luaL_checklstring(L, 1, &n);
  pthread_mutex_lock(&mutex);
  char *grown = realloc(notes, size + n + 1);
  if (grown) {
    memcpy(grown + size, note, n);
    notes = grown;
    size += n;
  }
  pthread_mutex_unlock(&mutex);
  return grown ? 0 : luaL_error(L, "not enough memory");
}

/* file_notes_take() -> the bytes that were added since the last call */
static int take(lua_State *L) {
  luaL_Buffer result;
  size_t n = size;
  char *to = luaL_buffinitsize(L, &result, n);
  has_reader = true;
  if (n > 0) {
    pthread_mutex_lock(&mutex);
    memcpy(to, notes, n);
    size -= n;
    memmove(notes, notes + n, size);
    pthread_mutex_unlock(&mutex);
  }
  luaL_pushresultsize(&result, n);
  return 1;
}

const luaL_Reg lph_file_note_functions[] = {{"file_notes_wanted", wanted},
                                            {"file_notes_add", add},
                                            {"file_notes_take", take},
                                            {NULL, NULL}};
