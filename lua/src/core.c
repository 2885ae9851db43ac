/* luaopen_phub_core: makes the context of a Lua state and its runtime, opens all parts, and ends
 * them again. */
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "httpd/httpd.h"
#include "hubs/hubs.h"
#include "hubs/once_base.h"
#include "hubs/state.h"
#include "io/command.h"
#include "io/file_limit.h"
#include "io/io.h"
#include "io/new_files.h"
#include "io/zones.h"
#include "library/library.h"
#include "modules/modules.h"
#include "node/node.h"
#include "process/exit_group.h"
#include "process/reclaim.h"
#include "storage/client.h"
#include "storage/connection.h"
#include "storage/storage.h"
#include "testing/testing.h"
#include "values/advice.h"
#include "values/snapshot.h"
#include "wire/proto.h"

#ifdef LPH_HAS_APP
#include "app/app.h"
#endif

static const char service_key = 0;

static void forked(void) {
  lph_fork_generation++;
  lph_command_forked();
  lph_file_limit_restore();
}

/* The contexts of this OS process, for its exit without lua_close. */
static struct {
  pthread_mutex_t mutex;
  ph_list list; /* lph_ctx.all */
} contexts = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void at_exit(void) {
  pthread_mutex_lock(&contexts.mutex);
  PH_EACH(lph_ctx, ctx, &contexts.list, all)
    if (ctx->fork_gen == lph_fork_generation) {
      ph_log_back(ctx);
      ph_rt_exit(ctx->rt);
    }
  pthread_mutex_unlock(&contexts.mutex);
}

/* libcrypto's own handler comes first, so that it runs last: the standby thread may be inside. */
static void once_a_process(void) {
  ph_list_init(&contexts.list);
  pthread_atfork(NULL, NULL, forked);
  OPENSSL_init_crypto(0, NULL);
  atexit(at_exit);
#ifdef LPH_HAS_APP
  lph_once_register(&lph_app_handler);
#endif
}

static void remember(lph_ctx *ctx, bool on) {
  pthread_mutex_lock(&contexts.mutex);
  if (on)
    ph_list_push(&contexts.list, &ctx->all);
  else
    ph_list_remove(&ctx->all);
  pthread_mutex_unlock(&contexts.mutex);
}

/* ---- Opening and closing ---------------------------------------------------------------------
 */

/* Whatever else refers to the context is going too, so nothing of Lua is touched any more. */
void lph_context_end(lph_ctx *ctx) {
  if (ctx->closing) return;
  ctx->closing = true;
  lph_memory_limit_end(ctx);
  if (!ctx->rt) return;
  remember(ctx, false);
  lph_exit_group_remove(ctx);
  if (ctx->fork_gen != lph_fork_generation) return; /* the parent's */
  ph_log_back(ctx);
  lph_offload_stop(ctx->threads);
  lph_drop_foreign(&ctx->orphans);
  for (ph_list *l; (l = ph_list_pop(&ctx->starts));) {
    lph_task *t = PH_CONTAINER(l, lph_task, list);
    ph_wait_cancel(&t->w);
    t->done(ctx, t->arg, NULL, LPH_ABANDONED, 0);
    lph_task_put(t, false);
  }
  if (ctx->main_task.ctx) lph_wait_drop(&ctx->main_task);
  for (lph_task *t; (t = ctx->spare); lph_task_put(t, false)) ctx->spare = t->next;
  for (lph_task *t; (t = ctx->pool);) {
    ctx->pool = t->next;
    ph_free(ctx->env, t);
  }
  ph_bytes_unref(ctx->env, ctx->main_ended);
  ph_bytes_unref(ctx->env, ctx->run_reason);
  ph_bytes_unref(ctx->env, ctx->taken);
  ph_index_deinit(&ctx->insiders);
  lph_results_free(ctx);
  lph_slots_free(ctx);
  ph_buf_deinit(&ctx->packed);
  ph_free(ctx->env, ctx->connects);
  ph_free(ctx->env, ctx->owed);
  lph_status_free(ctx->status);
  ph_env env = *ctx->env;
  ph_rt_free(ctx->rt); /* the processes' records go with it */
  lph_fds_free(ctx->fds, &env);
  lph_offload_free(ctx->threads);
  ctx->rt = NULL;
}

/* in lua_close alone */
static int context_gc(lua_State *L) {
  lph_ctx *ctx = lua_touserdata(L, 1);
  bool has_returned = !ctx->closing && !ctx->driving && !ctx->exits && !ctx->simulated;
  if (has_returned && lph_is_own(ctx)) lph_warn_unfinished(ctx, &ctx->main_proc);
  lph_exit_group_wait(ctx);
  lph_context_end(ctx);
  return 0;
}

static lph_ctx *context_new(lua_State *L) {
  lph_ctx *ctx = lua_newuserdatauv(L, sizeof *ctx, 0);
  memset(ctx, 0, sizeof *ctx);
  ctx->fork_gen = lph_fork_generation;
  ctx->memory_due = PH_NEVER;
  ctx->max_message = 64 << 20;
  ph_list_init(&ctx->starts);
  ph_list_init(&ctx->busy_servers);
  ph_list_init(&ctx->results);
  ph_list_init(&ctx->orphans);
  ph_list_init(&ctx->enders);
  ph_list_init(&ctx->chunks_free);
  ph_list_init(&ctx->chunks_vacant);
  lua_createtable(L, 0, 1);
  lua_pushcfunction(L, context_gc);
  lua_setfield(L, -2, "__gc");
  lua_setmetatable(L, -2);
  lua_rawgeti(L, LUA_REGISTRYINDEX, LUA_RIDX_MAINTHREAD);
  ctx->main = lua_tothread(L, -1);
  lua_pop(L, 1);
  ctx->service = lua_newthread(L);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &service_key);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &lph_context_key);
  return ctx;
}

static void outside(void *p) {
  lph_ctx *ctx = p;
  lph_fds_ready(ctx->fds);
  lph_offload_ready(ctx->threads);
  lph_log_ready(ctx);
  lph_status_ready(ctx->status);
  lph_storages_ready(ctx);
  lph_clients_ready(ctx);
}

static int runtime_new(lph_ctx *ctx, const ph_sys_host *sys_host, const ph_hub_host *hub_host) {
  const lph_simulated *at = ctx->simulated;
  if (!at) return ph_rt_new(sys_host, hub_host, &ctx->rt);
  return ph_world_rt(at->world, at->host, sys_host, hub_host, &ctx->rt);
}

static void context_start(lph_ctx *ctx, lua_State *L) {
  ph_sys_host sys_host;
  ph_hub_host hub_host;
  lph_sys_host(ctx, &sys_host);
  lph_hub_host(ctx, &hub_host);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &lph_simulated_key);
  ctx->simulated = lua_touserdata(L, -1);
  lua_pop(L, 1);
  int rc = runtime_new(ctx, &sys_host, &hub_host);
  if (rc < 0) luaL_error(L, "phub cannot start: %s", ph_err_text(rc));
  ctx->node = ph_rt_node(ctx->rt);
  ctx->sys = ph_rt_sys(ctx->rt);
  ctx->env = ph_rt_env(ctx->rt);
  ph_index_init(&ctx->insiders, ctx->env);
  ctx->cur = &ctx->main_task;
  ph_rt_outside(ctx->rt, outside, ctx);
  lph_preempt_start(ctx);
  ph_loop_tell_blocked(ctx->loop, lph_find_blocker, ctx);
  remember(ctx, true);
  if (!lua_checkstack(ctx->service, 64)) luaL_error(L, "not enough memory");
}

static int waiting_tostring(lua_State *L) {
  lua_pushliteral(L, "phub.future.waiting");
  return 1;
}

/* the value that a coroutine of the user's yields while it waits [-0, +1] */
static void push_waiting(lua_State *L) {
  if (lua_rawgetp(L, LUA_REGISTRYINDEX, &lph_waiting_key) != LUA_TNIL) return;
  lua_pop(L, 1);
  lua_createtable(L, 0, 0);
  lua_createtable(L, 0, 2);
  lua_pushcfunction(L, waiting_tostring);
  lua_setfield(L, -2, "__tostring");
  lua_pushliteral(L, "phub.future.waiting");
  lua_setfield(L, -2, "__name");
  lua_setmetatable(L, -2);
  lua_pushvalue(L, -1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &lph_waiting_key);
}

static int core_object(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_Integer kind = luaL_checkinteger(L, 1);
  luaL_argcheck(L, kind >= LPH_KIND_PLAIN && kind < LPH_KIND_COUNT, 1, "unknown kind");
  luaL_checktype(L, 2, LUA_TTABLE);
  lua_settop(L, 2);
  lph_kind_set(ctx, L, (int)kind);
  return 0;
}

static int core_transparent(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 1);
  lph_set_transparent(L);
  return 1;
}

/* opaque(metatable, value) -> a userdata with that user value. Unlike a table, it cannot be read
 * by `next` or `rawget`. */
static int core_opaque(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 2);
  lua_newuserdatauv(L, 0, 1);
  lua_insert(L, 1);
  lua_setiuservalue(L, 1, 1);
  lua_setmetatable(L, 1);
  return 1;
}

static int core_error(lua_State *L) {
  lph_get(L);
  lph_push_error_code(L, luaL_checkstring(L, 1), luaL_checkstring(L, 2));
  return 1;
}

/* equals_packed(value, packed) -> true if the value has the contents that were packed */
static int core_equals_packed(lua_State *L) {
  size_t n;
  const char *packed = luaL_checklstring(L, 2, &n);
  lua_pushboolean(L, lph_equals_packed(lph_get(L), L, 1, packed, n));
  return 1;
}

static int core_copy(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  luaL_checkany(L, 1);
  char path[LPH_PATH];
  snprintf(path, sizeof path, "%s", luaL_optstring(L, 2, "value"));
  int rc = lph_copy(ctx, L, 1, path, sizeof path);
  return rc < 0 ? lph_error(L, rc, "%s", path) : 1;
}

static const luaL_Reg functions[] = {{"object", core_object},
                                     {"transparent", core_transparent},
                                     {"error", core_error},
                                     {"copy", core_copy},
                                     {"opaque", core_opaque},
                                     {"equals_packed", core_equals_packed},
                                     {NULL, NULL}};

/* The module's parts; another open (package.loaded cleared by the user) makes them again. */
static void open_parts(lph_ctx *ctx, lua_State *L) {
  lua_newtable(L);
  lph_setfuncs(ctx, L, functions);
  lua_pushliteral(L, PH_VERSION);
  lua_setfield(L, -2, "version");
  lua_pushliteral(L, PH_RELEASED_VERSION);
  lua_setfield(L, -2, "previous_version");
  lua_pushboolean(L, ctx->simulated != NULL);
  lua_setfield(L, -2, "is_simulated");
  push_waiting(L);
  lua_setfield(L, -2, "waiting");
  lph_open_text(ctx, L);
  lph_open_pid(ctx, L);
  lph_open_advice(ctx, L);
  lph_open_process(ctx, L);
  lph_open_mailbox(ctx, L);
  lph_open_gen_server(ctx, L);
  lph_open_timer(ctx, L);
  lph_open_supervisor(ctx, L);
  lph_open_topic(ctx, L);
  lph_open_json(ctx, L);
  lph_open_snapshot(ctx, L);
  lph_open_wait(ctx, L);
  lph_open_wait_fd(ctx, L);
  lph_open_stream(ctx, L);
  lph_open_zones(ctx, L);
  lph_setfuncs(ctx, L, lph_new_file_functions);
  lph_open_foreign(ctx, L);
  lph_open_callbacks(ctx, L);
  lph_open_offload(ctx, L);
  lph_open_program(ctx, L);
  lph_open_testing(ctx, L);
  lph_open_preempt(ctx, L);
  lph_open_future(ctx, L);
  lph_open_run(ctx, L);
  lph_open_outer(ctx, L);
  lph_open_sandbox(ctx, L);
  lph_open_log(ctx, L);
  lph_open_series(ctx, L);
  lph_open_status(ctx, L);
  lph_setfuncs(ctx, L, lph_charset_functions);
  lph_setfuncs(ctx, L, lph_crypto_functions);
  lph_setfuncs(ctx, L, lph_encoding_functions);
  lph_setfuncs(ctx, L, lph_system_functions);
  lph_open_httpd(ctx, L);
  lph_open_connection(ctx, L);
  lph_open_node(ctx, L);
  lph_open_ask(ctx, L);
  lph_open_state(ctx, L);
  lph_hub_open(ctx, L);
  lph_open_once_base(ctx, L);
}

/* Lets the table on the top read and write the fields that it lacks in the table below it. */
static void inherit(lua_State *L) {
  lua_newtable(L);
  lua_pushvalue(L, -3);
  lua_setfield(L, -2, "__index");
  lua_pushvalue(L, -3);
  lua_setfield(L, -2, "__newindex");
  lua_setmetatable(L, -2);
}

/* The field `app` of the module on the top becomes phub.app.core. */
static void open_app(lph_ctx *ctx, lua_State *L) {
#ifdef LPH_HAS_APP
  lph_app_open(ctx, L);
  inherit(L);
  lua_setfield(L, -2, "app");
#else
  (void)ctx, (void)L;
#endif
}

/* Errors name a function by the loaded module that has it as a field: people know sleep as
 * phub.process.sleep, not as phub.core.sleep. So the module stands behind an empty table. [-1, +1]
 */
static void hide(lua_State *L) {
  lua_newtable(L);
  inherit(L);
  lua_remove(L, -2);
}

/* A step that fails for lack of memory leaves the others to the next attempt. */
int luaopen_phub_core(lua_State *L) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, once_a_process);
  luaL_checkversion(L);
  luaL_checkstack(L, 20, NULL);
  lph_memory_open(L);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &lph_context_key);
  lph_ctx *ctx = lua_touserdata(L, -1);
  if (!ctx) ctx = context_new(L);
  if (!ctx->rt) context_start(ctx, L);
  if (!ctx->main_task.ctx) lph_main_start(ctx, L);
  if (!ctx->reclaim) lph_reclaim_start(ctx, L);
  if (!ctx->kind_slots[LPH_KIND_ERROR]) {
    lua_newtable(L);
    lph_kind_set(ctx, L, LPH_KIND_ERROR);
  }
  open_parts(ctx, L);
  open_app(ctx, L);
  lph_open_coroutine(ctx, L);
  hide(L);
  return 1;
}
