/* The simulated database as a server: connections, delays and faults. memdb_tables.c executes the
 * requests. */
#include "hub/memdb/memdb.h"

#include "hub/memdb/memdb_tables.h"

enum {
  LEAST_NS = 50000,
  SPREAD_NS = 400000,
  SILENCE_MS = 5000, /* until a client gives up a connection on which nothing arrives */
  LATEST_MS = 20000
};

typedef enum fate {
  ANSWERED,
  LOSES_REQUEST,
  LOSES_REPLY,
  ARRIVES_LATE,
  WARNS,
  WARNS_AND_LOSES
} fate;

typedef struct connection {
  ph_database database;
  ph_memdb *db;
  ph_node *node;
  int host;
  ph_timer timer;
  struct packet *packet; /* the request whose reply is awaited, until it is executed */
  ph_buf reply, preview;
  uint64_t replies_at; /* while the timer is set for the preview; else 0 */
  int err;
  bool is_warned;
  bool is_silent; /* the client learns of the failure only by its timeout */
  size_t hub_len;
  char hub[];
} connection;

typedef struct packet {
  ph_list list; /* by arrival */
  uint64_t arrives, identity;
  connection *from; /* NULL: nobody gets the reply */
  ph_bytes *request;
} packet;

struct ph_memdb {
  ph_env env;
  uint64_t random;
  ph_memdb_faults faults;
  uint64_t trip_ns, commit_ns;
  ph_memdb_counts counts;
  ph_list packets;
  ph_memdb_tables tables;
};

static uint64_t draw(ph_memdb *db, uint64_t below) {
  db->random += UINT64_C(0x9e3779b97f4a7c15);
  return ph_hash64(db->random) % below;
}

/* ---- The server */

bool ph_memdb_contains(const ph_memdb *db, ph_key text) {
  return ph__memdb_contains(&db->tables, text);
}

int ph_memdb_execute(ph_memdb *db, uint64_t identity, ph_key request, ph_buf *reply) {
  return ph__memdb_execute(&db->tables, identity, request, reply);
}

uint64_t ph_memdb_identity(ph_key name, ph_key hub) {
  return ph_hash(hub.p, hub.n, ph_hash(name.p, name.n, 0)) >> 2 | 1;
}

static bool needs_space(ph_key request) {
  ph_reader r;
  ph_db_head head;
  ph_reader_init(&r, request.p, request.n);
  return ph_db_r_head(&r, &head) == 0 && head.type == PH_DB_WRITE && ph_reader_left(&r);
}

static void packet_free(ph_memdb *db, packet *p) {
  if (p->from) p->from->packet = NULL;
  ph_list_remove(&p->list);
  ph_bytes_unref(&db->env, p->request);
  ph_free(&db->env, p);
}

static void arrive(ph_memdb *db, packet *p) {
  ph_key request = {p->request->data, p->request->len};
  ph_buf reply;
  ph_buf_init(&reply, &db->env);
  int err = db->faults.is_down ? PH_ESTORAGE : 0;
  if (!err && db->faults.is_full && needs_space(request)) err = PH_EDISKFULL;
  if (!err) err = ph_memdb_execute(db, p->identity, request, &reply);
  if (p->from) {
    p->from->err = err;
    ph_buf_swap(&p->from->reply, &reply);
  }
  ph_buf_deinit(&reply);
  packet_free(db, p);
}

/* Requests are executed only when somebody could notice. */
static void catch_up(ph_memdb *db) {
  uint64_t now = ph_now(&db->env);
  for (packet *p; (p = PH_FIRST(packet, &db->packets, list)) && p->arrives <= now;) arrive(db, p);
}

ph_memdb_faults *ph_memdb_faults_of(ph_memdb *db) {
  catch_up(db);
  return &db->faults;
}

static packet *transmit(ph_memdb *db, uint64_t identity, ph_key request, uint64_t delay) {
  packet *p = ph_zalloc(&db->env, sizeof *p);
  if (p) p->request = ph_bytes_new(&db->env, request.p, request.n);
  if (!p || !p->request) {
    ph_free(&db->env, p);
    return NULL;
  }
  p->identity = identity;
  p->arrives = ph_now(&db->env) + delay;
  ph_list *next = db->packets.next;
  while (next != &db->packets && PH_CONTAINER(next, packet, list)->arrives <= p->arrives)
    next = next->next;
  ph_list_push(next, &p->list);
  return p;
}

/* ---- Clients */

static void arm(connection *c, uint64_t due) { /* The timer is always armed, so this cannot fail. */
  (void)ph_timer_start(&c->node->sys.timers, &c->timer, due);
}

static void await(connection *c, uint64_t delay) {
  arm(c, ph_now(c->node->env) + delay);
}

static const char *cause_of(const connection *c) {
  if (c->err == PH_EDISKFULL) return "no space left on device";
  if (c->err == PH_EREFUSED) return "the simulated row fails";
  return c->is_warned ? "the wait for the synchronous standby was cancelled" : "no connection";
}

static void send_preview(connection *c) {
  arm(c, c->replies_at);
  c->replies_at = 0;
  if (c->db->faults.is_down || c->db->faults.is_cut[c->host]) return;
  ph_hub_database_previewed(ph_node_hub(c->node, c->hub, c->hub_len),
                            (ph_key){ph_buf_at(&c->preview), ph_buf_size(&c->preview)});
}

static void fire(ph_timer *t) {
  connection *c = PH_CONTAINER(t, connection, timer);
  ph_memdb *db = c->db;
  arm(c, PH_NEVER - 1);
  catch_up(db);
  if (c->replies_at) {
    send_preview(c);
  } else if (c->packet) { /* the node's clock is ahead */
    await(c, LEAST_NS);
  } else if (db->faults.is_cut[c->host] && !c->is_silent) {
    c->is_silent = true;
    c->err = PH_ESTORAGE;
    await(c, PH_MS(SILENCE_MS));
  } else {
    ph_hub_database_replied(ph_node_hub(c->node, c->hub, c->hub_len), c->err, cause_of(c),
                            (ph_key){ph_buf_at(&c->reply), ph_buf_size(&c->reply)});
  }
}

static fate draw_fate(ph_memdb *db, int host, ph_key request) {
  enum { SHARES = 1000000 };
  if (db->faults.is_cut[host]) return LOSES_REQUEST;
  if (db->faults.warns > 0 && needs_space(request) &&
      (double)draw(db, SHARES) < db->faults.warns * SHARES)
    return (fate)(WARNS + draw(db, 2));
  if ((double)draw(db, SHARES) >= db->faults.unreliable * SHARES) return ANSWERED;
  return (fate)(LOSES_REQUEST + draw(db, 3));
}

void ph_memdb_delay(ph_memdb *db, uint64_t trip_ns, uint64_t commit_ns) {
  db->trip_ns = trip_ns;
  db->commit_ns = commit_ns;
}

ph_memdb_counts ph_memdb_counts_of(const ph_memdb *db) {
  return db->counts;
}

/* True for a write. */
static bool count_request(ph_memdb_counts *counts, ph_key request) {
  ph_reader r;
  ph_db_head head;
  ph_reader_init(&r, request.p, request.n);
  if (ph_db_r_head(&r, &head)) return false;
  for (ph_db_op op; ph_reader_left(&r) && !ph_db_r_op(&r, &op);) counts->operations++;
  if (head.type != PH_DB_WRITE) {
    counts->reads++;
    return false;
  }
  counts->commits++;
  counts->written_bytes += request.n;
  return true;
}

static void send(ph_database *database, ph_key request) {
  connection *c = PH_CONTAINER(database, connection, database);
  ph_memdb *db = c->db;
  catch_up(db);
  fate f = draw_fate(db, c->host, request);
  uint64_t there = LEAST_NS + draw(db, SPREAD_NS), back = LEAST_NS + draw(db, SPREAD_NS);
  if (db->trip_ns) there = back = db->trip_ns;
  if (count_request(&db->counts, request)) there += db->commit_ns;
  uint64_t late = f == ARRIVES_LATE ? draw(db, PH_MS(LATEST_MS) >> draw(db, 12)) : 0;
  bool is_lost = f == LOSES_REQUEST || f == WARNS_AND_LOSES;
  packet *p = is_lost ? NULL : transmit(db, database->identity, request, there + late);
  c->err = PH_ESTORAGE;
  c->is_warned = f >= WARNS;
  c->is_silent = false;
  c->packet = f == ANSWERED ? p : NULL;
  if (c->packet) p->from = c;
  await(c, there + back);
  /* The preview is computed before the request arrives, so it is sometimes wrong. With random
   * delays, it precedes the reply by `there`, which stands in for the duration of the commit. */
  if (!ph__memdb_preview(&db->tables, database->identity, request, &c->preview)) return;
  c->replies_at = ph_now(c->node->env) + there + back;
  await(c, db->trip_ns ? 2 * db->trip_ns : back);
}

static void disconnect(ph_database *database) {
  connection *c = PH_CONTAINER(database, connection, database);
  if (c->packet) c->packet->from = NULL;
  ph_timer_stop(&c->node->sys.timers, &c->timer);
  ph_buf_deinit(&c->reply);
  ph_buf_deinit(&c->preview);
  ph_free(&c->db->env, c);
}

int ph_memdb_connect(ph_memdb *db, int host, ph_node *node, ph_key name, ph_key hub,
                     ph_database **out) {
  if (host >= PH_MEMDB_HOSTS || db->faults.is_down || db->faults.is_cut[host]) return PH_ESTORAGE;
  connection *c = ph_zalloc(&db->env, sizeof *c + hub.n);
  if (!c) return PH_ENOMEM;
  c->database =
      (ph_database){.identity = ph_memdb_identity(name, hub), .send = send, .close = disconnect};
  c->db = db;
  c->node = node;
  c->host = host;
  c->hub_len = hub.n;
  memcpy(c->hub, hub.p, hub.n);
  ph_buf_init(&c->reply, &db->env);
  ph_buf_init(&c->preview, &db->env);
  ph_timer_init(&c->timer, fire);
  if (ph_timer_start(&node->sys.timers, &c->timer, PH_NEVER - 1)) {
    ph_free(&db->env, c);
    return PH_ENOMEM;
  }
  *out = &c->database;
  return 0;
}

/* ---- Life */

ph_memdb *ph_memdb_new(const ph_env *env, uint64_t seed) {
  ph_memdb *db = ph_zalloc(env, sizeof *db);
  if (!db) return NULL;
  db->env = *env;
  db->random = seed;
  ph_list_init(&db->packets);
  ph__memdb_tables_init(&db->tables, &db->env);
  db->tables.faults = &db->faults;
  return db;
}

void ph_memdb_free(ph_memdb *db) {
  if (!db) return;
  ph_env env = db->env;
  for (packet *p; (p = PH_FIRST(packet, &db->packets, list));) packet_free(db, p);
  ph__memdb_tables_deinit(&db->tables);
  ph_free(&env, db);
}
