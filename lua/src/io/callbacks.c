/* Callbacks of another library's loop, for phub.luv.
 *
 * Inside such a loop nothing can wait. So a callback runs in a coroutine of its own, in the name of
 * the process that has set it: at once, while what it needs is still in the caches of the
 * processor. When others wait for their turn, or the process has had to give way while it computes,
 * it is only noted, and runs after the loop's turn.
 *
 * The noted callbacks of a process stand in its *line*. Those that come one after the other, as all
 * of one handle, belong to the same *queue*: while one of them waits, the next ones stand aside. */
#include <signal.h>

#include "io/io.h"

enum { LOOK_MS = 1 }; /* how often a turn of the loop asks whether others wait */

/* Of a noted call: its queue, the number of arguments and the function, then the arguments. Calls
 * stand one behind the other in a table, and their places are used again. */
enum { QUEUE, COUNT, FUNCTION, HEAD };

typedef struct calls { /* from `first` to before `next` */
  lua_Integer first, next;
} calls;

typedef struct line {
  lph_ctx *ctx;
  lph_proc *proc; /* of `self`, as long as that lives; NULL: it is not Lua's */
  ph_pid self;
  calls calls;
  lua_Integer open; /* callbacks that are expected, noted, or not over yet */
  bool done;        /* the last coroutine that has begun is over ... */
  bool stopped;     /* ... or WORKER has it */
  bool watched;     /* ON_OVER wants to hear of the next callbacks that are over */
} line;

typedef struct queue {
  line *line;
  calls aside;
  lua_Integer open; /* callbacks that are noted, or not over yet */
  bool runs;
  bool direct; /* data goes to the user's callback as it is */
} queue;

/* user values of a line, and of a queue */
enum { CALLS = 1, ON_FIRST, ON_OVER, WORKER, LINE_VALUES = WORKER };
enum { LINE = 1, ASIDE, QUEUE_VALUES = ASIDE };

static const char line_name[] = "phub.line", queue_name[] = "phub.queue";

static bool none(const calls *c) {
  return c->first == c->next;
}

/* ---- Running callbacks -------------------------------------------------------------------------
 */

/* stack of a coroutine: a message handler, the line, and while a callback runs that one's queue */
enum { HANDLER = 1, AT_LINE, AT_QUEUE };

/* Moves the first call from the table at `from` to the end of that at `to`, or for 0 onto the
 * stack, without its head. Returns its number of arguments. */
static int move_call(lua_State *L, int from, calls *c, int to, calls *d) {
  lua_rawgeti(L, from, c->first + COUNT);
  int n = (int)lua_tointeger(L, -1);
  lua_pop(L, 1);
  luaL_checkstack(L, n + HEAD, "too many arguments");
  for (int i = to ? 0 : FUNCTION; i < HEAD + n; i++) {
    lua_rawgeti(L, from, c->first + i);
    if (to) lua_rawseti(L, to, d->next + i);
  }
  for (int i = 0; i < HEAD + n; i++) {
    lua_pushnil(L);
    lua_rawseti(L, from, c->first + i);
  }
  c->first += HEAD + n;
  if (none(c)) c->first = c->next = 1;
  if (to) d->next += HEAD + n;
  return n;
}

/* The first call of the line, whose table is at `from`, belongs to the queue on the top, and that
 * one's last callback is not over. */
static void stand_aside(lua_State *L, int from, line *l, queue *q) {
  int at = lua_gettop(L);
  if (lua_getiuservalue(L, at, ASIDE) == LUA_TNIL) {
    lua_pop(L, 1);
    lua_newtable(L);
    lua_pushvalue(L, -1);
    lua_setiuservalue(L, at, ASIDE);
  }
  (void)move_call(L, from, &l->calls, at + 1, &q->aside);
  lua_settop(L, at - 1);
}

/* Puts the next callback of the line onto the stack, behind its queue: its number of arguments, or
 * -1. */
static int next_in_line(lua_State *L, line *l) {
  while (!none(&l->calls) && !(l->proc && l->proc->held)) {
    lua_getiuservalue(L, AT_LINE, CALLS);
    lua_rawgeti(L, -1, l->calls.first);
    queue *q = lua_touserdata(L, -1);
    if (!q->runs) {
      q->runs = true;
      lua_insert(L, AT_QUEUE);
      int n = move_call(L, AT_QUEUE + 1, &l->calls, 0, NULL);
      lua_remove(L, AT_QUEUE + 1);
      return n;
    }
    stand_aside(L, AT_QUEUE, l, q);
    lua_settop(L, AT_LINE);
  }
  return -1;
}

/* ... after one whose queue is still there, and goes first. */
static int next_call(lua_State *L, line *l) {
  queue *q = lua_touserdata(L, AT_QUEUE);
  if (!none(&q->aside)) {
    lua_getiuservalue(L, AT_QUEUE, ASIDE);
    int n = move_call(L, AT_QUEUE + 1, &q->aside, 0, NULL);
    lua_remove(L, AT_QUEUE + 1);
    return n;
  }
  q->runs = false;
  lua_settop(L, AT_LINE);
  return next_in_line(L, l);
}

/* An error in a callback ends the process, as it would anywhere in it: that of the main chunk is
 * the program. */
static int end_by_error(lua_State *L, const line *l, int status) {
  lph_ctx *ctx = l->ctx;
  if (lph_exiting(ctx)) return lph_yield_exit(L);
  lph_failure(L, status);
  ph_bytes *reason = lph_error_reason(ctx, L, l->self, false);
  if (l->proc == &ctx->main_proc) {
    ph_bytes_unref(ctx->env, reason);
    lph_os_exit(ctx, L, 1);
    return 0;
  }
  ph_bytes **mark = l->proc ? &l->proc->exit_reason : &ctx->cur->exit_reason;
  ph_bytes_unref(ctx->env, *mark);
  *mark = reason;
  return lph_yield_exit(L);
}

static int work_over(lua_State *L, line *l) {
  if (l->stopped) {
    lua_getiuservalue(L, AT_LINE, WORKER);
    l->stopped = lua_tothread(L, -1) != L;
  }
  l->done = true;
  if (!l->watched) return 0;
  l->watched = false;
  lua_getiuservalue(L, AT_LINE, ON_OVER);
  lua_call(L, 0, 0);
  return 0;
}

static int go_on(lua_State *L, int status, lua_KContext k) {
  line *l = lua_touserdata(L, AT_LINE);
  while (status == LUA_OK || status == LUA_YIELD) {
    queue *q = lua_touserdata(L, AT_QUEUE);
    q->open--;
    l->open--;
    int n = next_call(L, l);
    if (n < 0) return work_over(L, l);
    status = lua_pcallk(L, n, 0, HANDLER, k, go_on);
  }
  return end_by_error(L, l, status);
}

/* stack: handler, line, and if a callback shall go first its queue, function and arguments */
static int work(lua_State *L) {
  line *l = lua_touserdata(L, AT_LINE);
  int n = lua_gettop(L) > AT_LINE ? lua_gettop(L) - AT_QUEUE - 1 : next_in_line(L, l);
  if (n < 0) return work_over(L, l);
  return go_on(L, lua_pcallk(L, n, 0, HANDLER, 0, go_on), 0);
}

/* Has the process stopped only to give way: its own coroutine, or the last one that has begun here?
 * It would not expect others to run now. */
static bool gives_way(lua_State *L, int at_line, const line *l) {
  bool lives = l->proc && ph_proc_find(l->ctx->sys, l->self);
  if (lives && l->proc->computes) return true;
  if (!l->stopped) return false;
  lua_getiuservalue(L, at_line, WORKER);
  bool is = lph_is_preempted(l->ctx, lua_tothread(L, -1));
  lua_pop(L, 1);
  return is;
}

/* Runs `work` with the line at that index and the n values on the top, which it takes [-n, +0].
 * false: no memory, nothing was taken; or the process has ended. */
static bool start(lua_State *L, int at_line, line *l, int n) {
  lph_ctx *ctx = l->ctx;
  if (!ph_proc_find(ctx->sys, l->self)) return false;
  lph_task *t = lph_task_more(ctx, l->proc, l->self);
  if (!t) return false;
  lua_State *co = t->L;
  if (!lua_checkstack(co, n + LUA_MINSTACK)) {
    lph_task_put(t, true);
    return false;
  }
  lua_pushcfunction(co, work);
  lua_pushcfunction(co, lph_msgh);
  lua_pushvalue(L, at_line);
  lua_xmove(L, co, 1);
  lua_xmove(L, co, n);
  lua_pushthread(co);
  lua_xmove(co, L, 1);
  t->nargs = 2 + n;
  l->done = false;
  ctx->blocks = true;
  atomic_store_explicit(ctx->stir, true, memory_order_relaxed);
  lph_go_on(t);
  ctx->blocks = false;
  if (l->done) {
    lua_pop(L, 1);
  } else {
    l->stopped = true;
    lua_setiuservalue(L, at_line, WORKER);
  }
  return true;
}

/* run_line(line): runs callbacks that are noted, unless the process computes. Are some left? */
static int run_line(lua_State *L) {
  line *l = luaL_checkudata(L, 1, line_name);
  int slices = lph_slice_rest(l->ctx);
  if (!none(&l->calls) && !gives_way(L, 1, l)) (void)start(L, 1, l, 0);
  lph_slice_again(l->ctx, slices);
  lua_pushboolean(L, !none(&l->calls));
  return 1;
}

/* ---- Callbacks that come -----------------------------------------------------------------------
 */

/* upvalues of what the loop calls, here and for data: its `give` and `look` get READING first */
enum { ITS_QUEUE = 1, ITS_LINE, CALLED, ONCE, NOTER = ONCE };
enum { READING = ONCE, GIVE, LOOK, DATA_NOTER = LOOK };

static bool others_wait(lph_ctx *ctx) {
  uint64_t now = ph_now(ctx->env);
  if (now < ctx->look) return false;
  ctx->look = now + PH_MS(LOOK_MS);
  return ph_rt_wanted(ctx->rt);
}

/* The function `called`, an upvalue, with the n values on the stack [-n, +0]. false: not now. */
static bool run_now(lua_State *L, line *l, queue *q, int called, int n) {
  lph_ctx *ctx = l->ctx;
  int at_line = lua_upvalueindex(ITS_LINE);
  if (!ctx->turns || !none(&l->calls) || q->runs || gives_way(L, at_line, l)) return false;
  ctx->turns = false; /* a callback does not begin others, and may close the state */
  if (others_wait(ctx)) return false;
  lua_pushvalue(L, lua_upvalueindex(ITS_QUEUE));
  lua_pushvalue(L, lua_upvalueindex(called));
  lua_rotate(L, 1, 2);
  q->runs = true;
  bool started = start(L, at_line, l, 2 + n);
  ctx->turns = started && !gives_way(L, at_line, l);
  if (started) return true;
  q->runs = false;
  lua_rotate(L, 1, -2);
  lua_settop(L, n);
  return false;
}

static int note(lua_State *L, line *l, int called) {
  int n = lua_gettop(L);
  bool first = none(&l->calls);
  lua_Integer at = l->calls.next;
  lua_getiuservalue(L, lua_upvalueindex(ITS_LINE), CALLS);
  lua_insert(L, 1);
  for (int i = n; i > 0; i--) lua_rawseti(L, 1, at + HEAD + i - 1);
  lua_pushvalue(L, lua_upvalueindex(called));
  lua_rawseti(L, 1, at + FUNCTION);
  lua_pushinteger(L, n);
  lua_rawseti(L, 1, at + COUNT);
  lua_pushvalue(L, lua_upvalueindex(ITS_QUEUE));
  lua_rawseti(L, 1, at + QUEUE);
  l->calls.next = at + HEAD + n;
  if (!first) return 0;
  lua_getiuservalue(L, lua_upvalueindex(ITS_LINE), ON_FIRST);
  lua_call(L, 0, 0);
  return 0;
}

static int on_event(lua_State *L) {
  queue *q = lua_touserdata(L, lua_upvalueindex(ITS_QUEUE));
  line *l = q->line;
  q->open++;
  if (!lua_toboolean(L, lua_upvalueindex(ONCE))) l->open++;
  return run_now(L, l, q, CALLED, lua_gettop(L)) ? 0 : note(L, l, CALLED);
}

static void tell_look(lua_State *L, int n) {
  luaL_checkstack(L, n + 2, NULL);
  lua_pushvalue(L, lua_upvalueindex(LOOK));
  lua_pushvalue(L, lua_upvalueindex(READING));
  for (int i = 1; i <= n; i++) lua_pushvalue(L, i);
  lua_call(L, n + 1, 0);
}

/* The second argument is the data. */
static int on_data(lua_State *L) {
  queue *q = lua_touserdata(L, lua_upvalueindex(ITS_QUEUE));
  line *l = q->line;
  int n = lua_gettop(L);
  bool is_data = !lua_isnoneornil(L, 2);
  if (q->open || !is_data) tell_look(L, n);
  q->open++;
  l->open++;
  if (is_data && q->direct && run_now(L, l, q, CALLED, n)) return 0;
  lua_pushvalue(L, lua_upvalueindex(READING));
  lua_insert(L, 1);
  return run_now(L, l, q, GIVE, n + 1) ? 0 : note(L, l, GIVE);
}

/* ---- For Lua -----------------------------------------------------------------------------------
 */

/* turn_loop(run): run "nowait" turns the loop. Meanwhile callbacks may run at once. */
static int turn_loop(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_settop(L, 1);
  lua_pushliteral(L, "nowait");
  ctx->turns = true;
  ctx->look = lph_due(ctx, LOOK_MS);
  int slices = lph_slice_rest(ctx), status = lua_pcall(L, 1, 0, 0);
  lph_slice_again(ctx, slices);
  ctx->turns = false;
  return status == LUA_OK ? 0 : lua_error(L);
}

static void *new_object(lua_State *L, size_t size, int values, const char *name) {
  void *o = lua_newuserdatauv(L, size, values);
  luaL_newmetatable(L, name);
  lua_setmetatable(L, -2);
  return o;
}

/* new_line(on_first, on_over): the callbacks of the caller's process. on_first() is called when the
 * first one is noted, and on_over() as watch_line says. */
static int new_line(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checktype(L, 1, LUA_TFUNCTION);
  luaL_checktype(L, 2, LUA_TFUNCTION);
  lua_settop(L, 2);
  line *l = new_object(L, sizeof *l, LINE_VALUES, line_name);
  *l = (line){.ctx = ctx, .proc = ctx->cur->proc, .self = lph_self(ctx), .calls = {1, 1}};
  lua_newtable(L);
  lua_setiuservalue(L, 3, CALLS);
  lua_pushvalue(L, 1);
  lua_setiuservalue(L, 3, ON_FIRST);
  lua_pushvalue(L, 2);
  lua_setiuservalue(L, 3, ON_OVER);
  return 1;
}

/* watch_line(line): on_over() is called once, when next a coroutine has no more callbacks to run */
static int watch_line(lua_State *L) {
  line *l = luaL_checkudata(L, 1, line_name);
  l->watched = true;
  return 0;
}

/* line_open(line[, n]): how many callbacks are noted, are not over yet, or are expected. n more
 * are: it is those that a noter notes for `once`. */
static int line_open(lua_State *L) {
  line *l = luaL_checkudata(L, 1, line_name);
  l->open += luaL_optinteger(L, 2, 0);
  lua_pushinteger(L, l->open);
  return 1;
}

/* in_callback(): does the caller run for a line? */
static int in_callback(lua_State *L) {
  lua_pushboolean(L, lph_get(L)->cur->kind == LPH_T_CALLBACK);
  return 1;
}

/* new_queue(line): for callbacks that come one after the other */
static int new_queue(lua_State *L) {
  line *l = luaL_checkudata(L, 1, line_name);
  queue *q = new_object(L, sizeof *q, QUEUE_VALUES, queue_name);
  *q = (queue){.line = l, .aside = {1, 1}};
  lua_pushvalue(L, 1);
  lua_setiuservalue(L, -2, LINE);
  return 1;
}

/* queue_open(queue): how many of its callbacks are noted, or not over yet */
static int queue_open(lua_State *L) {
  const queue *q = luaL_checkudata(L, 1, queue_name);
  lua_pushinteger(L, q->open);
  return 1;
}

/* queue_direct(queue, is): see data_noter */
static int queue_direct(lua_State *L) {
  queue *q = luaL_checkudata(L, 1, queue_name);
  q->direct = lua_toboolean(L, 2);
  return 0;
}

/* noter(queue, fn, once): a function that calls fn with its arguments, now or later. For `once` the
 * call was expected. */
static int noter(lua_State *L) {
  luaL_checkudata(L, 1, queue_name);
  lua_settop(L, 3);
  lua_getiuservalue(L, 1, LINE);
  lua_insert(L, ITS_LINE);
  lua_pushcclosure(L, on_event, NOTER);
  return 1;
}

/* data_noter(queue, fn, reading, give, look): the same for data, the second argument. Where it
 * cannot go to fn at once, or its queue is not direct, give(reading, ...) is called instead. If
 * another callback of the queue is open, or there is no data, look(reading, ...) is called first.
 */
static int data_noter(lua_State *L) {
  luaL_checkudata(L, 1, queue_name);
  lua_settop(L, 5);
  lua_getiuservalue(L, 1, LINE);
  lua_insert(L, ITS_LINE);
  lua_pushcclosure(L, on_data, DATA_NOTER);
  return 1;
}

/* upvalues of a writer */
enum { LUVS = 1, GENERAL, CLASSES, STIR, QUEUE_SIZE, CONTEXT };

static int written(lua_State *L, int, lua_KContext) {
  return lua_gettop(L);
}

static bool has_backlog(lua_State *L, int raw) {
  lua_pushvalue(L, lua_upvalueindex(QUEUE_SIZE));
  lua_pushvalue(L, raw);
  lua_call(L, 1, 1);
  bool has = lua_tointeger(L, -1) > 0;
  lua_pop(L, 1);
  return has;
}

/* What the kernel has not taken at once has to count for `run`. An empty write of the general kind
 * does, and ends just after it. */
static int write_plain(lua_State *L) {
  enum { HANDLE = 1, DATA, RAW };
  lua_getfield(L, HANDLE, "raw");
  lua_pushvalue(L, lua_upvalueindex(LUVS));
  lua_pushvalue(L, RAW);
  lua_pushvalue(L, DATA);
  lua_call(L, 2, LUA_MULTRET);
  if (lua_toboolean(L, RAW + 1) && has_backlog(L, RAW)) {
    lua_pushvalue(L, lua_upvalueindex(GENERAL));
    lua_pushvalue(L, HANDLE);
    lua_pushliteral(L, "");
    lua_call(L, 2, 0);
  }
  return lua_gettop(L) - RAW;
}

static int write_data(lua_State *L) {
  const lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(CONTEXT));
  int n = lua_gettop(L);
  bool plain = n == 2 && lua_type(L, 2) == LUA_TSTRING && lua_getmetatable(L, 1) &&
               lua_rawget(L, lua_upvalueindex(CLASSES)) == LUA_TBOOLEAN;
  lua_settop(L, n);
  if (plain && !ctx->blocks) { /* the loop may wait, and not for the caller */
    lua_pushvalue(L, lua_upvalueindex(STIR));
    lua_call(L, 0, 0);
  }
  if (plain) return write_plain(L);
  lua_pushvalue(L, lua_upvalueindex(GENERAL));
  lua_insert(L, 1);
  lua_callk(L, n, LUA_MULTRET, 0, written);
  return lua_gettop(L);
}

/* writer(luvs, general, classes, stir, queue_size): `write` of handles, tables whose `raw` is luv's
 * and whose metatable is a key of `classes`. What servers do most goes straight to luv's own
 * function: data without a callback. */
static int writer(lua_State *L) {
  luaL_checktype(L, 3, LUA_TTABLE);
  lua_settop(L, QUEUE_SIZE);
  lua_pushlightuserdata(L, lph_get(L));
  lua_pushcclosure(L, write_data, CONTEXT);
  return 1;
}

static void do_nothing(int) {}

/* outlive_pipes(): from now on libuv's write to a connection that the other side has closed fails
 * and does not end the program. What the program has set for SIGPIPE itself stays. Other programs
 * that it starts do not inherit a handler, as they would SIG_IGN. */
static int outlive_pipes(lua_State *) {
  struct sigaction action;
  if (sigaction(SIGPIPE, NULL, &action) < 0 || action.sa_handler != SIG_DFL) return 0;
  action = (struct sigaction){.sa_handler = do_nothing, .sa_flags = SA_RESTART};
  sigaction(SIGPIPE, &action, NULL);
  return 0;
}

static const luaL_Reg functions[] = {{"outlive_pipes", outlive_pipes}, {"turn_loop", turn_loop},
                                     {"new_line", new_line},           {"run_line", run_line},
                                     {"watch_line", watch_line},       {"line_open", line_open},
                                     {"new_queue", new_queue},         {"queue_open", queue_open},
                                     {"queue_direct", queue_direct},   {"noter", noter},
                                     {"data_noter", data_noter},       {"writer", writer},
                                     {"in_callback", in_callback},     {NULL, NULL}};

void lph_open_callbacks(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
