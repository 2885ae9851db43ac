/* Which addresses are link-local. Nothing here opens a socket. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "app/io/link_local.h"

static bool is_link_local(const char *text) {
  struct sockaddr_in ipv4 = {.sin_family = AF_INET};
  struct sockaddr_in6 ipv6 = {.sin6_family = AF_INET6};
  if (inet_pton(AF_INET, text, &ipv4.sin_addr) == 1) return lph_is_link_local((const void *)&ipv4);
  assert_int_equal(inet_pton(AF_INET6, text, &ipv6.sin6_addr), 1);
  return lph_is_link_local((const void *)&ipv6);
}

static void it_knows_each_form(void **) {
  static const char *const texts[] = {
      "169.254.0.0",        "169.254.255.255",      "fe80::1",       "febf:ffff::1",
      "::ffff:169.254.1.2", "::ffff:0:169.254.1.2", "::169.254.1.2", "64:ff9b::169.254.1.2",
      "2002:a9fe:102::1",   "fd00:ec2::1"};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    if (!is_link_local(texts[i])) fail_msg("%s is allowed", texts[i]);
}

static void it_allows_their_neighbours(void **) {
  static const char *const texts[] = {"169.253.255.255",
                                      "169.255.0.0",
                                      "254.169.0.1",
                                      "127.0.0.1",
                                      "10.0.169.254",
                                      "::1",
                                      "::",
                                      "fe7f::1",
                                      "fec0::1",
                                      "::ffff:10.0.0.1",
                                      "64:ff9b::10.0.0.1",
                                      "2002:a00:1::1",
                                      "2001:db8::169.254.1.2",
                                      "fd00:ec2:0:1::1"};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    if (is_link_local(texts[i])) fail_msg("%s is refused", texts[i]);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_knows_each_form),
      cmocka_unit_test(it_allows_their_neighbours),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
