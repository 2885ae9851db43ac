/* Whose memory a Lua state uses once phub is there. */
#include <lauxlib.h>
#include <lualib.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "lphub.h"

static void *own(void *, void *block, size_t, size_t size) {
  if (size) return realloc(block, size);
  free(block);
  return NULL;
}

static void a_state_with_an_allocator_of_its_own_keeps_it(void **) {
  int mark;
  void *ud;
  lua_State *L = lph_newstate(own, &mark, 1);
  assert_non_null(L);
  luaL_openlibs(L);
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0);
  assert_true(lua_getallocf(L, &ud) == own && ud == &mark);
  lua_close(L);
}

static void run(lua_State *L, const char *code) {
  if (luaL_dostring(L, code)) fail_msg("%s", lua_tostring(L, -1));
}

/* Blocks from before grow, shrink and go like all others. */
static void one_of_luaL_newstate_gets_a_faster_one(void **) {
  const char *chosen = getenv("PHUB_MALLOC");
  bool libc = chosen && strcmp(chosen, "libc") == 0;
  lua_State *L = luaL_newstate();
  assert_non_null(L);
  luaL_openlibs(L);
  run(L, "old, s = {}, ('x'):rep(1000)  for i = 1, 1000 do old[i] = { i, tostring(i) } end");
  lua_Alloc before = lua_getallocf(L, NULL);
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0);
  assert_int_equal(lua_getallocf(L, NULL) == before, libc);
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0); /* a second time changes nothing */
  assert_int_equal(lua_getallocf(L, NULL) == before, libc);
  run(L, "for i = 1001, 100000 do old[i] = { i, tostring(i) } end\n"
         "for i = 1, #old, 2 do old[i] = false end  collectgarbage()\n"
         "for i = 2, #old, 2 do assert(old[i][1] == i and old[i][2] == tostring(i)) end\n"
         "assert(s == ('x'):rep(1000))  old = nil  collectgarbage()");
  lua_close(L);
}

/* Lua's allocator, through a state that knows phub */
typedef struct with_phub {
  lua_State *L;
  lua_Alloc allocate;
  void *ud;
} with_phub;

static with_phub open_state(void) {
  with_phub w = {.L = luaL_newstate()};
  assert_non_null(w.L);
  luaL_openlibs(w.L);
  luaL_requiref(w.L, "phub.core", luaopen_phub_core, 0);
  lua_settop(w.L, 0);
  w.allocate = lua_getallocf(w.L, &w.ud);
  return w;
}

/* From each size a block grows to all larger ones, shrinks again, and keeps what is in it. */
static void blocks_of_all_sizes_grow_and_shrink(void **) {
  static const size_t sizes[] = {1, 8, 15, 24, 100, 4096, 1 << 16, 1 << 20, 5 << 20};
  enum { N = sizeof sizes / sizeof *sizes };
  with_phub w = open_state();
  for (int first = 0; first < N; first++) {
    char *p = w.allocate(w.ud, NULL, 0, sizes[first]);
    assert_non_null(p);
    *p = 'a';
    for (int i = first + 1; i < N; i++) {
      p = w.allocate(w.ud, p, sizes[i - 1], sizes[i]);
      assert_non_null(p);
      assert_int_equal(*p, 'a');
    }
    for (int i = N - 1; i > 0; i--) {
      p = w.allocate(w.ud, p, sizes[i], sizes[i - 1]);
      assert_non_null(p);
      assert_int_equal(*p, 'a');
    }
    assert_null(w.allocate(w.ud, p, sizes[0], 0));
  }
  lua_close(w.L);
}

/* mimalloc takes blocks of this size from another part of the address space. Hardly any of it is
 * touched. */
static void a_block_of_more_than_a_gigabyte_comes_and_goes(void **) {
  const size_t size = (size_t)5 << 28;
  with_phub w = open_state();
  char *p = w.allocate(w.ud, NULL, 0, size);
  assert_non_null(p);
  p[size - 1] = 'a';
  assert_null(w.allocate(w.ud, p, size, 0));
  lua_close(w.L);
}

/* Plain Lua aligns userdata without user values as malloc does, and libraries may need that. */
static void userdata_is_aligned_as_without_phub(void **) {
  with_phub w = open_state();
  for (size_t size = 16; size < 200; size += 8)
    assert_int_equal((uintptr_t)lua_newuserdatauv(w.L, size, 0) % alignof(max_align_t), 0);
  lua_close(w.L);
}

static void a_large_string_takes_the_block_where_its_bytes_stand(void **) {
  static const size_t sizes[] = {1, 100, 5 << 20};
  const char *chosen = getenv("PHUB_MALLOC");
  with_phub w = open_state();
  for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
    size_t len = sizes[i];
    char *block = malloc(LPH_STRING_HEAD + len + 1);
    assert_non_null(block);
    memset(block + LPH_STRING_HEAD, 'a', len);
    bool taken = lph_push_block(w.L, block, len);
    assert_int_equal(taken, len > 1 << 20 && !(chosen && strcmp(chosen, "libc") == 0));
    if (!taken) free(block);
    size_t pushed;
    const char *s = lua_tolstring(w.L, -1, &pushed);
    assert_int_equal(pushed, len);
    assert_true(s[0] == 'a' && s[len - 1] == 'a' && s[len] == '\0');
    lua_pop(w.L, 1);
    lua_gc(w.L, LUA_GCCOLLECT);
  }
  lua_close(w.L);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_state_with_an_allocator_of_its_own_keeps_it),
      cmocka_unit_test(one_of_luaL_newstate_gets_a_faster_one),
      cmocka_unit_test(blocks_of_all_sizes_grow_and_shrink),
      cmocka_unit_test(a_block_of_more_than_a_gigabyte_comes_and_goes),
      cmocka_unit_test(userdata_is_aligned_as_without_phub),
      cmocka_unit_test(a_large_string_takes_the_block_where_its_bytes_stand),
  };
  setenv("PHUB_MALLOC", "mimalloc", 0); /* this program is a host */
  return cmocka_run_group_tests(tests, NULL, NULL);
}
