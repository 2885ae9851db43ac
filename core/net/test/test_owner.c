/* The owner of the other end of a connection, by each of the kernel's two interfaces. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/socket.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

enum { NOBODY = 65534 };

static const unsigned sources[] = {PH__OWNER_DIAG, PH__OWNER_PROC};

typedef struct connection {
  int listener, client, server; /* -1: none */
} connection;

static struct addrinfo *find(const char *host, const char *port) {
  struct addrinfo *ai;
  assert_int_equal(ph__addr_find(host, port, AI_NUMERICHOST, &ai), 0);
  return ai;
}

/* Not accepted yet. False: this host lacks the address family. */
static bool dial(connection *c, const char *listen_on, const char *host, uid_t user) {
  struct addrinfo *ai = find(listen_on, "0");
  struct sockaddr_storage bound;
  socklen_t n = sizeof bound;
  char port[PH__PORT_SIZE];
  *c = (connection){socket(ai->ai_family, SOCK_STREAM, 0), -1, -1};
  bool listens = bind(c->listener, ai->ai_addr, ai->ai_addrlen) == 0 && listen(c->listener, 1) == 0;
  freeaddrinfo(ai);
  if (!listens) return false;
  assert_int_equal(getsockname(c->listener, (struct sockaddr *)&bound, &n), 0);
  assert_int_equal(
      getnameinfo((struct sockaddr *)&bound, n, NULL, 0, port, sizeof port, NI_NUMERICSERV), 0);
  ai = find(host, port);
  uid_t self = geteuid();
  assert_int_equal(seteuid(user), 0);
  c->client = socket(ai->ai_family, SOCK_STREAM, 0);
  assert_int_equal(seteuid(self), 0);
  bool connected = connect(c->client, ai->ai_addr, ai->ai_addrlen) == 0;
  freeaddrinfo(ai);
  return connected;
}

static void hang_up(const connection *c) {
  if (c->server >= 0) close(c->server);
  if (c->client >= 0) close(c->client);
  if (c->listener >= 0) close(c->listener);
}

static void assert_owner(int fd, int err, uid_t expected) {
  for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
    uid_t owner = expected + 1;
    assert_int_equal(ph__peer_owner(fd, sources[i], &owner), err);
    if (!err) assert_int_equal(owner, expected);
  }
}

static void each_end_finds_the_owner_of_the_other(void **) {
  static const char *const hosts[][2] = {
      {"127.0.0.1", "127.0.0.1"},        {"127.0.0.5", "127.0.0.5"},        {"::1", "::1"},
      {"127.0.0.1", "::ffff:127.0.0.1"}, {"::ffff:127.0.0.1", "127.0.0.1"},
  };
  uid_t user = geteuid() == 0 ? NOBODY : geteuid();
  for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
    connection c;
    bool connected = dial(&c, hosts[i][0], hosts[i][1], user);
    assert_true(connected || i >= 2); /* the others need IPv6 */
    if (connected) {
      c.server = accept(c.listener, NULL, NULL);
      assert_owner(c.server, 0, user);
      assert_owner(c.client, 0, geteuid());
    }
    hang_up(&c);
  }
}

static void a_socket_that_no_process_holds_is_not_taken_for_roots(void **) {
  connection c;
  assert_true(dial(&c, "127.0.0.1", "127.0.0.1", geteuid()));
  assert_owner(c.client, PH_ENOTFOUND, 0);
  c.server = accept(c.listener, NULL, NULL);
  close(c.client);
  c.client = -1;
  assert_owner(c.server, PH_ENOTFOUND, 0);
  hang_up(&c);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(each_end_finds_the_owner_of_the_other),
      cmocka_unit_test(a_socket_that_no_process_holds_is_not_taken_for_roots),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
