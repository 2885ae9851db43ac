#include "testing/trace.h"

static void begin_event(const lph_sim_node *n, uint32_t fields) {
  ph_w_array(n->trace, 1 + fields);
  ph_w_uint(n->trace, (uint64_t)n->at.host + 1);
}

static void begin_save_event(const lph_sim_node *n, const char *kind, const ph_save_event *event,
                             uint32_t more) {
  begin_event(n, 3 + more);
  ph_w_cstr(n->trace, kind);
  ph_w_bin(n->trace, event->hub.p, event->hub.n);
  ph_w_bin(n->trace, event->child.p, event->child.n);
}

/* Timers and subscriptions, whose keys are not binaries, are left out. */
static void trace_records(const lph_sim_node *n, const ph_save_event *event) {
  ph_reader changes, key_reader;
  const uint8_t *key, *value;
  size_t key_len, value_len;
  ph_token name;
  ph_reader_init(&changes, event->changes.p, event->changes.n);
  while (!ph_r_value(&changes, &key, &key_len) && !ph_r_value(&changes, &value, &value_len)) {
    ph_reader_init(&key_reader, key, key_len);
    if (ph_r_next(&key_reader, &name) || name.type != PH_T_BIN) continue;
    begin_save_event(n, "record", event, 2);
    ph_w_raw(n->trace, key, key_len);
    ph_w_bin(n->trace, value, value_len);
  }
}

static void trace_save(void *ctx, const ph_save_event *event) {
  const lph_sim_node *n = ctx;
  if (event->kind == PH_SAVE_OPEN) {
    begin_save_event(n, "open", event, 0);
    return;
  }
  if (event->changes.n) trace_records(n, event);
  begin_save_event(n, event->kind == PH_SAVE_WRITE ? "write" : "commit", event, 1);
  ph_w_uint(n->trace, event->write);
}

void lph_trace_saves(lph_sim_node *n) {
  n->ctx->node->on_save = trace_save;
  n->ctx->node->on_save_ctx = n;
}

int lph_trace_arguments(lua_State *L, lph_sim_node *n) {
  int count = lua_gettop(L);
  for (int i = 1; i <= count; i++) luaL_checktype(L, i, LUA_TSTRING);
  begin_event(n, (uint32_t)count);
  for (int i = 1; i <= count; i++) ph_w_bin(n->trace, lua_tostring(L, i), lua_rawlen(L, i));
  return 0;
}

int lph_trace_take(lua_State *L, ph_buf *trace) {
  ph_reader r;
  if (trace->oom) return lph_raise(L, PH_ENOMEM, NULL);
  ph_reader_init(&r, ph_buf_at(trace), ph_buf_size(trace));
  lua_newtable(L);
  for (lua_Integer i = 1; ph_reader_left(&r); i++) {
    int err = lph_unpack(lph_of(L), L, &r);
    if (err) return lph_raise(L, err, NULL);
    lua_rawseti(L, -2, i);
  }
  ph_buf_reset(trace);
  return 1;
}
