/* Reads of the node's state for lua/phub/inspect: counters, statistics of hubs, blocked calls. */
#include "base/log.h"
#include "hub/host/verify.h"
#include "hub/reports/blockage.h"
#include "hub/reports/stats.h"
#include "hubs/hubs.h"
#include "node/node.h"
#include "process/async.h"

/* ---- The node -------------------------------------------------------------------------------- */

static void set(lua_State *L, const char *key, uint64_t value) {
  lua_pushinteger(L, (lua_Integer)value);
  lua_setfield(L, -2, key);
}

static void set_seconds(lua_State *L, const char *key, uint64_t ns) {
  lua_pushnumber(L, (lua_Number)ns / 1e9);
  lua_setfield(L, -2, key);
}

/* counters() -> { [name] = number }, by the names in phub/inspect/metrics.lua */
static int counters(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const ph_sys *s = ctx->sys;
  uint64_t hubs = 0, children = 0, here = 0, waiting = 0;
  for (ph_hub *h = NULL; (h = ph_node_hub_next(ctx->node, h)); hubs++) {
    children += ph_hub_count(h);
    here += ph_hub_here(h);
    waiting += ph_hub_waiting(h);
  }
  lua_createtable(L, 0, 20);
  set(L, "nodes", ph_index_count(&s->ups) + 1);
  set(L, "hubs", hubs);
  set(L, "children", children);
  set(L, "local_children", here);
  set(L, "waiting_children", waiting);
  set(L, "child_restarts_total", ctx->node->restarts);
  set(L, "child_moves_total", ctx->node->moves);
  set(L, "processes", ph_index_count(&s->procs));
  set(L, "runnable_processes", s->runnable);
  set(L, "messages_total", s->received);
  set_seconds(L, "busy_seconds_total", s->busy);
  set(L, "log_errors_total", ph_log_count(PH_LOG_ERROR));
  set(L, "log_warnings_total", ph_log_count(PH_LOG_WARN));
  return 1;
}

/* node_remembers(name): is or was there such a node, as far as this one knows? */
static int node_remembers(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  size_t n;
  const char *name = luaL_checklstring(L, 1, &n);
  lua_pushboolean(L, ph_node_remembers(ctx->node, name, n) || ph_rt_has_heard_of(ctx->rt, name, n));
  return 1;
}

/* nodes_are_linked(name, name) -> boolean */
static int nodes_are_linked(lua_State *L) {
  const char *a = luaL_checkstring(L, 1), *b = luaL_checkstring(L, 2);
  lua_pushboolean(L, ph_rt_are_linked(lph_get(L)->rt, a, b));
  return 1;
}

/* node_is_relayed(name) -> boolean */
static int node_is_relayed(lua_State *L) {
  lua_pushboolean(L, ph_rt_is_relayed(lph_get(L)->rt, luaL_checkstring(L, 1)));
  return 1;
}

/* link_protection(name) -> "tls", "loopback", "clear", or nil without a direct link */
static int link_protection(lua_State *L) {
  static const char *const names[] = {
      [PH_LINK_CLEAR] = "clear", [PH_LINK_LOOPBACK] = "loopback", [PH_LINK_TLS] = "tls"};
  lua_pushstring(L, names[ph_rt_protection(lph_get(L)->rt, luaL_checkstring(L, 1))]);
  return 1;
}

/* ---- A hub ----------------------------------------------------------------------------------- */

static void set_flag(lua_State *L, const char *key, bool value) {
  lua_pushboolean(L, value);
  lua_setfield(L, -2, key);
}

static void set_histogram(lua_State *L, const char *key, const ph_histogram *h) {
  uint64_t count = 0;
  lua_createtable(L, 0, 4);
  lua_createtable(L, PH_HISTOGRAM_BOUNDS, 0);
  for (unsigned i = 0; i < PH_HISTOGRAM_BOUNDS; i++) {
    lua_pushnumber(L, (lua_Number)ph_histogram_bound(i) / 1e9);
    lua_rawseti(L, -2, i + 1);
  }
  lua_setfield(L, -2, "bounds");
  lua_createtable(L, PH_HISTOGRAM_BOUNDS + 1, 0);
  for (unsigned i = 0; i <= PH_HISTOGRAM_BOUNDS; i++) {
    count += h->buckets[i];
    lua_pushinteger(L, (lua_Integer)h->buckets[i]);
    lua_rawseti(L, -2, i + 1);
  }
  lua_setfield(L, -2, "buckets");
  set(L, "count", count);
  lua_pushnumber(L, h->sum / 1e9);
  lua_setfield(L, -2, "sum");
  lua_setfield(L, -2, key);
}

static void add_counter(lua_State *L, const char *name, const char *help, uint64_t value) {
  lua_createtable(L, 0, 3);
  lph_field(L, "name", name);
  lph_field(L, "help", help);
  set(L, "value", value);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

static void set_stats(lua_State *L, const ph_hub_stats *s) {
  lua_newtable(L);
#define ADD(name, help) add_counter(L, #name, help, s->name);
  PH_HUB_COUNTERS(ADD)
#undef ADD
  lua_setfield(L, -2, "counters");
  set_histogram(L, "calls", &s->calls);
  set_histogram(L, "commits", &s->commits);
  lua_newtable(L);
  for (const ph_error_count *e = s->call_errors; e < s->call_errors + PH_ERROR_CODES; e++)
    if (e->count) set(L, e->code, e->count);
  lua_setfield(L, -2, "call_errors");
}

static void set_members(lua_State *L, ph_hub *h, const ph_nodeent *self) {
  uint64_t nodes = 0, missing = 0;
  lua_Integer drained = 0;
  lua_newtable(L);
  for (const ph_nodeent *e = NULL; (e = ph_hub_next_member(h, e)); nodes++) {
    if (!ph_hub_is_drained(h, e)) continue;
    lua_pushlstring(L, e->name, e->name_len);
    lua_rawseti(L, -2, ++drained);
  }
  lua_setfield(L, -2, "drained_nodes");
  for (const char *name = NULL; (name = ph_hub_awaited(h, name));) missing++;
  set(L, "nodes", nodes);
  set(L, "missing_nodes", missing);
  set_flag(L, "drained", ph_hub_is_drained(h, self));
}

static void append_name(lua_State *L, const char *name, size_t n) {
  lua_pushlstring(L, name, n);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

static void set_cluster(lua_State *L, ph_hub *h) {
  ph_index_iter it = {0};
  uint64_t members = 0;
  set(L, "quorum", ph_hub_quorum(h));
  if (ph_hub_keeps_losing(h)) lph_field(L, "keeps_losing", ph_hub_keeps_losing(h));
  set(L, "single_copy_states", ph_hub_single_copies(h));
  set_flag(L, "isolated", ph_hub_is_isolated(h));
  set_flag(L, "awaits_upgrade", ph_hub_awaits_upgrade(h));
  set_flag(L, "refused", ph_hub_readiness(h) == PH_REFUSED);
  lua_newtable(L);
  for (ph_key name; ph_hub_missing_voter(h, &it, &name);) append_name(L, name.p, name.n);
  lua_setfield(L, -2, "missing_voters");
  lua_newtable(L);
  for (const ph_nodeent *e = NULL; (e = ph_hub_next_foreign(h, e));)
    append_name(L, e->name, e->name_len);
  lua_setfield(L, -2, "foreign_nodes");
  lua_newtable(L);
  for (const ph_nodeent *e = NULL; (e = ph_hub_next_outdated(h, e));)
    append_name(L, e->name, e->name_len);
  lua_setfield(L, -2, "outdated_nodes");
  if (!ph_hub_founders_needed(h)) return;
  for (const ph_nodeent *e = NULL; (e = ph_hub_next_member(h, e));) members++;
  lua_createtable(L, 0, 2);
  set(L, "needed", ph_hub_founders_needed(h));
  set(L, "present", members);
  lua_setfield(L, -2, "founding");
}

static void set_blockage(lua_State *L, ph_hub *h, const char *field,
                         bool (*find)(ph_hub *, ph_blockage *)) {
  ph_blockage b;
  if (!find(h, &b)) return;
  lua_createtable(L, 0, 4);
  lph_field(L, "kind", b.kind);
  set(L, "nodes", b.nodes);
  lua_pushlstring(L, b.text, b.cause_len);
  lua_setfield(L, -2, "text");
  lph_field(L, "advice", b.text + b.cause_len + strlen(". "));
  lua_setfield(L, -2, field);
}

static void set_kept(lua_State *L, ph_hub *h) {
  ph_key example;
  size_t count = ph_hub_kept(h, &example);
  if (count == 0) return;
  lua_createtable(L, 0, 2);
  lua_pushlstring(L, example.p, example.n);
  lua_setfield(L, -2, "example");
  set(L, "count", count);
  lua_setfield(L, -2, "kept");
}

static void set_zones(lua_State *L, ph_hub *h) {
  ph_zone_stats z;
  if (!ph_hub_zone_stats(h, &z)) return;
  lua_createtable(L, 0, 7);
  set_flag(L, "is_strict", z.is_strict);
  set(L, "same_zone_states", z.same_zone_states);
  set(L, "voters", z.voters);
  set(L, "majority", z.majority);
  set(L, "quorum", z.quorum);
  set(L, "own_voters", z.own_voters);
  set(L, "present_elsewhere", z.present_elsewhere);
  lua_setfield(L, -2, "zones");
}

static int push_hub_stats(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lph_hub *hub = lph_hub_to(L, ctx, 1);
  if (!hub) return 0;
  ph_hub *h = hub->h;
  lua_createtable(L, 0, 16);
  lph_hub_push(L, hub);
  lua_setfield(L, -2, "hub");
  set(L, "children", ph_hub_count(h));
  set(L, "local_children", ph_hub_here(h));
  set_flag(L, "partitioned", ph_hub_partitioned(h));
  set_flag(L, "storage_failing", ph_hub_storage_error(h) != 0);
  set(L, "slow_write_ms", ph_hub_slow_write(h));
  set_flag(L, "mismatched", ph_hub_state(h, NULL) != 0);
  set_members(L, h, ctx->sys->nodes[PH_SELF]);
  set_cluster(L, h);
  set_blockage(L, h, "quorum_blockage", ph_hub_quorum_blockage);
  set_blockage(L, h, "blockage", ph_hub_blockage);
  set_blockage(L, h, "coming_blockage", ph_hub_coming_blockage);
  set_kept(L, h);
  set_zones(L, h);
  set_stats(L, ph_hub_stats_of(h));
  return 1;
}

/* hub_stats(hub) -> phub.hub_stats; nothing if the hub has ended */
static int hub_stats(lua_State *L) {
  return lph_resting(lph_get(L), L, push_hub_stats);
}

static int hub_is_joining(lua_State *L) {
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  lua_pushboolean(L, hub && ph_hub_is_joining(hub->h));
  return 1;
}

/* hub_readiness(hub) -> "joins", "repairs" or "refused"; nil if it is ready, or has ended.
 * The second result is that of ph_hub_displaced_voter, while the hub joins. */
static int hub_readiness(lua_State *L) {
  static const char *const names[] = {
      [PH_JOINS] = "joins", [PH_REPAIRS] = "repairs", [PH_REFUSED] = "refused"};
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  ph_readiness readiness = hub ? ph_hub_readiness(hub->h) : PH_READY;
  lua_pushstring(L, names[readiness]);
  lua_pushstring(L, readiness == PH_JOINS ? ph_hub_displaced_voter(hub->h) : NULL);
  return 2;
}

/* hub_last_copies(hub, node name) -> only, with_absent; nothing if this node cannot tell */
static int hub_last_copies(lua_State *L) {
  size_t n;
  const lph_hub *hub = lph_hub_to(L, lph_get(L), 1);
  const char *name = luaL_checklstring(L, 2, &n);
  ph_last_copies count = hub ? ph_hub_last_copies(hub->h, name, n) : (ph_last_copies){0};
  if (!count.is_known) return 0;
  lua_pushinteger(L, (lua_Integer)count.only);
  lua_pushinteger(L, (lua_Integer)count.with_absent);
  return 2;
}

/* ---- A process ------------------------------------------------------------------------------- */

/* The task of a local process that waits; or NULL. */
static const lph_task *waiting_task(lph_ctx *ctx, ph_pid pid) {
  const ph_proc *p = ph_proc_find(ctx->sys, pid);
  const lph_task *t = p && lph_is_lua(p) ? ((const lph_proc *)p->data)->task : NULL;
  return t && t->state == LPH_WAITING ? t : NULL;
}

/* awaited_worker(pid) -> the first living worker that the process awaits, for how many ms, and
 * whether the wait has neither a timeout nor an alternative */
static int awaited_worker(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const lph_task *t = waiting_task(ctx, lph_check_pid(L, 1));
  lph_awaited awaited = t ? lph_async_awaited(t) : (lph_awaited){0};
  for (uint32_t i = 0; i < awaited.count; i++) {
    if (!ph_proc_find(ctx->sys, awaited.workers[i])) continue;
    lph_push_pid(L, awaited.workers[i]);
    lua_pushinteger(L, t->since ? (lua_Integer)((ph_now(ctx->env) - t->since) / PH_MS(1)) : 0);
    lua_pushboolean(L, !awaited.is_any && !ph_timer_armed(&t->w.timer));
    return 3;
  }
  return 0;
}

static int push_pending_call(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  char text[PH_PROC_TEXT];
  const lph_task *t = waiting_task(ctx, lph_check_pid(L, 1));
  if (!t || !t->call.active) return 0;
  ph_pid target = t->w.obj.target_pid;
  const ph_nodeent *node = target ? ph_sys_node_at(ctx->sys, ph_id_node(target)) : NULL;
  lua_createtable(L, 0, 4);
  set(L, "ms", (ph_now(ctx->env) - t->call.since) / PH_MS(1));
  lph_field(L, "hub", t->call.hub);
  lph_field(L, "node", node ? node->name : NULL);
  if (t->call.name)
    lph_field(L, t->call.hub ? "child" : "process", t->call.name);
  else if (target)
    lph_field(L, "process", ph_proc_show(ctx->sys, target, text));
  return 1;
}

/* pending_call(pid) -> phub.why.call; nothing unless that local process is blocked in a call */
static int pending_call(lua_State *L) {
  return lph_resting(lph_get(L), L, push_pending_call);
}

const luaL_Reg lph_inspect_functions[] = {{"counters", counters},
                                          {"node_remembers", node_remembers},
                                          {"nodes_are_linked", nodes_are_linked},
                                          {"node_is_relayed", node_is_relayed},
                                          {"link_protection", link_protection},
                                          {"hub_stats", hub_stats},
                                          {"hub_is_joining", hub_is_joining},
                                          {"hub_readiness", hub_readiness},
                                          {"hub_last_copies", hub_last_copies},
                                          {"pending_call", pending_call},
                                          {"awaited_worker", awaited_worker},
                                          {NULL, NULL}};
