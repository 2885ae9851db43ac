/* Debug hooks that C sets, as profilers do. Those of debug.sethook are in
 * spec/process/debug_hook_spec.lua.
 */
#include <lauxlib.h>
#include <lualib.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

int luaopen_phub_core(lua_State *L);

static lua_State *main_state;
static int heard; /* events of the hook, outside the main chunk */

static void hook(lua_State *L, lua_Debug *) {
  heard += L != main_state;
}

/* count(n): this coroutine has a hook for each n instructions */
static int count(lua_State *L) {
  lua_sethook(L, hook, LUA_MASKCOUNT, (int)luaL_checkinteger(L, 1));
  return 0;
}

static int heard_so_far(lua_State *L) {
  lua_pushinteger(L, heard);
  return 1;
}

static int open(void **state) {
  lua_State *L = main_state = luaL_newstate();
  assert_non_null(L);
  luaL_openlibs(L);
  lua_register(L, "count", count);
  lua_register(L, "heard", heard_so_far);
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0);
  lua_settop(L, 0);
  heard = 0;
  *state = L;
  return 0;
}

static int close_state(void **state) {
  lua_close(*state);
  return 0;
}

static void run(lua_State *L, const char *code) {
  if (luaL_dostring(L, "package.path = 'lua/?.lua;lua/?/init.lua;' .. package.path\n"
                       "phub = require 'phub' process = phub.process\n"
                       "turns = 0\n"
                       "function work(n) for _ = 1, n do local _ = {} end end\n"
                       "function others()\n"
                       "  while true do turns = turns + 1 process.yield() end\n"
                       "end") ||
      luaL_dostring(L, code))
    fail_msg("%s", lua_tostring(L, -1));
}

static void of_the_main_chunk_hears_of_processes(void **state) {
  lua_State *L = *state;
  lua_sethook(L, hook, LUA_MASKLINE, 0);
  run(L, "phub.run(function()\n"
         "  local n = heard()\n"
         "  n = n + 1\n"
         "  assert(heard() == n + 1)\n"
         "  local before = turns\n"
         "  local other = process.spawn(others)\n"
         "  while turns < before + 5 do work(1) end\n"
         "  process.kill(other, 'kill')\n"
         "end)");
  lua_sethook(L, NULL, 0, 0);
  int before = heard;
  run(L, "phub.run(function() local n = 1\n n = n + 1 end)");
  assert_int_equal(heard, before);
}

/* The first preemption may cost the count that was under way. */
static void counts_though_its_coroutine_is_preempted(void **state) {
  run(*state, "local function counted()\n"
              "  local before = heard()\n"
              "  count(10000)\n"
              "  work(3000000)\n"
              "  return heard() - before\n"
              "end\n"
              "local expected = coroutine.wrap(counted)()\n"
              "assert(expected > 300)\n"
              "phub.run(function()\n"
              "  process.spawn_link(others)\n"
              "  local got = counted()\n"
              "  assert(turns > 5, turns)\n"
              "  assert(got == expected or got == expected - 1, got .. ' of ' .. expected)\n"
              "end)");
}

static void goes_on_in_coroutines_that_are_made_there(void **state) {
  run(*state, "phub.run(function()\n"
              "  process.spawn_link(others)\n"
              "  count(1000)\n"
              "  while turns < 5 do work(1) end\n"
              "  local before = heard()\n"
              "  coroutine.wrap(work)(1000000)\n"
              "  assert(heard() > before + 1000, heard() - before)\n"
              "end)");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(of_the_main_chunk_hears_of_processes, open, close_state),
      cmocka_unit_test_setup_teardown(counts_though_its_coroutine_is_preempted, open, close_state),
      cmocka_unit_test_setup_teardown(goes_on_in_coroutines_that_are_made_there, open, close_state),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
