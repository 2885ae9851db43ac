/* A program without stdin, stdout and stderr, or that closes them later: what it prints never
 * reaches a descriptor of phub's. */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "net/tcp/loop.h"
#include "net/test/netenv.h"
#include "net/test/newloop.h"

enum { STDIO = 3, CONNECTIONS = 300 };

static te t;
static int saved[STDIO];

static void close_stdio(void) {
  fflush(NULL);
  for (int i = 0; i < STDIO; i++) {
    saved[i] = fcntl(i, F_DUPFD_CLOEXEC, 100);
    close(i);
  }
}

/* cmocka prints: nothing may be asserted before */
static void restore_stdio(void) {
  for (int i = 0; i < STDIO; i++) {
    dup2(saved[i], i);
    close(saved[i]);
  }
}

/* ---- a program that prints and reads all the time ---- */

static atomic_bool stop;
static atomic_int heard;

/* By system calls: ThreadSanitizer takes the use of a descriptor while it is opened for a race. */
static void *print_main(void *arg) {
  char byte;
  while (!stop) {
    for (int i = 0; i < STDIO; i++) {
      if (syscall(SYS_write, i, "x", 1) >= 0 || errno != EBADF) heard++;
      if (syscall(SYS_read, i, &byte, 1) >= 0 || errno != EBADF) heard++;
    }
  }
  return arg;
}

/* ---- a transport that accepts and dials ---- */

static int dialled, accepted, failed;

static void *on_accept(void *ctx, ph_conn *) {
  accepted++;
  return ctx;
}

static void on_dialled(void *ctx, ph_conn *c, void *, int err) {
  dialled++;
  if (err)
    failed++;
  else
    ((ph_transport *)ctx)->ops->close(ctx, c, 0);
}

static void on_data(void *, ph_conn *, void *, const uint8_t *, size_t) {
  failed++; /* nobody sends */
}

static void on_close(void *, ph_conn *, void *, int) {}

static void on_drain(void *, ph_conn *, void *) {}

static int use_network(ph_loop *l) {
  char bound[64];
  ph_conn *c;
  ph_transport *tr = ph_loop_tcp(l);
  tr->ev =
      (ph_transport_events){tr, on_accept, on_dialled, on_data, on_close, on_drain, NULL, NULL};
  int err = tr->ops->listen(tr, "127.0.0.1:0", bound, sizeof bound);
  if (!err) err = tr->ops->announce(tr, "stdio@h", bound);
  const char *port = strrchr(bound, ':');
  char by_host[80];
  snprintf(by_host, sizeof by_host, "localhost%s", port ? port : "");
  const char *targets[] = {bound, "stdio@h", by_host};
  for (int i = 0; i < CONNECTIONS && !err; i++) {
    err = tr->ops->dial(tr, targets[i % 3], 5000, tr, &c);
    while (!err && !failed && (dialled <= i || accepted <= i)) ph_loop_poll(l, ph_due(&t.env, 1));
  }
  return err;
}

static void nothing_printed_reaches_a_descriptor(void **) {
  char dir[] = "/tmp/phub-test-XXXXXX", sub[64];
  pthread_t printer;
  int err = PH_ENOMEM, status = -1;
  assert_non_null(mkdtemp(dir));
  setenv("XDG_RUNTIME_DIR", dir, 1);
  ne_init(&t);

  close_stdio();
  bool prints = pthread_create(&printer, NULL, print_main, NULL) == 0;
  ph_loop *l = ne_loop(&t.env);
  if (l) err = use_network(l);
  pid_t child = fork(); /* its libuv opens descriptors, and closes them at the end */
  if (child == 0) exit(0);
  waitpid(child, &status, 0);
  ph_loop_free(l);
  stop = true;
  if (prints) pthread_join(printer, NULL);
  bool open[STDIO];
  for (int i = 0; i < STDIO; i++) open[i] = fcntl(i, F_GETFD) >= 0;
  restore_stdio();

  assert_true(prints);
  assert_int_equal(err, 0);
  assert_int_equal(failed, 0);
  assert_int_equal(heard, 0);
  assert_int_equal(status, 0);
  for (int i = 0; i < STDIO; i++) assert_false(open[i]);
  TE_END(&t);
  snprintf(sub, sizeof sub, "%s/phub", dir);
  assert_int_equal(rmdir(sub), 0);
  assert_int_equal(rmdir(dir), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(nothing_printed_reaches_a_descriptor)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
