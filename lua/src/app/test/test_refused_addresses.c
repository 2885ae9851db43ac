/* phub.http asks lph_is_link_local on every path. This program links a predicate of its own, for
 * which the addresses of localhost are link-local and 127.0.0.2 is not. So all requests stay on
 * loopback and go to the test's own servers, also if the check fails. */
#include <arpa/inet.h>
#include <lauxlib.h>
#include <lualib.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "app/io/link_local.h"

int luaopen_phub_core(lua_State *L);

bool lph_is_link_local(const struct sockaddr *address) {
  const struct sockaddr_in *ipv4 = (const void *)address;
  return address->sa_family != AF_INET || ipv4->sin_addr.s_addr == htonl(INADDR_LOOPBACK);
}

static int use_proxy(lua_State *L) {
  assert_int_equal(setenv("http_proxy", luaL_checkstring(L, 1), 1), 0);
  return 0;
}

static void run(const char *test) {
  assert_int_equal(unsetenv("no_proxy") | unsetenv("NO_PROXY"), 0);
  assert_int_equal(unsetenv("http_proxy") | unsetenv("all_proxy") | unsetenv("ALL_PROXY"), 0);
  lua_State *L = luaL_newstate();
  assert_non_null(L);
  luaL_openlibs(L);
  luaL_requiref(L, "phub.core", luaopen_phub_core, 0);
  lua_register(L, "use_proxy", use_proxy);
  if (luaL_loadfile(L, "spec/app/support/refused_addresses.lua"))
    fail_msg("%s", lua_tostring(L, -1));
  lua_pushstring(L, test);
  if (lua_pcall(L, 1, 0, 0)) fail_msg("%s", luaL_tolstring(L, -1, NULL));
  lua_close(L);
}

static void it_refuses_an_address_a_name_and_a_redirect(void **) {
  run("direct");
}

static void it_shares_no_connection_of_a_request_that_allows_them(void **) {
  run("allowed");
}

static void it_gives_a_proxy_no_such_address(void **) {
  run("proxied");
}

static void it_allows_only_the_configured_host_of_an_identity_provider(void **) {
  run("provider");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_refuses_an_address_a_name_and_a_redirect),
      cmocka_unit_test(it_shares_no_connection_of_a_request_that_allows_them),
      cmocka_unit_test(it_gives_a_proxy_no_such_address),
      cmocka_unit_test(it_allows_only_the_configured_host_of_an_identity_provider),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
