/* The null of JSON libraries, a light userdata that plain Lua cannot make, in all that travels. */
#include <lauxlib.h>
#include <lualib.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

int luaopen_phub_core(lua_State *L);

static lua_State *open_state(void) {
  lua_State *L = luaL_newstate();
  assert_non_null(L);
  luaL_openlibs(L);
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0);
  lua_pushlightuserdata(L, NULL);
  lua_setglobal(L, "null");
  lua_pushlightuserdata(L, L);
  lua_setglobal(L, "pointer");
  if (luaL_dostring(L, "package.path = 'lua/?.lua;lua/?/init.lua;' .. package.path\n"
                       "phub = require 'phub'\n"
                       "process, gen_server = phub.process, phub.gen_server\n"))
    fail_msg("%s", lua_tostring(L, -1));
  return L;
}

static void run(const char *code) {
  lua_State *L = open_state();
  if (luaL_dostring(L, code)) fail_msg("%s", luaL_tolstring(L, -1, NULL));
  lua_close(L);
}

static void it_is_itself_in_messages_and_replies(void **) {
  run("phub.run(function()\n"
      "  process.send(process.self(), null)\n"
      "  assert(process.receive(0) == null)\n"
      "  process.send(process.self(), { name = null, list = { 1, null, 3 } })\n"
      "  local got = process.receive(0)\n"
      "  assert(got.name == null and got.list[2] == null and #got.list == 3)\n"
      "  local echo = assert(gen_server.start({\n"
      "    init = function(args) return args end,\n"
      "    handle_call = function(state, msg) return { state, msg } end,\n"
      "  }, null))\n"
      "  local reply = assert(gen_server.call(echo, { name = null }))\n"
      "  assert(reply[1] == null and reply[2].name == null)\n"
      "  assert(gen_server.call(echo, null)[2] == null)\n"
      "end)");
}

static void it_is_itself_in_arguments_and_reasons(void **) {
  run("phub.run(function(arg, deep)\n"
      "  assert(arg == null and deep.x == null)\n"
      "  local pid, ref = process.spawn_monitor(function(x) process.exit { x, why = null } end, "
      "null)\n"
      "  local down = process.receive()\n"
      "  assert(down[2] == ref and down[4][1] == null and down[4].why == null)\n"
      "  process.spawn_monitor(error, { null })\n"
      "  assert(process.receive()[4][2][1] == null)\n"
      "  assert(require 'phub.core'.text { null } == '{null}')\n"
      "end, null, { x = null })");
}

static void it_is_itself_in_children_of_hubs(void **) {
  run("package.loaded.nulls = { start = function(...)\n"
      "  local arg, rest = ...\n"
      "  assert(arg == null and rest.x == null)\n"
      "  return process.spawn_link(process.receive)\n"
      "end }\n"
      "phub.run(function()\n"
      "  local hub = assert(phub.start_link { hub_id = 'nulls' })\n"
      "  local spec = { id = 'a', start = { 'nulls', 'start', { null, { x = null } } } }\n"
      "  local started = assert(hub:start_child(spec, { awaitable = true, metadata = { m = null } "
      "}))\n"
      "  assert(started:await():format())\n"
      "  local kept, _, metadata = hub:child_lookup('a', { with_metadata = true })\n"
      "  assert(kept.start[3][1] == null and metadata.m == null)\n"
      "  assert(hub:stop())\n"
      "end)");
}

static void other_light_userdata_stay_at_home(void **) {
  run("phub.run(function()\n"
      "  local _, err = process.send(process.self(), { f = pointer })\n"
      "  assert(err.code == 'not_serialisable' and err.message == 'message.f: userdata')\n"
      "  assert(select(2, process.send(process.self(), { [null] = 1 })).code == "
      "'not_serialisable')\n"
      "  local ok = process.kill(process.self(), pointer)\n"
      "  assert(not ok)\n"
      "end)");
}

/* a node that answers calls with what it is asked, until it is asked to end */
static int serve(void) {
  prctl(PR_SET_PDEATHSIG, SIGKILL); /* when the test fails */
  lua_State *L = open_state();
  int failed = luaL_dostring(L, "phub.run(function()\n"
                                "  assert(phub.node.start { name = 'null-there@127.0.0.1' })\n"
                                "  process.register 'echo'\n"
                                "  repeat\n"
                                "    local _, from, msg = table.unpack(process.receive())\n"
                                "    assert(gen_server.reply(from, msg))\n"
                                "  until msg == 'end'\n"
                                "  assert(phub.node.stop())\n"
                                "end)");
  if (failed) fprintf(stderr, "%s\n", luaL_tolstring(L, -1, NULL));
  lua_close(L);
  return failed;
}

static void it_is_itself_on_another_node(void **) {
  pid_t child = fork();
  if (child == 0) _exit(serve());
  run("phub.run(function()\n"
      "  assert(phub.node.start { name = 'null-here@127.0.0.1' })\n"
      "  local there = 'null-there@127.0.0.1'\n"
      "  repeat process.sleep(1) until phub.node.connect(there)\n"
      "  local function call(msg)\n"
      "    local reply, err\n"
      "    repeat reply, err = gen_server.call({ 'echo', there }, msg)\n"
      "    until not err or err.code ~= 'noproc'\n"
      "    return assert(reply, err)\n"
      "  end\n"
      "  assert(call(null) == null)\n"
      "  assert(call({ x = { null } }).x[1] == null)\n"
      "  assert(call 'end' == 'end')\n"
      "  assert(phub.node.stop())\n"
      "end)");
  int status;
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_int_equal(status, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_is_itself_in_messages_and_replies),
      cmocka_unit_test(it_is_itself_in_arguments_and_reasons),
      cmocka_unit_test(it_is_itself_in_children_of_hubs),
      cmocka_unit_test(it_is_itself_on_another_node),
      cmocka_unit_test(other_light_userdata_stay_at_home),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
