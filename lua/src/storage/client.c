#include "storage/client.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "base/thread.h"
#include "hub/memdb/memdb.h"
#include "process/lsched.h"
#include "storage/postgres/postgres.h"
#include "wire/writer.h"

enum { STACK = 1 << 20 };

typedef enum state { IDLE, ASKED, CONNECTS, EXECUTES, ANSWERED } state;

typedef struct lph_client {
  ph_database database;
  ph_rt *rt;
  lph_hub *hub; /* NULL: it has yet to begin */
  pthread_t thread;
  char hub_id[PH_MAX_ID];
  size_t hub_id_len;
  uint64_t place; /* as of the last reply */
  lph_pg pg;      /* the thread's, with the next three, unless it is IDLE or ANSWERED */
  ph_key request;
  ph_buf reply;
  int err;
  ph_buf preview;        /* the thread writes it once for a request, before `has_preview` */
  pthread_mutex_t mutex; /* for the rest */
  pthread_cond_t work;
  state state;
  bool has_news;        /* of a slow request, */
  const char *obstacle; /* for ph_hub_database_waits */
  bool has_preview;
  bool has_thread, ends, is_detached;
} lph_client;

static void client_free(lph_client *c) {
  ph_env env = c->pg.env;
  if (c->pg.interrupt >= 0) close(c->pg.interrupt);
  ph_buf_deinit(&c->reply);
  ph_buf_deinit(&c->preview);
  lph_pg_deinit(&c->pg);
  pthread_cond_destroy(&c->work);
  pthread_mutex_destroy(&c->mutex);
  ph_free(&env, c);
}

static void note_wait(lph_pg *pg, const char *obstacle) {
  lph_client *c = PH_CONTAINER(pg, lph_client, pg);
  pthread_mutex_lock(&c->mutex);
  c->has_news = true;
  c->obstacle = obstacle;
  pthread_mutex_unlock(&c->mutex);
  ph_rt_ready(c->rt);
}

static void note_preview(lph_pg *pg, ph_key outcomes) {
  lph_client *c = PH_CONTAINER(pg, lph_client, pg);
  ph_buf_reset(&c->preview);
  ph_w_raw(&c->preview, outcomes.p, outcomes.n);
  pthread_mutex_lock(&c->mutex);
  c->has_preview = !c->preview.oom;
  pthread_mutex_unlock(&c->mutex);
  ph_rt_ready(c->rt);
}

/* ---- The thread. Its functions are called with the mutex. */

static void attach(lph_client *c) {
  bool is_new;
  pthread_mutex_unlock(&c->mutex);
  c->err = lph_pg_connect(&c->pg);
  if (!c->err) c->err = lph_pg_set_up(&c->pg);
  if (!c->err) c->err = lph_pg_attach(&c->pg, (ph_key){c->hub_id, c->hub_id_len}, &is_new);
  c->pg.waits = note_wait;
  c->pg.previews = note_preview;
  pthread_mutex_lock(&c->mutex);
  c->state = IDLE;
  pthread_cond_signal(&c->work);
}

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
  attach(c);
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
  if (!c->has_thread) {
    client_free(c);
    return;
  }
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

static void update_database(lph_client *c) {
  c->place = c->pg.place;
  c->database.identity = (c->pg.identity ^ c->place) | 1;
}

static void report(lph_client *c) {
  pthread_mutex_lock(&c->mutex);
  bool is_answered = c->state == ANSWERED, has_news = c->has_news;
  bool has_preview = c->has_preview && !is_answered;
  const char *obstacle = c->obstacle;
  if (is_answered) c->state = IDLE;
  c->has_news = c->has_preview = false;
  pthread_mutex_unlock(&c->mutex);
  if (has_news) ph_hub_database_waits(c->hub->h, obstacle);
  if (has_preview)
    ph_hub_database_previewed(c->hub->h,
                              (ph_key){ph_buf_at(&c->preview), ph_buf_size(&c->preview)});
  if (!is_answered) return;
  update_database(c);
  ph_hub_database_replied(c->hub->h, c->err, c->pg.why,
                          (ph_key){ph_buf_at(&c->reply), ph_buf_size(&c->reply)});
}

bool lph_client_address(const lph_hub *hub, const char **target, uint64_t *hub_id,
                        uint64_t *place) {
  const lph_client *c = hub->client;
  if (!c) return false;
  *target = c->pg.target;
  *hub_id = c->pg.identity;
  *place = c->place;
  return true;
}

const char *lph_client_encoding(const lph_hub *hub) {
  return hub->client ? hub->client->pg.encoding : NULL;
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

static int start_thread(lph_client *c) {
  ph_stdio_hold();
  c->pg.interrupt = eventfd(0, EFD_CLOEXEC);
  ph_stdio_release();
  if (c->pg.interrupt < 0) return PH_EFILES;
  c->state = CONNECTS;
  int err = ph_thread_start(&c->thread, STACK, serve, c);
  if (err) c->state = IDLE;
  return err;
}

/* NULL: no memory. Any other error is the client's. */
static lph_client *client_new(lph_ctx *ctx, const char *target, ph_key hub) {
  ph_env env;
  ph_env_real(&env);
  lph_client *c = ph_zalloc(&env, sizeof *c);
  if (!c) return NULL;
  c->database = (ph_database){.send = send_request, .close = close_client};
  c->rt = ctx->rt;
  memcpy(c->hub_id, hub.p, c->hub_id_len = hub.n);
  pthread_mutex_init(&c->mutex, NULL);
  pthread_cond_init(&c->work, NULL);
  int err = lph_pg_init(&c->pg, target);
  ph_buf_init(&c->reply, &c->pg.env);
  ph_buf_init(&c->preview, &c->pg.env);
  if (!err) err = start_thread(c);
  if (err) c->err = err;
  c->has_thread = !err;
  return c;
}

#define OPENING "phub.client"
struct lph_opening {
  lph_client *client; /* NULL: closed, or taken by a hub */
};

static int opening_close(lua_State *L) {
  lph_opening *o = luaL_checkudata(L, 1, OPENING);
  if (o->client) close_client(&o->client->database);
  o->client = NULL;
  return 0;
}

int lph_opening_new(lua_State *L) {
  static const luaL_Reg methods[] = {
      {"__close", opening_close}, {"__gc", opening_close}, {NULL, NULL}};
  lph_ctx *ctx = lph_get(L);
  ph_key hub;
  const char *target = luaL_checkstring(L, 1);
  hub.p = luaL_checklstring(L, 2, &hub.n);
  if (ctx->simulated || hub.n > PH_MAX_ID || ph_node_hub(lph_node(ctx), hub.p, hub.n)) return 0;
  lph_opening *o = lua_newuserdatauv(L, sizeof *o, 0);
  o->client = NULL;
  if (luaL_newmetatable(L, OPENING)) luaL_setfuncs(L, methods, 0);
  lua_setmetatable(L, -2);
  o->client = client_new(ctx, target, hub);
  return 1;
}

int lph_opening_connects(lua_State *L) {
  lph_client *c = ((lph_opening *)luaL_checkudata(L, 1, OPENING))->client;
  if (!c) return 0;
  pthread_mutex_lock(&c->mutex);
  bool connects = c->state == CONNECTS;
  pthread_mutex_unlock(&c->mutex);
  lua_pushboolean(L, connects);
  return 1;
}

lph_opening *lph_opening_at(lua_State *L, int idx) {
  return luaL_testudata(L, idx, OPENING);
}

static int open_simulated(lua_State *L, lph_ctx *ctx, const char *target, ph_key hub,
                          ph_database **out) {
  const lph_simulated *at = ctx->simulated;
  ph_key name = {target, strlen(target)};
  int err = ph_memdb_connect(at->database, at->host, ctx->node, name, hub, out);
  return err ? lph_client_refuse(L, err, "the simulated database is out of reach") : 0;
}

int lph_client_open(lua_State *L, lph_ctx *ctx, lph_opening *opening, const char *target,
                    ph_key hub, ph_database **out) {
  if (ctx->simulated) return open_simulated(L, ctx, target, hub, out);
  char why[LPH_PG_WHY];
  lph_client *c = opening ? opening->client : client_new(ctx, target, hub);
  if (!c) return lph_error(L, PH_ENOMEM, NULL);
  if (opening) opening->client = NULL;
  pthread_mutex_lock(&c->mutex);
  while (c->state == CONNECTS) pthread_cond_wait(&c->work, &c->mutex);
  pthread_mutex_unlock(&c->mutex);
  int err = c->err;
  update_database(c);
  if (!err) {
    *out = &c->database;
    return 0;
  }
  memcpy(why, c->pg.why, sizeof why);
  close_client(&c->database);
  return lph_client_refuse(L, err, why);
}
