#include "io/file_notes.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <unistd.h>

#include "net/tcp/loop.h"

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

/* ---- Writes of C libraries. Unlike inotify, fanotify tells whether this process was the writer.
 */

static int events = -1;

static void open_events(void) {
  ph_stdio_hold();
  events = fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK | FAN_REPORT_DFID_NAME, O_RDONLY);
  ph_stdio_release();
}

static bool has_events(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, open_events);
  return events >= 0;
}

/* file_notes_watch(directory) -> its handle; nothing if the system cannot watch it */
static int watch(lua_State *L) {
  const char *path = luaL_checkstring(L, 1);
  uint64_t mask = FAN_MODIFY | FAN_CREATE | FAN_DELETE | FAN_MOVE | FAN_EVENT_ON_CHILD;
  struct file_handle *handle = lua_newuserdatauv(L, sizeof *handle + MAX_HANDLE_SZ, 0);
  int mount;
  handle->handle_bytes = MAX_HANDLE_SZ;
  if (name_to_handle_at(AT_FDCWD, path, handle, &mount, AT_SYMLINK_FOLLOW) < 0) return 0;
  if (!has_events() || fanotify_mark(events, FAN_MARK_ADD, mask, AT_FDCWD, path) < 0) return 0;
  lua_pushlstring(L, (const char *)handle->f_handle, handle->handle_bytes);
  return 1;
}

/* file_notes_written(set) adds each file that this process has changed in a watched directory, as
 * the directory's handle followed by the name */
static int written(lua_State *L) {
  alignas(struct file_handle) char buffer[8192];
  struct fanotify_event_metadata event; /* copied, since events are aligned to only 4 bytes */
  ssize_t n;
  luaL_checktype(L, 1, LUA_TTABLE);
  while (has_events() && (n = read(events, buffer, sizeof buffer)) > 0) {
    for (const char *at = buffer; at < buffer + n; at += event.event_len) {
      memcpy(&event, at, sizeof event);
      if (event.pid != getpid() || event.event_len == sizeof event) continue;
      const struct file_handle *handle =
          (const void *)(at + sizeof event + sizeof(struct fanotify_event_info_fid));
      const char *key = (const char *)handle->f_handle;
      lua_pushlstring(L, key, handle->handle_bytes + strlen(key + handle->handle_bytes));
      lua_pushboolean(L, true);
      lua_rawset(L, 1);
    }
  }
  return 0;
}

const luaL_Reg lph_file_note_functions[] = {
    {"file_notes_wanted", wanted}, {"file_notes_add", add},         {"file_notes_take", take},
    {"file_notes_watch", watch},   {"file_notes_written", written}, {NULL, NULL}};
