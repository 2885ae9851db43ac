#include "process/async.h"

#include <string.h>

enum { MAX_NESTING = 16 }; /* of the waits that are followed, which may form a cycle */

static const char on_exit_key = 0;

/* Of a worker, an owner, or a process that has waited for a worker. It ends with the process. */
typedef struct record {
  ph_end_hook hook;
  lph_ctx *ctx;
  ph_pid pid;
  ph_pid owner;           /* of a worker */
  ph_pid awaiter;         /* of a worker: the last process that has begun to wait for it */
  ph_pid client;          /* of a guard, which waits for `only` until it ends */
  const ph_bytes *reason; /* while a worker ends */
  uint32_t workers;       /* that it has started, and that have not ended */
  bool is_owner;          /* it has had workers */
  bool has_returned;      /* of a worker, which has then completed its future itself */
  /* Its last wait for workers, which is over unless its task still has this ref. */
  ph_ref wait;
  lph_awaited awaited;
  ph_pid only;  /* holds a single worker */
  ph_pid *list; /* holds several */
} record;

static void on_end(ph_end_hook *hook);

static record *record_of(const ph_proc *p) {
  if (!p || !p->ties) return NULL;
  PH_EACH(ph_end_hook, hook, &p->ties->ends, list)
    if (hook->ended == on_end) return PH_CONTAINER(hook, record, hook);
  return NULL;
}

static record *find(ph_sys *sys, ph_pid pid) {
  return record_of(ph_proc_find(sys, pid));
}

/* NULL: no memory */
static record *find_or_add(lph_ctx *ctx, ph_proc *p) {
  record *r = record_of(p);
  if (r) return r;
  r = ph_alloc(ctx->env, sizeof *r);
  if (!r) return NULL;
  *r = (record){.hook.ended = on_end, .ctx = ctx, .pid = p->pid};
  if (ph_hook_end(p, &r->hook) == 0) return r;
  ph_free(ctx->env, r);
  return NULL;
}

/* ---- Exits */

/* stack: record */
static int report_exit(lua_State *L) {
  const record *r = lua_touserdata(L, 1);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &on_exit_key);
  lph_push_pid(L, r->pid);
  lph_unpack_bytes(r->ctx, L, r->reason);
  lua_call(L, 2, 0);
  return 0;
}

static void on_end(ph_end_hook *hook) {
  record *r = PH_CONTAINER(hook, record, hook);
  lph_ctx *ctx = r->ctx;
  if (!ctx->closing) {
    record *owner = r->owner ? find(ctx->sys, r->owner) : NULL;
    if (owner) owner->workers--;
    bool is_news = r->is_owner || (r->owner && !r->has_returned);
    if (is_news && lph_protected(ctx, report_exit, r) == PH_ENOMEM)
      ph_logf(ctx->env, PH_LOG_ERROR, "out of memory: a future.async may never end");
  }
  ph_free(ctx->env, r->list);
  ph_free(ctx->env, r);
}

void lph_async_note_exit(const ph_proc *p, const ph_bytes *reason) {
  record *r = record_of(p);
  if (r && r->owner) r->reason = reason;
}

void lph_async_note_return(const ph_proc *p) {
  record *r = record_of(p);
  if (r) r->has_returned = true;
}

bool lph_async_has_workers(const ph_proc *owner) {
  const record *r = record_of(owner);
  return r && r->workers > 0;
}

/* ---- Waits */

static bool read_workers(lua_State *L, record *r, int idx) {
  ph_free(r->ctx->env, r->list);
  r->list = NULL;
  if (!lua_istable(L, idx)) {
    r->only = (ph_pid)(uintptr_t)lua_touserdata(L, idx);
    r->awaited = (lph_awaited){.workers = &r->only, .count = 1};
    return true;
  }
  uint32_t count = (uint32_t)lua_rawlen(L, idx);
  r->list = count ? ph_alloc(r->ctx->env, count * sizeof *r->list) : NULL;
  if (!r->list) return false;
  for (uint32_t i = 0; i < count; i++) {
    lua_rawgeti(L, idx, (lua_Integer)i + 1);
    r->list[i] = (ph_pid)(uintptr_t)lua_touserdata(L, -1);
    lua_pop(L, 1);
  }
  r->awaited = (lph_awaited){.workers = r->list, .count = count};
  return true;
}

void lph_async_note_wait(lua_State *L, const lph_task *t, int idx, bool is_any) {
  bool is_whole_process = t->proc && t->proc->p && t->proc->task == t;
  record *r = is_whole_process ? find_or_add(t->ctx, t->proc->p) : NULL;
  if (!r) return;
  r->wait = read_workers(L, r, idx) ? t->w.obj.ref : 0;
  if (!r->wait) return;
  r->awaited.is_any = is_any && r->awaited.count > 1;
  for (uint32_t i = 0; i < r->awaited.count; i++) {
    record *worker = find(t->ctx->sys, r->awaited.workers[i]);
    if (worker) worker->awaiter = r->pid;
  }
}

lph_awaited lph_async_awaited(const lph_task *t) {
  const record *r = t->proc ? record_of(t->proc->p) : NULL;
  bool is_current = r && (r->client || (t->w.state == PH_W_WAITING && t->w.obj.ref == r->wait));
  return is_current ? r->awaited : (lph_awaited){0};
}

ph_pid lph_async_client(const ph_proc *p) {
  const record *r = record_of(p);
  return r ? r->client : 0;
}

static bool includes(lph_awaited awaited, ph_pid worker) {
  for (uint32_t i = 0; i < awaited.count; i++)
    if (awaited.workers[i] == worker) return true;
  return false;
}

const lph_task *lph_async_awaiter(ph_sys *sys, ph_pid worker) {
  const record *r = find(sys, worker);
  const ph_proc *p = r && r->awaiter ? ph_proc_find(sys, r->awaiter) : NULL;
  const lph_task *t = p && lph_is_lua(p) ? ((const lph_proc *)p->data)->task : NULL;
  if (!t) return NULL;
  lph_awaited awaited = lph_async_awaited(t);
  return !awaited.is_any && includes(awaited, worker) ? t : NULL;
}

ph_pid lph_async_principal(const lph_task *t, uint64_t due) {
  ph_sys *sys = t->ctx->sys;
  bool may_be_worker = t->kind == LPH_T_PROC && t->proc->p->ties;
  ph_pid pid = t->self;
  for (int depth = 0; may_be_worker && depth < MAX_NESTING; depth++) {
    const lph_task *awaiter = lph_async_awaiter(sys, pid);
    if (!awaiter) break;
    const ph_timer *timeout = &awaiter->w.timer;
    if (ph_timer_armed(timeout) && ph_timer_due(&sys->timers, timeout) < due) break;
    pid = awaiter->self;
  }
  return pid;
}

/* ---- For Lua */

/* async_on_exit(fn): fn(pid, reason) runs at the end of an owner, and of a worker that has not
 * returned. It cannot wait. */
static int async_on_exit(lua_State *L) {
  luaL_checktype(L, 1, LUA_TFUNCTION);
  lua_settop(L, 1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &on_exit_key);
  return 0;
}

static void kill_worker(ph_sys *sys, ph_pid pid) { /* a local signal takes no memory */
  (void)ph_signal(sys, pid, pid, ph_reason_get(sys, PH_REASON_KILL), true);
}

/* async_tie(worker, owner) -> false if one of them has ended. Raises for lack of memory. */
static int async_tie(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_proc *worker_proc = ph_proc_find(ctx->sys, lph_check_pid(L, 1));
  ph_proc *owner_proc = ph_proc_find(ctx->sys, lph_check_pid(L, 2));
  lua_pushboolean(L, worker_proc && owner_proc);
  if (!worker_proc || !owner_proc) return 1;
  record *owner = find_or_add(ctx, owner_proc);
  record *worker = owner ? find_or_add(ctx, worker_proc) : NULL;
  if (!worker) {
    kill_worker(ctx->sys, worker_proc->pid);
    return lph_raise(L, PH_ENOMEM, NULL);
  }
  record *former = worker->owner ? find(ctx->sys, worker->owner) : NULL;
  if (former) former->workers--;
  worker->owner = owner->pid;
  owner->workers++;
  owner->is_owner = true;
  return 1;
}

/* async_kill(pid): unlike process.kill it never waits, and is no effect for a journal. */
static int async_kill(lua_State *L) {
  kill_worker(lph_get(L)->sys, lph_check_pid(L, 1));
  return 0;
}

/* async_caller() -> the source and the line of the nearest caller outside phub, if there is one */
static int async_caller(lua_State *L) {
  const lph_ctx *ctx = lph_get(L);
  lua_Debug ar;
  for (int level = 2; lua_getstack(L, level, &ar); level++) { /* level 1 is phub's */
    lua_getinfo(L, "Sl", &ar);
    bool is_own =
        ctx->own_len && ar.srclen >= ctx->own_len && memcmp(ar.source, ctx->own, ctx->own_len) == 0;
    if (is_own || ar.currentline <= 0) continue;
    lua_pushstring(L, ar.short_src);
    lua_pushinteger(L, ar.currentline);
    return 2;
  }
  return 0;
}

/* async_principal() -> the outermost process that waits for the caller without a time limit */
static int async_principal(lua_State *L) {
  lph_push_pid(L, lph_async_principal(lph_get(L)->cur, PH_NEVER));
  return 1;
}

/* async_serve(client, worker): the caller, which owns the worker, now waits for it for the client
 */
static int async_serve(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  ph_pid client = lph_check_pid(L, 1);
  record *worker = find(ctx->sys, lph_check_pid(L, 2));
  record *guard = find(ctx->sys, lph_self(ctx));
  if (!worker || !guard) return 0;
  read_workers(L, guard, 2);
  guard->client = client;
  worker->awaiter = guard->pid;
  return 0;
}

/* async_circle(worker) -> a text, if the worker waits for the caller */
static int async_circle(lua_State *L) {
  return lph_circle_push_text(L, lph_get(L)->cur, lph_check_pid(L, 1));
}

static const luaL_Reg functions[] = {
    {"async_on_exit", async_on_exit},     {"async_tie", async_tie},
    {"async_kill", async_kill},           {"async_caller", async_caller},
    {"async_principal", async_principal}, {"async_serve", async_serve},
    {"async_circle", async_circle},       {NULL, NULL}};

void lph_open_async(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
}
