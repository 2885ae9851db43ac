/* process.wait_fd: waiting for descriptors.
 *
 * All of them are in one epoll set, which the loop watches: so those on which nothing happens cost
 * nothing, however many there are. A wait asks for one event (EPOLLONESHOT). Whoever waits stands
 * in the list of its descriptor by ph_waiter.blocked, which the end of any wait takes out of there:
 * an event that comes later finds nobody.
 *
 * A socket of phub.socket (lph_watch) asks once, for all changes (EPOLLET), and keeps in mind what
 * has come. So its waits need no system call.
 *
 * The kernel forgets a file that is closed and tells nobody. So a few of the descriptors that are
 * waited for are looked at each second. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/io.h"
#include "net/tcp/loop.h"

static_assert(EPOLLIN == POLLIN && EPOLLOUT == POLLOUT && EPOLLHUP == POLLHUP &&
                  EPOLLERR == POLLERR && POLLNVAL <= UINT8_MAX,
              "events of poll and epoll are the same");

/* What waits for a descriptor. The number of a closed file may stand for another one later: `file`
 * counts these, and an event of an earlier one is ignored. */
typedef struct watched {
  ph_list waiters;  /* ph_waiter.blocked */
  lph_watch *watch; /* NULL: no socket asks for all changes */
  uint32_t file;    /* 0: never registered */
} watched;

struct lph_fds {
  lph_ctx *ctx;
  int epoll;
  size_t size;
  watched **at; /* by descriptor */
  ph_timer look;
  size_t next; /* descriptor to look at */
  bool waits;  /* somebody was found to wait since the look at the first one */
};

enum {
  EVENTS = 256, /* taken at once */
  LOOK_MS = 1000,
  LOOKS = 100 /* descriptors a look */
};

/* ---- What has happened -------------------------------------------------------------------------
 */

/* of what was asked for; an error shows when the descriptor is used */
static uint32_t happened(uint32_t asked, uint32_t events) {
  return events & (EPOLLERR | EPOLLHUP) ? asked : asked & events;
}

static uint32_t asked_by(const lph_task *t) {
  return (uint32_t)(uintptr_t)t->user;
}

static uint32_t asked_of(const watched *f) {
  uint32_t all = 0;
  PH_EACH(const ph_waiter, w, &f->waiters, blocked) all |= asked_by((const lph_task *)w);
  return all;
}

static struct epoll_event interest(const watched *f, int fd, uint32_t events) {
  struct epoll_event e = {.events = events | asked_of(f)};
  e.data.u64 = (uint64_t)f->file << 32 | (uint32_t)fd;
  e.events |= f->watch ? f->watch->asked | EPOLLRDHUP | EPOLLPRI | EPOLLET : EPOLLONESHOT;
  return e;
}

/* asks for what is waited for, and for these events: 0, or what errno says */
static int ask_again(const lph_fds *fds, int fd, const watched *f, uint32_t events) {
  struct epoll_event e = interest(f, fd, events);
  return epoll_ctl(fds->epoll, EPOLL_CTL_MOD, fd, &e) == 0 ? 0 : errno;
}

/* all changes of these events, for a socket; NULL: none any more */
static void watch(watched *f, lph_watch *w, uint32_t events) {
  if (f->watch && f->watch != w) f->watch->asked = 0;
  f->watch = w;
  if (w) w->asked |= events;
}

static void was_closed(watched *f) {
  watch(f, NULL, 0);
  for (ph_list *l; (l = ph_list_pop(&f->waiters));)
    ph_wake(PH_CONTAINER(l, ph_waiter, blocked), PH_EINVAL, NULL);
}

/* w: the socket that asks, or NULL */
static int ask(const lph_fds *fds, int fd, watched *f, lph_watch *w, uint32_t events) {
  if (w) watch(f, w, events);
  int err = f->file ? ask_again(fds, fd, f, events) : ENOENT;
  if (err == 0) return 0;
  was_closed(f);
  if (err != ENOENT) return err;
  watch(f, w, events);
  f->file++;
  struct epoll_event e = interest(f, fd, events);
  if (epoll_ctl(fds->epoll, EPOLL_CTL_ADD, fd, &e) == 0) return 0;
  err = errno;
  f->file--;
  watch(f, NULL, 0);
  return err;
}

static void on_look(ph_timer *t) {
  lph_fds *fds = PH_CONTAINER(t, lph_fds, look);
  for (int n = 0; n < LOOKS && fds->next < fds->size; fds->next++) {
    watched *f = fds->at[fds->next];
    if (!f || ph_list_empty(&f->waiters)) continue;
    if (ask_again(fds, (int)fds->next, f, 0) != 0) was_closed(f);
    fds->waits = true;
    n++;
  }
  bool more = fds->next < fds->size || fds->waits;
  if (fds->next == fds->size) {
    fds->next = 0;
    fds->waits = false;
  }
  /* it has just fired, so there is room for it */
  if (more) (void)ph_timer_start(&fds->ctx->sys->timers, t, lph_due(fds->ctx, LOOK_MS));
}

static void has_come(lph_watch *w, uint32_t events) {
  if (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR | EPOLLPRI)) w->more = true;
  if (events & EPOLLIN) w->drained = false;
}

static void wake(const lph_fds *fds, int fd, watched *f, uint32_t events) {
  ph_list all;
  if (f->watch) has_come(f->watch, events);
  ph_list_init(&all);
  ph_list_move(&all, &f->waiters);
  for (ph_list *l; (l = ph_list_pop(&all));) {
    lph_task *t = (lph_task *)PH_CONTAINER(l, ph_waiter, blocked);
    uint32_t asked = asked_by(t), now = happened(asked, events);
    if (now) {
      t->user = (void *)(uintptr_t)now;
      ph_wake(&t->w, 0, NULL);
    } else {
      ph_list_push(&f->waiters, l);
    }
  }
  if (!f->watch && !ph_list_empty(&f->waiters) && ask_again(fds, fd, f, 0) != 0) was_closed(f);
}

void lph_fds_ready(lph_fds *fds) {
  struct epoll_event e[EVENTS];
  int n = 0;
  if (fds) do {
      n = epoll_wait(fds->epoll, e, EVENTS, 0);
      for (int i = 0; i < n; i++) {
        int fd = (int)(uint32_t)e[i].data.u64;
        watched *f = fds->at[fd];
        if (f->file == e[i].data.u64 >> 32) wake(fds, fd, f, e[i].events);
      }
    } while (n == EVENTS);
}

/* ---- Records -----------------------------------------------------------------------------------
 */

static int open_fds(lph_ctx *ctx) {
  lph_fds *fds = ph_zalloc(ctx->env, sizeof *fds);
  if (!fds) return PH_ENOMEM;
  fds->ctx = ctx;
  ph_timer_init(&fds->look, on_look);
  ph_stdio_hold();
  fds->epoll = epoll_create1(EPOLL_CLOEXEC);
  ph_stdio_release();
  int rc = fds->epoll < 0 ? PH_EFILES : ph_rt_watch(ctx->rt, fds->epoll);
  if (rc == 0) {
    ctx->fds = fds;
    return 0;
  }
  if (fds->epoll >= 0) close(fds->epoll);
  ph_free(ctx->env, fds);
  return rc;
}

void lph_fds_free(lph_fds *fds, const ph_env *env) {
  if (!fds) return;
  for (size_t i = 0; i < fds->size; i++) ph_free(env, fds->at[i]);
  ph_free(env, fds->at);
  close(fds->epoll);
  ph_free(env, fds);
}

static int grow(lph_ctx *ctx, size_t fd) {
  lph_fds *fds = ctx->fds;
  size_t size = fds->size ? fds->size : 64;
  while (size <= fd) size *= 2;
  watched **at = ph_realloc(ctx->env, fds->at, size * sizeof *at);
  if (!at) return PH_ENOMEM;
  for (size_t i = fds->size; i < size; i++) at[i] = NULL;
  fds->at = at;
  fds->size = size;
  return 0;
}

/* The record of a descriptor that is open; NULL: no memory */
static watched *record(lph_ctx *ctx, int fd) {
  if ((size_t)fd >= ctx->fds->size && grow(ctx, (size_t)fd) < 0) return NULL;
  watched **f = &ctx->fds->at[fd];
  if (!*f && (*f = ph_zalloc(ctx->env, sizeof **f))) ph_list_init(&(*f)->waiters);
  return *f;
}

/* ---- wait_fd -----------------------------------------------------------------------------------
 */

static int results(lua_State *L, uint32_t events) {
  lua_pushstring(L, events == (EPOLLIN | EPOLLOUT) ? "rw" : events == EPOLLIN ? "r" : "w");
  return 1;
}

static int not_open(lua_State *L, int fd) {
  return lph_error(L, PH_EINVAL, "wait_fd: %d is not an open descriptor", fd);
}

/* what holds now; 0: nothing, -1: it is closed */
static int look(int fd, uint32_t asked) {
  struct pollfd p = {.fd = fd, .events = (short)asked};
  if (poll(&p, 1, 0) <= 0) return 0;
  return p.revents & POLLNVAL ? -1 : (int)happened(asked, (uint32_t)p.revents);
}

/* The time is over, and nobody may have looked since the event came. */
static int timed_out(lua_State *L, int fd, uint32_t asked) {
  int now = look(fd, asked);
  if (now < 0) return not_open(L, fd);
  return now ? results(L, (uint32_t)now) : lph_error(L, PH_ETIMEOUT, NULL);
}

/* stack: what was given, descriptor */
static int waited(lua_State *L, int, lua_KContext k) {
  const lph_task *t = (const lph_task *)k;
  int fd = (int)lua_tointeger(L, 2);
  if (t->err == PH_ETIMEOUT) return timed_out(L, fd, asked_by(t));
  if (t->err == PH_EINVAL) return lph_error(L, t->err, "wait_fd: %d was closed meanwhile", fd);
  return t->err ? lph_error(L, t->err, NULL) : results(L, asked_by(t));
}

/* t waits for the descriptor, which has been asked for these events */
static int enlist(lph_ctx *ctx, lph_task *t, watched *f, uint32_t asked, uint64_t due) {
  ph_timer *look = &ctx->fds->look;
  int rc =
      ph_timer_armed(look) ? 0 : ph_timer_start(&ctx->sys->timers, look, lph_due(ctx, LOOK_MS));
  if (rc == 0) rc = ph_wait(lph_waiter(t), due);
  if (rc < 0) return rc;
  ph_list_push(&f->waiters, &t->w.blocked);
  t->user = (void *)(uintptr_t)asked;
  return 0;
}

static int wait_for(lua_State *L, lph_ctx *ctx, int fd, uint32_t asked, uint64_t ms) {
  lph_task *t = lph_wait_begin(L, ctx);
  bool is_new =
      !ctx->fds || (size_t)fd >= ctx->fds->size; /* the records grow for open ones alone */
  if (is_new && fcntl(fd, F_GETFD) < 0) return not_open(L, fd);
  int rc = ctx->fds ? 0 : open_fds(ctx);
  if (rc < 0) return lph_error(L, rc, NULL);
  watched *f = record(ctx, fd);
  if (!f) return lph_error(L, PH_ENOMEM, NULL);
  int err = ask(ctx->fds, fd, f, NULL, asked);
  if (err == EPERM) return results(L, asked); /* a file or folder, which never makes anybody wait */
  if (err == ENOMEM || err == ENOSPC) return lph_error(L, PH_ENOMEM, NULL);
  if (err == EBADF) return not_open(L, fd);
  if (err) return lph_error(L, PH_EINVAL, "wait_fd: nobody can wait for %d: %s", fd, strerror(err));
  rc = enlist(ctx, t, f, asked, lph_due(ctx, ms));
  return rc < 0 ? lph_error(L, rc, NULL) : lph_wait(L, t, waited);
}

int lph_watch_wait(lph_ctx *ctx, lph_task *t, lph_watch *w, uint32_t event, uint64_t due) {
  int rc = ctx->fds ? 0 : open_fds(ctx);
  watched *f = rc == 0 ? record(ctx, w->fd) : NULL;
  if (!f) return rc < 0 ? rc : PH_ENOMEM;
  int err = w->asked & event ? 0 : ask(ctx->fds, w->fd, f, w, event);
  if (err) return err == ENOMEM || err == ENOSPC ? PH_ENOMEM : PH_EINVAL;
  return enlist(ctx, t, f, event, due);
}

void lph_watch_wake_readers(lph_ctx *ctx, const lph_watch *w) {
  wake(ctx->fds, w->fd, ctx->fds->at[w->fd], EPOLLIN);
}

void lph_watch_end(lph_ctx *ctx, lph_watch *w) {
  if (w->asked) watch(ctx->fds->at[w->fd], NULL, 0);
  w->fd = -1;
}

/* the descriptor at index i, or of the object there, in argument `arg`; -1: there is none */
static int descriptor(lua_State *L, int i, int arg) {
  int isnum, type = lua_type(L, i);
  if (type != LUA_TNUMBER) {
    if (type != LUA_TUSERDATA && type != LUA_TTABLE)
      luaL_typeerror(L, arg, "descriptor, or object with getfd or pollfd,");
    if (lua_getfield(L, i, "getfd") == LUA_TNIL) {
      lua_pop(L, 1);
      if (lua_getfield(L, i, "pollfd") == LUA_TNIL)
        luaL_argerror(L, arg, "object has neither getfd nor pollfd");
    }
    lua_pushvalue(L, i);
    lua_call(L, 1, 1);
  } else {
    lua_pushvalue(L, i);
  }
  lua_Integer fd = lua_tointegerx(L, -1, &isnum);
  lua_pop(L, 1);
  return isnum && fd >= 0 && fd <= INT32_MAX ? (int)fd : -1;
}

static uint32_t events_of(const char *mode) {
  uint32_t events = 0;
  for (; *mode; mode++) {
    uint32_t e = *mode == 'r' ? EPOLLIN : *mode == 'w' ? EPOLLOUT : 0;
    if (!e || events & e) return 0;
    events |= e;
  }
  return events;
}

/* wait_fd(fd, mode[, timeout]) */
static int process_wait_fd(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_refuse_if_simulated(L, ctx, "process.wait_fd");
  luaL_checktype(L, 2, LUA_TSTRING);
  uint64_t ms = lph_check_ms(L, 3, UINT64_MAX);
  uint32_t asked = events_of(lua_tostring(L, 2));
  if (!asked)
    return lph_error(L, PH_EINVAL, "wait_fd: mode \"r\", \"w\" or \"rw\" expected, got \"%s\"",
                     lua_tostring(L, 2));
  int fd = descriptor(L, 1, 1);
  if (fd < 0)
    return lph_error(L, PH_EINVAL, "wait_fd: open descriptor expected, got %s",
                     luaL_tolstring(L, 1, NULL));
  lua_settop(L, 1); /* keeps the object while it waits */
  lua_pushinteger(L, fd);
  if (ms > 0) return wait_for(L, ctx, fd, asked, ms);
  lph_main_turn(ctx, L);
  return timed_out(L, fd, asked);
}

/* fd_closed(fd): for those who have closed it; whoever waits for it need not wait for on_look */
static int core_fd_closed(lua_State *L) {
  lph_fds *fds = lph_get(L)->fds;
  lua_Integer fd = luaL_checkinteger(L, 1);
  if (fds && fd >= 0 && (size_t)fd < fds->size && fds->at[fd]) was_closed(fds->at[fd]);
  return 0;
}

/* adopt_fd(fd): of a socket that another library has made. Programs that are started do not inherit
 * it. And where the library blocks to send something, as luasec does before it closes a connection,
 * that fails after a tick of the kernel. Closed ones are left alone. */
static int core_adopt_fd(lua_State *L) {
  static const struct timeval no_time = {.tv_usec = 1};
  lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  lph_refuse_if_simulated(L, ctx, "phub.socket");
  if (ctx->forbids_effects) return lph_refuse_effect(L);
  /* The epoll set needs a descriptor, and a server may accept clients up to the limit before its
   * first wait. If the set cannot be made now, that wait tries again and reports the error. */
  bool is_usable = ctx->fork_gen == lph_fork_generation && !ctx->closing;
  if (is_usable && !ctx->fds) (void)open_fds(ctx);
  int fd = (int)luaL_checkinteger(L, 1), flags = fcntl(fd, F_GETFD);
  if (flags >= 0) (void)fcntl(fd, F_SETFD, flags | FD_CLOEXEC);
  if (flags >= 0) (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &no_time, sizeof no_time);
  return 0;
}

/* ---- Several at once ---------------------------------------------------------------------------
 */

static const char *const any_fd_name = "phub.any_fd";

/* Closes the set of any_fd. */
static int any_close(lua_State *L) {
  int *set = luaL_checkudata(L, 1, any_fd_name);
  if (*set >= 0) close(*set);
  *set = -1;
  return 0;
}

static int any_getfd(lua_State *L) {
  lua_pushinteger(L, *(int *)luaL_checkudata(L, 1, any_fd_name));
  return 1;
}

/* Notes the descriptors of the list at `arg` in the table on the top, which maps each to its
 * events. A descriptor may be in both lists, and in one list twice. */
static void add_list(lua_State *L, int arg, lua_Integer events) {
  if (lua_isnoneornil(L, arg)) return;
  luaL_checktype(L, arg, LUA_TTABLE);
  for (lua_Integer i = 1; lua_geti(L, arg, i) != LUA_TNIL; i++) {
    int fd = descriptor(L, lua_gettop(L), arg);
    lua_rawgeti(L, -2, fd);
    lua_pushinteger(L, lua_tointeger(L, -1) | events);
    lua_rawseti(L, -4, fd);
    lua_pop(L, 2);
  }
  lua_pop(L, 1);
}

/* Changes the set from one such table to another. Closed descriptors, and files, which never make
 * anybody wait, are left out. One that stays is added again, because it may be another file now.
 * That is cheap if it fails. */
static void watch_all(lua_State *L, int set, int before, int wanted) {
  for (lua_pushnil(L); lua_next(L, before); lua_pop(L, 2)) {
    int fd = (int)lua_tointeger(L, -2);
    lua_rawgeti(L, wanted, fd);
    if (!lua_rawequal(L, -1, -2)) (void)epoll_ctl(set, EPOLL_CTL_DEL, fd, NULL);
  }
  for (lua_pushnil(L); lua_next(L, wanted); lua_pop(L, 1)) {
    struct epoll_event e = {.events = (uint32_t)lua_tointeger(L, -1)};
    (void)epoll_ctl(set, EPOLL_CTL_ADD, (int)lua_tointeger(L, -2), &e);
  }
}

/* set:watch(readers, writers): from now on, the set can be read once one of the readers can be read
 * or one of the writers can be written. The user value is the table of the last call. */
static int any_watch(lua_State *L) {
  int set = *(int *)luaL_checkudata(L, 1, any_fd_name);
  lua_settop(L, 3);
  lua_getiuservalue(L, 1, 1);
  lua_newtable(L);
  add_list(L, 2, EPOLLIN);
  add_list(L, 3, EPOLLOUT);
  watch_all(L, set, 4, 5);
  lua_setiuservalue(L, 1, 1);
  return 0;
}

/* any_fd(): an empty set of descriptors, for wait_fd */
static int core_any_fd(lua_State *L) {
  static const luaL_Reg methods[] = {{"getfd", any_getfd},
                                     {"watch", any_watch},
                                     {"close", any_close},
                                     {"__gc", any_close},
                                     {NULL, NULL}};
  int *set = lua_newuserdatauv(L, sizeof *set, 1);
  *set = -1;
  lua_newtable(L);
  lua_setiuservalue(L, -2, 1);
  if (luaL_newmetatable(L, any_fd_name)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  ph_stdio_hold();
  *set = epoll_create1(EPOLL_CLOEXEC);
  ph_stdio_release();
  return *set < 0 ? lph_error(L, PH_EFILES, NULL) : 1;
}

/* ready_fds(descriptors, mode): the list of those on which a read or write would not block now */
static int core_ready_fds(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  short events = (short)events_of(luaL_checkstring(L, 2));
  size_t count = lua_rawlen(L, 1);
  struct pollfd *fds = lua_newuserdatauv(L, count * sizeof *fds, 0);
  for (size_t i = 0; i < count; i++) {
    lua_rawgeti(L, 1, (lua_Integer)i + 1);
    fds[i] = (struct pollfd){.fd = descriptor(L, lua_gettop(L), 1), .events = events};
    lua_pop(L, 1);
  }
  while (count > 0 && poll(fds, count, 0) < 0)
    if (errno != EINTR) return luaL_error(L, "select failed: %s", strerror(errno));
  lua_newtable(L);
  lua_Integer ready = 0;
  for (size_t i = 0; i < count; i++) {
    if (!fds[i].revents) continue;
    lua_pushinteger(L, fds[i].fd);
    lua_rawseti(L, -2, ++ready);
  }
  return 1;
}

/* disconnect_fd(fd): ends a socket's attempt to connect, so that another one can begin. The socket
 * keeps its options and its local address. */
static int core_disconnect_fd(lua_State *L) {
  static const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
  /* If this fails, the next attempt reports the problem. */
  (void)connect((int)luaL_checkinteger(L, 1), &nowhere, sizeof nowhere);
  return 0;
}

static const luaL_Reg functions[] = {{"wait_fd", process_wait_fd},
                                     {"fd_closed", core_fd_closed},
                                     {"disconnect_fd", core_disconnect_fd},
                                     {"adopt_fd", core_adopt_fd},
                                     {"any_fd", core_any_fd},
                                     {"ready_fds", core_ready_fds},
                                     {NULL, NULL}};

void lph_open_wait_fd(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
