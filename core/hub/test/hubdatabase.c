/* A simulated database for the hubs of a world, in place of their disks. */
#include "hubsim.h"

static uint64_t world_now(void *ctx) {
  return ph_memnet_now(((const hs *)ctx)->net);
}

void hs_database(hs *s, uint64_t seed) {
  ph_env env;
  ph_env_real(&env);
  env.ctx = s;
  env.now = world_now;
  s->database = ph_memdb_new(&env, seed);
  assert_non_null(s->database);
}

ph_database *hs_database_connect(hs_node *n) {
  hs *s = n->s;
  ph_memdb_faults *faults = ph_memdb_faults_of(s->database), saved = *faults;
  ph_key hub = {s->config.hub_id, s->config.hub_id_len};
  ph_database *db;
  *faults = (ph_memdb_faults){0};
  assert_int_equal(ph_memdb_connect(s->database, n->host, &n->node, hub, hub, &db), 0);
  *faults = saved;
  return db;
}
