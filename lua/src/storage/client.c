#include "storage/client.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "base/thread.h"
#include "hub/memdb.h"
#include "process/lsched.h"
#include "storage/postgres.h"

enum { STACK = 1 << 20 };

typedef enum state { IDLE, ASKED, CONNECTS, EXECUTES, ANSWERED } state;

typedef struct lph_client {
  ph_database database;
  ph_rt *rt;
  lph_hub *hub; /* NULL: it has yet to begin */
  pthread_t thread;
  lph_pg pg; /* the thread's, with the next three, from ASKED until ANSWERED */
  ph_key request;
  ph_buf reply;
  int err;
  pthread_mutex_t mutex; /* for the rest */
  pthread_cond_t work;
  state state;
  bool ends, is_detached;
} lph_client;

static void client_free(lph_client *c) {
  ph_env env = c->pg.env;
  if (c->pg.interrupt >= 0) close(c->pg.interrupt);
  ph_buf_deinit(&c->reply);
  lph_pg_deinit(&c->pg);
  pthread_cond_destroy(&c->work);
  pthread_mutex_destroy(&c->mutex);
  ph_free(&env, c);
}

/* ---- The thread. Its functions are called with the mutex. */

static void connect_first(lph_client *c) {
  c->state = CONNECTS;
  pthread_mutex_unlock(&c->mutex);
  c->err = lph_pg_connect(&c->pg);
  pthread_mutex_lock(&c->mutex);
}

static void execute(lph_client *c) {
  c->state = EXECUTES;
  pthread_mutex_unlock(&c->mutex);
  c->err = lph_pg_execute(&c->pg, c->request, &c->reply);
  pthread_mutex_lock(&c->mutex);
}

static void *serve(void *arg) {
  lph_client *c = arg;
  pthread_mutex_lock(&c->mutex);
  while (!c->ends) {
    if (c->state != ASKED) {
      pthread_cond_wait(&c->work, &c->mutex);
      continue;
    }
    if (!c->pg.conn) connect_first(c);
    if (c->ends) break;
    if (c->pg.conn) execute(c);
    c->state = ANSWERED;
    pthread_mutex_unlock(&c->mutex);
    ph_rt_ready(c->rt);
    pthread_mutex_lock(&c->mutex);
  }
  bool is_detached = c->is_detached;
  pthread_mutex_unlock(&c->mutex);
  if (is_detached) client_free(c);
  return NULL;
}

/* ---- What the hub calls */

static lph_client *of(ph_database *db) {
  return PH_CONTAINER(db, lph_client, database);
}

static void send_request(ph_database *db, ph_key request) {
  lph_client *c = of(db);
  pthread_mutex_lock(&c->mutex);
  c->request = request;
  c->state = ASKED;
  pthread_mutex_unlock(&c->mutex);
  pthread_cond_signal(&c->work);
}

/* Nothing can interrupt libpq while it connects. That thread ends later, and frees the client. */
static void close_client(ph_database *db) {
  lph_client *c = of(db);
  pthread_t thread = c->thread;
  if (c->hub) c->hub->client = NULL;
  pthread_mutex_lock(&c->mutex);
  bool detaches = c->is_detached = c->state == CONNECTS;
  c->ends = true;
  (void)eventfd_write(c->pg.interrupt, 1);
  pthread_cond_signal(&c->work);
  pthread_mutex_unlock(&c->mutex);
  detaches ? pthread_detach(thread) : pthread_join(thread, NULL);
  if (!detaches) client_free(c);
}

static void report(lph_client *c) {
  pthread_mutex_lock(&c->mutex);
  bool is_answered = c->state == ANSWERED;
  if (is_answered) c->state = IDLE;
  pthread_mutex_unlock(&c->mutex);
  if (is_answered)
    ph_hub_database_replied(c->hub->h, c->err, c->pg.why,
                            (ph_key){ph_buf_at(&c->reply), ph_buf_size(&c->reply)});
}

void lph_clients_ready(lph_ctx *ctx) {
  for (ph_hub *h = NULL; (h = ph_node_hub_next(ctx->node, h));) {
    const lph_hub *hub = ph_hub_user(h);
    if (hub && hub->client) report(hub->client);
  }
}

/* ---- Opened */

void lph_client_serves(ph_database *db, lph_hub *hub) {
  if (hub->ctx->simulated) return;
  hub->client = of(db);
  hub->client->hub = hub;
  ph_rt_ready(hub->ctx->rt); /* a strategy's `init` may have let the hub send a request already */
}

int lph_client_refuse(lua_State *L, int err, const char *why) {
  if (err == PH_ENOMEM || err == PH_EFILES) return lph_error(L, err, NULL);
  if (err == PH_ECONFIG) return lph_refuse(L, err, "storage", why);
  lph_error(L, err, "the database cannot be used: %s", why);
  lph_field(L, "key", "storage");
  return 2;
}

static int begin(lph_client *c, const char *target, ph_key hub) {
  bool is_new;
  int err = lph_pg_init(&c->pg, target);
  ph_buf_init(&c->reply, &c->pg.env);
  if (err) return err;
  ph_stdio_hold();
  c->pg.interrupt = eventfd(0, EFD_CLOEXEC);
  ph_stdio_release();
  err = c->pg.interrupt < 0 ? PH_EFILES : lph_pg_connect(&c->pg);
  if (!err) err = lph_pg_set_up(&c->pg);
  if (!err) err = lph_pg_attach(&c->pg, hub, &is_new);
  c->database = (ph_database){c->pg.identity, send_request, close_client};
  return err ? err : ph_thread_start(&c->thread, STACK, serve, c);
}

static int open_simulated(lua_State *L, lph_ctx *ctx, const char *target, ph_key hub,
                          ph_database **out) {
  const lph_simulated *at = ctx->simulated;
  ph_key name = {target, strlen(target)};
  int err = ph_memdb_connect(at->database, at->host, ctx->node, name, hub, out);
  return err ? lph_client_refuse(L, err, "the simulated database is out of reach") : 0;
}

int lph_client_open(lua_State *L, lph_ctx *ctx, const char *target, ph_key hub, ph_database **out) {
  if (ctx->simulated) return open_simulated(L, ctx, target, hub, out);
  char why[LPH_PG_WHY];
  ph_env env;
  ph_env_real(&env);
  lph_client *c = ph_zalloc(&env, sizeof *c);
  if (!c) return lph_error(L, PH_ENOMEM, NULL);
  c->rt = ctx->rt;
  pthread_mutex_init(&c->mutex, NULL);
  pthread_cond_init(&c->work, NULL);
  int err = begin(c, target, hub);
  if (!err) {
    *out = &c->database;
    return 0;
  }
  memcpy(why, c->pg.why, sizeof why);
  client_free(c);
  return lph_client_refuse(L, err, why);
}
