/* Descriptors, threads, programs and the loops of other libraries, for processes of Lua. */
#ifndef LPH_IO_H
#define LPH_IO_H

#include "process/lsched.h"

/* A simulated node refuses what would reach the real world, where a seed repeats nothing. */
#define LPH_NOT_SIMULATED                                                                          \
  "%s is not simulated: testing.cluster { real = true } runs this test on OS processes"
static inline void lph_refuse_if_simulated(lua_State *L, const lph_ctx *ctx, const char *what) {
  if (ctx->simulated) luaL_error(L, LPH_NOT_SIMULATED, what);
}

/* sandbox.c */
void lph_open_sandbox(lph_ctx *ctx, lua_State *L);
/* While ctx->forbids_effects, a function returns this in place of acting outside the OS process.
 * May yield or raise. */
int lph_refuse_effect(lua_State *L);

/* outer.c */
void lph_open_outer(lph_ctx *ctx, lua_State *L);

/* callbacks.c */
void lph_open_callbacks(lph_ctx *ctx, lua_State *L);

/* wait_fd.c: fds may be NULL */
/* A socket whose owner tells when it closes it: asked for once, it needs no system call a wait. */
typedef struct lph_watch {
  int fd;         /* -1: closed */
  uint32_t asked; /* events of epoll that are told from now on; 0: none */
  bool drained;   /* all was read. Unset when more comes, if EPOLLIN was asked for */
  bool more;      /* there may always be more to read: the other side has ended, or it sends
                     urgent data, before which a read stops */
} lph_watch;
/* Arms t, whose wait has begun, until EPOLLIN or EPOLLOUT holds: 0, or an error. Whoever waits has
 * tried in vain first. */
[[nodiscard]] int lph_watch_wait(lph_ctx *ctx, lph_task *t, lph_watch *w, uint32_t event,
                                 uint64_t due);
/* Acts as if EPOLLIN had come, which must have been asked for. */
void lph_watch_wake_readers(lph_ctx *ctx, const lph_watch *w);
void lph_watch_end(lph_ctx *ctx, lph_watch *w); /* before it is closed, or freed */
void lph_fds_ready(lph_fds *fds); /* something may have happened: whoever waits for it is woken */
void lph_fds_free(lph_fds *fds, const ph_env *env); /* after the runtime */
void lph_open_wait_fd(lph_ctx *ctx, lua_State *L);

/* stream.c */
void lph_open_stream(lph_ctx *ctx, lua_State *L);

/* offload.c: the pool may be NULL */
void lph_offload_ready(lph_pool *p); /* calls may be over: their callers are woken */
void lph_offload_stop(lph_pool *p);  /* before the runtime goes: its threads leave that alone */
void lph_offload_free(lph_pool *p);  /* after the runtime, whose tasks drop their calls */
void lph_open_offload(lph_ctx *ctx, lua_State *L);

/* program.c */
void lph_open_program(lph_ctx *ctx, lua_State *L);

#endif
