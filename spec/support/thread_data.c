/* A Lua module that keeps data for each thread, as libpq's libraries do. Its code runs when such a
 * thread ends, and takes a while. */
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static pthread_key_t key;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void thread_ends(void *data) {
  usleep(100000);
  puts(data);
}

static void make_key(void) {
  pthread_key_create(&key, thread_ends);
}

int luaopen_thread_data(void *) {
  pthread_once(&once, make_key);
  pthread_setspecific(key, "freed");
  return 0;
}
