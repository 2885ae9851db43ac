/* process.offload: functions of Lua modules in threads, each with a Lua state of its own.
 *
 * A call is a job. Its arguments travel as packed values, and its results come back the same way.
 * Jobs wait in `queue` until a thread is free. Finished ones go to `done`, and the interpreter is
 * woken to hand them to their callers.
 *
 * The application's jobs and each kind of phub's own have separate pools, so that a locked table
 * or a silent name server delays no other kind.
 *
 * A job belongs to the task that waits for it (lph_task.job). When that wait ends, whatever the
 * reason, the task drops the job: one in the queue is never run, and one that runs is freed by its
 * thread.
 *
 * Threads cannot be interrupted. When the Lua state closes, idle threads end first, and those that
 * work are left to themselves: the last of them frees the pool.
 *
 * Libraries free their data for a thread after its function has returned (pthread_key_create). So
 * before a thread closes its Lua state, it keeps all libraries of the program loaded for good. And
 * idle threads are joined before the program can come to exit(): each joins the one that has ended
 * before it, and the interpreter joins the last.
 */
#include <dlfcn.h>
#include <limits.h>
#include <link.h>
#include <lualib.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/thread.h"
#include "io/command.h"
#include "io/file_notes.h"
#include "io/io.h"

typedef enum job_state { QUEUED, RUNS, DROPPED, DONE } job_state;

typedef enum pool_kind { APPLICATION, HASHES, HOST_NAMES } pool_kind;

enum { NAME_SIZE = 128 };

struct lph_job {
  ph_list list;   /* in lph_pool.queue, running or done */
  lph_task *task; /* the caller */
  job_state state;
  lph_pool *pool;
  char name[NAME_SIZE]; /* module.function */
  size_t max_message;
  ph_buf data;    /* packed: package.path, package.cpath and `count` arguments; then the results */
  uint32_t count; /* arguments of the thread's function; then results */
  int err;        /* `why` says more */
  char why[LPH_PATH];
};

struct lph_pool {
  ph_env env;
  pool_kind kind;
  lph_pool *next;        /* of the same Lua state */
  pthread_mutex_t mutex; /* for all below, and for the jobs in the lists */
  pthread_cond_t changed;
  ph_rt *rt; /* NULL: the Lua state is closing */
  ph_list queue, running, done;
  unsigned threads, busy, most;
  uint64_t full_since; /* ns; 0: another job would not have to wait */
  sigset_t signals;    /* that the interpreter's thread had blocked when the pool was made */
  size_t queued;
  pthread_t ended; /* the last idle thread that has ended, if `some_ended` */
  bool some_ended;
  bool left; /* the last thread frees the pool */
};

static const char *const paths[] = {"path", "cpath"};
enum { PATHS = 2, STACK_SIZE = 8 << 20 }; /* the stack of the main thread on most systems */

static void job_free(const ph_env *env, lph_job *j) {
  ph_buf_deinit(&j->data);
  ph_free(env, j);
}

static void pool_free(lph_pool *p) {
  ph_env env = p->env;
  pthread_cond_destroy(&p->changed);
  pthread_mutex_destroy(&p->mutex);
  ph_free(&env, p);
}

/* ---- Values ------------------------------------------------------------------------------------
 */

/* pushes the next n values [-0, +n]; raises for lack of memory */
static void unpack(lua_State *L, lph_ctx *ctx, ph_reader *r, uint32_t n) {
  luaL_checkstack(L, (int)n + 8, "too many values");
  for (; n; n--)
    if (lph_unpack(ctx, L, r) < 0) lua_pushnil(L);
}

/* the values at first..last; an error names one as what[1] .. */
static int pack(lua_State *L, lph_ctx *ctx, lph_job *j, int first, int last, const char *what) {
  int rc = 0;
  for (int i = first; i <= last && rc == 0; i++) {
    snprintf(j->why, sizeof j->why, "%s[%d]", what, i - first + 1);
    rc = lph_pack(ctx, L, i, &j->data, j->why, sizeof j->why);
  }
  return rc;
}

/* ---- Threads -----------------------------------------------------------------------------------
 */

/* (job, pool) */
static int call(lua_State *L) {
  lph_job *j = lua_touserdata(L, 1);
  const lph_pool *p = lua_touserdata(L, 2);
  ph_reader r;
  if (lua_getglobal(L, LUA_LOADLIBNAME) == LUA_TNIL) {
    lph_memory_replace(L);
    luaL_openlibs(L);
    lph_command_open(L, &p->signals);
  }
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0);
  lph_ctx *ctx = lph_of(L);
  ctx->is_offloaded = true;
  ctx->max_message = j->max_message;
  ph_reader_init(&r, ph_buf_at(&j->data), ph_buf_size(&j->data));
  lua_getglobal(L, LUA_LOADLIBNAME);
  for (int i = 0; i < PATHS; i++) {
    unpack(L, ctx, &r, 1);
    lua_setfield(L, -2, paths[i]);
  }
  lua_getglobal(L, "require");
  lua_pushliteral(L, "phub.internal.offload");
  lua_call(L, 1, 1);
  int base = lua_gettop(L);
  unpack(L, ctx, &r, j->count);
  ph_buf_reset(&j->data);
  lua_call(L, (int)j->count, LUA_MULTRET);
  j->count = (uint32_t)(lua_gettop(L) - base + 1);
  j->err = pack(L, ctx, j, base, lua_gettop(L), "results");
  return 0;
}

static void run(lua_State *L, lph_pool *p, lph_job *j) {
  j->err = PH_ENOMEM;
  if (!L) return;
  lua_settop(L, 0);
  lua_pushcfunction(L, call);
  lua_pushlightuserdata(L, j);
  lua_pushlightuserdata(L, p);
  int status = lua_pcall(L, 2, 0, 0);
  if (status == LUA_OK || status == LUA_ERRMEM) return;
  j->err = PH_EINVAL; /* phub's own modules are missing, or the results fill the stack */
  lph_text(L, -1, j->why, sizeof j->why);
}

/* The mutex is held, and the number of jobs has changed. */
static void update_full_since(lph_pool *p) {
  if (p->busy + p->queued < p->most)
    p->full_since = 0;
  else if (!p->full_since)
    p->full_since = ph_now(&p->env);
}

/* The mutex is held. Waits for the next job; NULL: the Lua state is closing. */
static lph_job *take(lph_pool *p) {
  while (p->rt && ph_list_empty(&p->queue)) pthread_cond_wait(&p->changed, &p->mutex);
  if (!p->rt) return NULL;
  lph_job *j = PH_CONTAINER(ph_list_pop(&p->queue), lph_job, list);
  p->queued--;
  p->busy++;
  j->state = RUNS;
  ph_list_push(&p->running, &j->list);
  return j;
}

/* The mutex is held. */
static void give_back(lph_pool *p, lph_job *j) {
  p->busy--;
  update_full_since(p);
  ph_list_remove(&j->list);
  if (j->state == DROPPED) {
    job_free(&p->env, j);
    return;
  }
  j->state = DONE;
  ph_list_push(&p->done, &j->list);
  if (p->rt) ph_rt_ready(p->rt);
}

typedef struct library {
  size_t skip; /* this many of those that are loaded */
  char path[PATH_MAX];
} library;

static int find_library(struct dl_phdr_info *info, size_t, void *arg) {
  library *l = arg;
  if (l->skip-- > 0) return 0;
  snprintf(l->path, sizeof l->path, "%s", info->dlpi_name);
  return 1;
}

/* One at a time: dlopen within dl_iterate_phdr would take the loader's locks in the wrong order. */
static void keep_libraries(void) {
  library l;
  for (size_t i = 0; l.skip = i, dl_iterate_phdr(find_library, &l); i++)
    (void)dlopen(l.path, RTLD_LAZY | RTLD_NOLOAD);
}

static void *thread_main(void *arg) {
  lph_pool *p = arg;
  lua_State *L = luaL_newstate();
  bool late = false; /* the program may be in exit() by now: the state stays as it is */
  pthread_mutex_lock(&p->mutex);
  for (lph_job *j; (j = take(p));) {
    pthread_mutex_unlock(&p->mutex);
    run(L, p, j);
    pthread_mutex_lock(&p->mutex);
    late = !p->rt;
    give_back(p, j);
  }
  pthread_mutex_unlock(&p->mutex);
  if (L && !late) {
    keep_libraries();
    lua_close(L);
  }
  pthread_mutex_lock(&p->mutex);
  pthread_t before = p->ended;
  bool joins = !late && p->some_ended;
  if (!late) {
    p->ended = pthread_self();
    p->some_ended = true;
  }
  bool last = --p->threads == 0 && p->left;
  pthread_cond_broadcast(&p->changed);
  pthread_mutex_unlock(&p->mutex);
  if (last) pool_free(p);
  if (late) pthread_detach(pthread_self());
  if (joins) pthread_join(before, NULL);
  return NULL;
}

/* The mutex is held. */
static int start_thread(lph_pool *p) {
  pthread_t thread;
  int rc = ph_thread_start(&thread, STACK_SIZE, thread_main, p);
  if (rc == 0) p->threads++;
  return rc;
}

/* ---- The pool, seen from the interpreter -------------------------------------------------------
 */

static pool_kind kind_of(const char *module) {
  if (strcmp(module, "phub.core") == 0) return HASHES;
  if (strcmp(module, "phub.socket.resolver") == 0) return HOST_NAMES;
  return APPLICATION;
}

static lph_pool *find_pool(const lph_ctx *ctx, pool_kind kind) {
  lph_pool *p = ctx->threads;
  while (p && p->kind != kind) p = p->next;
  return p;
}

/* NULL: no memory */
static lph_pool *open_pool(lph_ctx *ctx, pool_kind kind) {
  lph_pool *p = find_pool(ctx, kind);
  if (p) return p;
  p = ph_zalloc(ctx->env, sizeof *p);
  if (!p) return NULL;
  p->kind = kind;
  p->next = ctx->threads;
  p->env = *ctx->env;
  p->rt = ctx->rt;
  pthread_sigmask(SIG_SETMASK, NULL, &p->signals);
  ph_list_init(&p->queue);
  ph_list_init(&p->running);
  ph_list_init(&p->done);
  if (pthread_mutex_init(&p->mutex, NULL) != 0) goto no_mutex;
  if (pthread_cond_init(&p->changed, NULL) != 0) goto no_cond;
  ctx->threads = p;
  return p;
no_cond:
  pthread_mutex_destroy(&p->mutex);
no_mutex:
  ph_free(ctx->env, p);
  return NULL;
}

void lph_offload_stop(lph_pool *p) {
  if (!p) return;
  lph_offload_stop(p->next);
  pthread_mutex_lock(&p->mutex);
  p->rt = NULL;
  pthread_cond_broadcast(&p->changed);
  while (p->threads > p->busy) pthread_cond_wait(&p->changed, &p->mutex);
  pthread_mutex_unlock(&p->mutex);
  if (p->some_ended) pthread_join(p->ended, NULL);
}

void lph_offload_free(lph_pool *p) {
  if (!p) return;
  lph_offload_free(p->next);
  pthread_mutex_lock(&p->mutex);
  p->left = p->threads > 0;
  bool last = !p->left;
  pthread_mutex_unlock(&p->mutex);
  if (last) pool_free(p);
}

void lph_offload_ready(lph_pool *p) {
  ph_list done;
  if (!p) return;
  lph_offload_ready(p->next);
  ph_list_init(&done);
  pthread_mutex_lock(&p->mutex);
  ph_list_move(&done, &p->done);
  pthread_mutex_unlock(&p->mutex);
  for (ph_list *l; (l = ph_list_pop(&done));)
    ph_wake(&PH_CONTAINER(l, lph_job, list)->task->w, 0, NULL);
}

/* Needs more threads than there are idle ones? Without another one it waits for those at work. */
static int enqueue(lph_pool *p, lph_job *j, unsigned most) {
  int rc = 0;
  pthread_mutex_lock(&p->mutex);
  p->most = most;
  if (p->threads - p->busy <= p->queued && p->threads < most) rc = start_thread(p);
  if (p->threads > 0) {
    rc = 0;
    j->state = QUEUED;
    ph_list_push(&p->queue, &j->list);
    p->queued++;
    update_full_since(p);
    pthread_cond_signal(&p->changed);
  }
  pthread_mutex_unlock(&p->mutex);
  return rc;
}

static void drop_job(lph_task *t) {
  lph_job *j = t->job;
  lph_pool *p = j->pool;
  t->job = NULL;
  pthread_mutex_lock(&p->mutex);
  bool runs = j->state == RUNS;
  if (j->state == QUEUED) p->queued--;
  update_full_since(p);
  j->state = DROPPED;
  if (!runs) ph_list_remove(&j->list);
  pthread_mutex_unlock(&p->mutex);
  if (!runs) job_free(&p->env, j);
}

/* ---- offload -----------------------------------------------------------------------------------
 */

static int finished(lua_State *L, int, lua_KContext k) {
  const lph_task *t = (const lph_task *)k;
  const lph_job *j = t->job;
  ph_reader r;
  if (j->err == PH_ENOMEM) return lph_error(L, PH_ENOMEM, NULL);
  if (j->err) return lph_error(L, j->err, "%s", j->why);
  ph_reader_init(&r, ph_buf_at(&j->data), ph_buf_size(&j->data));
  unpack(L, t->ctx, &r, j->count);
  return (int)j->count;
}

/* what the thread needs to find modules as the caller does */
static int pack_paths(lua_State *L, lph_ctx *ctx, lph_job *j) {
  int rc = 0;
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  lua_getfield(L, -1, LUA_LOADLIBNAME);
  for (int i = 0; i < PATHS && rc == 0; i++) {
    lua_getfield(L, -1, paths[i]);
    rc = lph_pack(ctx, L, -1, &j->data, NULL, 0);
    lua_pop(L, 1);
  }
  lua_pop(L, 2);
  return rc;
}

static unsigned most_threads(const lph_ctx *ctx, const lph_pool *p) {
  bool keeps_default = p->kind != APPLICATION && ctx->most_threads < LPH_OFFLOAD_THREADS;
  return keeps_default ? LPH_OFFLOAD_THREADS : ctx->most_threads;
}

/* The hashes of phub.crypto depend only on their arguments. */
static bool is_hash(lua_State *L) {
  return strcmp(lua_tostring(L, 1), "phub.core") == 0 && strcmp(lua_tostring(L, 2), "scrypt") == 0;
}

/* offload(module, function, ...) */
static int process_offload(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_refuse_if_simulated(L, ctx, "process.offload");
  int n = lua_gettop(L);
  luaL_checktype(L, 1, LUA_TSTRING);
  luaL_checktype(L, 2, LUA_TSTRING);
  if (ctx->forbids_effects && !is_hash(L)) return lph_refuse_effect(L);
  lph_task *t = lph_wait_begin(L, ctx);
  lph_pool *p = open_pool(ctx, kind_of(lua_tostring(L, 1)));
  lph_job *j = p ? ph_zalloc(ctx->env, sizeof *j) : NULL;
  if (!j) return lph_error(L, PH_ENOMEM, NULL);
  ph_list_init(&j->list);
  ph_buf_init(&j->data, &p->env);
  snprintf(j->name, sizeof j->name, "%s.%s", lua_tostring(L, 1), lua_tostring(L, 2));
  j->pool = p;
  j->task = t;
  j->state = DONE;
  j->count = (uint32_t)n;
  j->max_message = ctx->max_message;
  t->job = j;
  t->ctx->drop_job = drop_job;
  int rc = pack_paths(L, ctx, j);
  if (rc == 0) rc = pack(L, ctx, j, 1, 2, "names");
  if (rc == 0) rc = pack(L, ctx, j, 3, n, "args");
  if (rc == 0) rc = ph_wait(lph_waiter(t), PH_NEVER);
  if (rc == 0) rc = enqueue(p, j, most_threads(ctx, p));
  if (rc == 0) return lph_wait(L, t, finished);
  char why[LPH_PATH];
  snprintf(why, sizeof why, "%s", j->why);
  lph_wait_drop(t);
  return rc == PH_ENOMEM ? lph_error(L, rc, NULL) : lph_error(L, rc, "%s", why);
}

static size_t copy_names(const ph_list *jobs, char (*names)[NAME_SIZE], size_t room) {
  size_t count = 0;
  for (ph_list *l = jobs->next; l != jobs && count < room; l = l->next)
    memcpy(names[count++], PH_CONTAINER(l, lph_job, list)->name, NAME_SIZE);
  return count;
}

/* offload_full() -> ms for which the application's pool has been full, the number of queued calls,
 * and a list of the names of the running ones; nothing if the pool is not full */
static int offload_full(lua_State *L) {
  lph_pool *p = find_pool(lph_get(L), APPLICATION);
  if (!p) return 0;
  size_t room = p->most;
  char(*names)[NAME_SIZE] = lua_newuserdatauv(L, room * NAME_SIZE, 0);
  pthread_mutex_lock(&p->mutex);
  uint64_t since = p->full_since;
  size_t queued = p->queued;
  size_t count = copy_names(&p->running, names, room);
  count += copy_names(&p->queue, names + count, room - count); /* these are about to start */
  pthread_mutex_unlock(&p->mutex);
  if (!since) return 0;
  lua_pushinteger(L, (lua_Integer)((ph_now(&p->env) - since) / PH_MS(1)));
  lua_pushinteger(L, (lua_Integer)queued);
  lua_createtable(L, (int)count, 0);
  for (size_t i = 0; i < count; i++) {
    lua_pushstring(L, names[i]);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  return 3;
}

static const luaL_Reg functions[] = {
    {"offload", process_offload}, {"offload_full", offload_full}, {NULL, NULL}};

void lph_open_offload(lph_ctx *ctx, lua_State *L) {
  ctx->most_threads = ctx->most_threads ? ctx->most_threads : LPH_OFFLOAD_THREADS;
  lph_setfuncs(ctx, L, functions);
  lph_setfuncs(ctx, L, lph_file_note_functions);
}
