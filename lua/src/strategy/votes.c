/* The file of majority_quorum: who has a vote (core/hub/quorum/votes.c), kept for the next start of
 * the node. It is written beside its name and then renamed, so there is always a whole one. */
#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "strategy/strategy.h"

enum { SIZE_MAX_BYTES = 64 * 1024 * 1024 };

static int open_folder(const char *path) {
  g_autofree char *folder = g_path_get_dirname(path);
  return open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int write_all(int fd, const uint8_t *p, size_t n) {
  while (n > 0) {
    ssize_t done = write(fd, p, n);
    if (done < 0 && errno != EINTR) return -1;
    if (done > 0) p += done, n -= (size_t)done;
  }
  return fsync(fd);
}

static int store(const char *path, const ph_bytes *votes) {
  char next[LPH_VOTES_PATH + 8];
  snprintf(next, sizeof next, "%s.new", path);
  int fd = open(next, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return -1;
  int err = write_all(fd, votes->data, votes->len);
  if (close(fd) || err || rename(next, path)) return -1;
  int folder = open_folder(path);
  if (folder < 0) return -1;
  err = fsync(folder);
  close(folder);
  return err;
}

static bool same_file(const char *a, const char *b) {
  g_autofree char *name = g_path_get_basename(a), *other_name = g_path_get_basename(b);
  g_autofree char *folder = g_path_get_dirname(a), *other_folder = g_path_get_dirname(b);
  struct stat in, other;
  if (strcmp(name, other_name) != 0 || stat(folder, &in) || stat(other_folder, &other))
    return false;
  return in.st_dev == other.st_dev && in.st_ino == other.st_ino;
}

const char *lph_votes_owner(lph_ctx *ctx, const char *path) {
  for (ph_hub *h = NULL; (h = ph_node_hub_next(lph_node(ctx), h));) {
    const lph_hub *hub = ph_hub_user(h);
    if (hub && hub->votes_file && same_file(hub->votes_file, path)) return hub->id;
  }
  return NULL;
}

bool lph_votes_keep(void *arg, ph_hub *h, const ph_bytes *votes) {
  lph_ctx *ctx = arg;
  const lph_hub *hub = ph_hub_user(h);
  if (!hub || !hub->votes_file || store(hub->votes_file, votes) == 0) return true;
  ph_logf(lph_env(ctx), PH_LOG_ERROR, "hub %s: %s cannot be written: %s", hub->id, hub->votes_file,
          strerror(errno));
  return false;
}

/* what is wrong with it, or NULL and the text on the top (nil: there is no such file yet) */
static const char *load(lua_State *L, const char *path) {
  struct stat st;
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0 && errno == ENOENT) {
    int folder = open_folder(path);
    bool can = folder >= 0 && faccessat(folder, ".", W_OK | X_OK, 0) == 0;
    int why = errno;
    if (folder >= 0) close(folder);
    lua_pushnil(L);
    return can ? NULL : strerror(why);
  }
  if (fd < 0) return strerror(errno);
  if (fstat(fd, &st) || !S_ISREG(st.st_mode) || st.st_size > SIZE_MAX_BYTES) {
    close(fd);
    return "it is no file of votes";
  }
  luaL_Buffer b;
  char *p = luaL_buffinitsize(L, &b, (size_t)st.st_size + 1);
  ssize_t n = read(fd, p, (size_t)st.st_size);
  close(fd);
  luaL_pushresultsize(&b, n < 0 ? 0 : (size_t)n);
  int err = ph_votes_check(lua_tostring(L, -1), lua_rawlen(L, -1));
  if (err == PH_EVERSION) return "a newer release has written it";
  return err || n != st.st_size ? "it is damaged, or no file of votes" : NULL;
}

/* votes_load(path) -> what it holds, or nil when there is none yet; or nil, message */
static int votes_load(lua_State *L) {
  const char *path = luaL_checkstring(L, 1);
  const char *wrong = load(L, path);
  if (!wrong) return 1;
  lua_pushnil(L);
  lua_pushfstring(L, "%s: %s", path, wrong);
  return 2;
}

/* votes_reset(hub, size) -> true, or nil, err */
static int votes_reset(lua_State *L) {
  lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  lua_Integer size = luaL_checkinteger(L, 2);
  luaL_argcheck(L, size >= 1 && size <= INT32_MAX, 2, "a number of nodes expected");
  if (!hub) return lph_no_hub(L);
  int err = ph_hub_votes_reset(hub->h, (uint64_t)size);
  if (err == PH_EINVAL) return lph_error(L, err, "more than %d nodes are in view", (int)size);
  if (err == PH_ENOTSUP) return lph_error(L, err, "the hub does not run with majority_quorum");
  if (err) return lph_error(L, err, NULL);
  lua_pushboolean(L, true);
  return 1;
}

const luaL_Reg lph_votes_functions[] = {
    {"votes_load", votes_load}, {"votes_reset", votes_reset}, {NULL, NULL}};
