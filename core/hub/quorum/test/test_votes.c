/* majority_quorum: who has a vote, and who knows it. And peers that name too many nodes. */
#include "hub/test/sides.h"

static ph_bytes *kept; /* the last list of votes that the first node was to keep */

static void end(hs *s) {
  ph_bytes_unref(&s->te.env, kept);
  kept = NULL;
  hs_free(s);
}

static bool full; /* the disk */

static bool keep_votes(void *ctx, ph_hub *, const ph_bytes *votes) {
  const hs_node *n = ctx;
  assert_int_equal(ph_votes_check(votes->data, votes->len), 0);
  if (full) return false;
  if (n->host) return true;
  ph_bytes_unref(&n->s->te.env, kept);
  kept = ph_bytes_new(&n->s->te.env, votes->data, votes->len);
  return true;
}

/* Nodes join the first one, which goes on meanwhile. */
static hs *grow(uint64_t seed, int nodes, const char *strategy) {
  hs *s = hs_new(seed);
  hs_strategy(s, PH_PARTITION_TOLERANCE, strategy);
  hs_add(s);
  s->n[0].node.hub_host.keep_votes = keep_votes;
  hs_ms(s, 10);
  hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
  for (int i = 1; i < nodes; i++) {
    hs_add(s);
    for (int k = 0; k < 80; k++) {
      hs_ms(s, 100);
      assert_false(ph_hub_partitioned(s->n[0].hub));
    }
  }
  hs_ms(s, 10000);
  sides_rest(s, (1u << nodes) - 1);
  s->hooks.ctx = s;
  s->hooks.message = sides_is_latest;
  hs_mark(s);
  return s;
}

static void newcomers_give_a_smaller_side_no_quorum(void **) {
  hs *s = grow(30, 5, "majority_quorum");
  sides_cut(s, 3, true);
  hs_ms(s, SIDES_SEEN_MS);
  sides_expect(s, 28);
  for (int i = 0; i < 4; i++) {
    hs_join(s, hs_add_alone(s), 0);
    sides_cut(s, 3u | 15u << 5, true);
    hs_ms(s, 10000);
    sides_expect(s, 28);
    sides_refuse(s, 0);
  }
  sides_cut(s, 3u | 15u << 5, false);
  sides_rest(s, 511);
  sides_once_at_most(s);
  end(s);
}

/* It runs children with a lease from the only node that has one. */
static void a_node_without_a_vote_is_waited_for(void **) {
  hs *s = grow(41, 1, "majority_quorum");
  hs_add(s);
  hs_ms(s, 1500);
  sides_expect(s, 3);
  ph_memnet_reject(s->net, 0, 1);
  hs_ms(s, 100);
  assert_int_equal(s->n[0].hub->members.others, 0); /* it seems dead, and goes on */
  assert_false(ph_hub_partitioned(s->n[1].hub));
  sides_expect(s, 1);
  sides_once_at_most(s);
  end(s);
}

/* It is the one that changes the list from then on. */
static void a_node_that_is_first_by_name_gets_a_vote(void **) {
  static const char *const names[] = {"c@sim", "a@sim", "b@sim"};
  hs *s = hs_new(36);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum");
  for (int i = 0; i < 3; i++) {
    hs_hub(s, hs_add_named(s, names[i], 100));
    if (i > 0) hs_join(s, i, 0);
    hs_ms(s, 20000);
  }
  hs_propose(s, 0, 0, SIDES_CHILDREN, "ok", "permanent");
  sides_rest(s, 7);
  for (int i = 0; i < 3; i++) {
    sides_cut(s, 1u << i, true);
    hs_ms(s, SIDES_SEEN_MS);
    sides_expect(s, 7u & ~(1u << i));
    sides_refuse(s, i);
    sides_cut(s, 1u << i, false);
    sides_rest(s, 7);
  }
  end(s);
}

static bool has_more_votes(hs *, void *arg) {
  return kept->len > *(size_t *)arg;
}

static void a_list_that_could_not_be_kept_is_kept_later(void **) {
  hs *s = hs_new(43);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum");
  hs_add(s);
  s->n[0].node.hub_host.keep_votes = keep_votes;
  full = true;
  hs_ms(s, 10000);
  assert_null(kept);
  full = false;
  hs_ms(s, 60000);
  assert_non_null(kept);
  end(s);
}

/* The next change of the list waits for it, too. */
static void a_node_that_joins_during_a_change_gets_a_vote(void **) {
  hs *s = hs_new(42);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum");
  hs_add(s);
  s->n[0].node.hub_host.keep_votes = keep_votes;
  hs_ms(s, 1000);
  size_t len = kept->len;
  hs_add(s);
  assert_true(hs_until(s, has_more_votes, &len, 20000));
  hs_add(s);
  hs_ms(s, 20000);
  hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
  sides_expect(s, 7);
  hs_crash(s, 1);
  sides_expect(s, 5);
  end(s);
}

static void a_node_knows_the_others_from_its_file(void **) {
  hs *s = grow(31, 3, "majority_quorum");
  assert_non_null(kept);
  s->config.votes = kept->data;
  s->config.votes_len = kept->len;
  for (int i = 0; i < 3; i++) hs_crash(s, i);
  hs_restart(s, 0);
  hs_propose(s, 0, 0, SIDES_CHILDREN, "ok", "permanent");
  hs_ms(s, 60000);
  sides_expect(s, 0);
  sides_refuse(s, 0);
  hs_restart(s, 1);
  hs_join(s, 1, 0);
  sides_expect(s, 3);
  end(s);
}

/* Another strategy applied until then: that of the node that had run longest. */
static void a_node_that_loses_the_leader_knows_the_others_from_its_file(void **) {
  hs *s = grow(44, 3, "majority_quorum");
  ph_bytes *file = ph_bytes_ref(kept);
  for (int i = 0; i < 3; i++) hs_crash(s, i);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "static_quorum quorum_size=2");
  hs_add_alone(s);
  hs_ms(s, 20000);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum");
  s->config.votes = file->data;
  s->config.votes_len = file->len;
  for (int i = 0; i < 3; i++) {
    hs_restart(s, i);
    hs_join(s, i, 3);
  }
  assert_true(hs_until(s, sides_all_may_run, NULL, 60000));
  hs_start_all(s, 3, 0, SIDES_CHILDREN, "ok");
  sides_rest(s, 15);
  hs_mark(s);
  sides_cut(s, 1, true);
  hs_ms(s, 60000);
  sides_expect(s, 14);
  sides_refuse(s, 0);
  sides_once_at_most(s);
  ph_bytes_unref(&s->te.env, file);
  end(s);
}

static void leavers_count_unless_they_are_forgotten(void **) {
  for (int forget = 0; forget < 2; forget++) {
    hs *s = grow(32, 4, forget ? "majority_quorum forget_leavers=true" : "majority_quorum");
    for (int i = 3; i > 0; i--) {
      hs_leave(s, i);
      hs_ms(s, 12000);
      assert_true(s->n[i].stopped);
      sides_expect(s, forget || i == 3 ? (1u << i) - 1 : 0);
    }
    end(s);
  }
}

static bool is_known_to_leave(hs *s, void *) {
  PH_EACH(const ph_member, m, &s->n[0].hub->members.all, all)
    if (m->leaving) return true;
  return false;
}

static void a_leaver_that_cannot_finish_loses_its_vote(void **) {
  for (int is_cut = 0; is_cut < 2; is_cut++) {
    hs *s = grow(32, 5, "majority_quorum forget_leavers=true");
    for (int i = 4; i > 1; i--) {
      hs_leave(s, i);
      assert_true(hs_until(s, is_known_to_leave, NULL, 5000));
      for (int other = 0; is_cut && other < i; other++) hs_cut(s, i, other, true);
      hs_ms(s, is_cut ? 30000 : 0);
      hs_crash(s, i);
      hs_ms(s, 30000);
      sides_expect(s, (1u << i) - 1);
    }
    sides_once_at_most(s);
    end(s);
  }
}

enum { SHORT_STOP_MS = 1500, DEAF_CHILDREN = 30 };

static hs *with_voters(int nodes, uint64_t shutdown_timeout) {
  hs *s = hs_new(43);
  s->config.shutdown_timeout = shutdown_timeout;
  hs_strategy(s, PH_PARTITION_TOLERANCE,
              "majority_quorum initial_cluster_size=3 forget_leavers=true");
  hs_form(s, nodes);
  hs_ms(s, 20000);
  hs_start_all(s, 0, 0, SIDES_CHILDREN, "ok");
  hs_mark(s);
  return s;
}

/* They ignore the signal to end, so the stop of their node takes all of its time. */
static void start_deaf_children(hs *s) {
  s->shutdown = "infinity";
  hs_start_all(s, 0, SIDES_CHILDREN, DEAF_CHILDREN, "deaf");
}

static hs *with_short_stops(int nodes) {
  hs *s = with_voters(nodes, SHORT_STOP_MS);
  start_deaf_children(s);
  return s;
}

static void add_newcomer(hs *s) {
  hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 5000));
}

/* The first `leavers` nodes stop at once. The children then have to run on `survivors`. */
static void stop_together(hs *s, int leavers, unsigned survivors) {
  for (int i = 0; i < leavers; i++) hs_leave(s, i);
  for (int i = 0; i < leavers; i++) assert_true(hs_until(s, sides_has_stopped, &i, 30000));
  hs_ms(s, 30000);
  sides_expect(s, survivors);
  sides_once_at_most(s);
  end(s);
}

static void leavers_that_time_out_with_children_leave_a_quorum(void **) {
  for (int nodes = 4; nodes <= 5; nodes++) {
    hs *s = with_short_stops(nodes);
    /* No vote can change between the end of the children and the exit. */
    for (int a = 0; a < nodes; a++)
      for (int b = 0; b < a; b++) ph_memnet_delay(s->net, a, b, 100000, 100000);
    nodes == 4 ? stop_together(s, 2, 12) : stop_together(s, 4, 16);
  }
}

static void leavers_that_time_out_beside_a_newcomer_leave_a_quorum(void **) {
  for (int leavers = 2; leavers <= 3; leavers++) {
    hs *s = with_short_stops(3);
    add_newcomer(s);
    stop_together(s, leavers, 15u >> leavers << leavers);
  }
}

/* Without the newcomer's vote, the removal of the leaver would cost the quorum. With it, the list
 * cannot change until any lease from before the newcomer's start has expired. */
static void a_leaver_beside_a_lost_voter_leaves_a_quorum(void **) {
  hs *s = with_voters(3, 12000);
  start_deaf_children(s);
  hs_crash(s, 2);
  hs_ms(s, 30000);
  add_newcomer(s);
  stop_together(s, 1, 10);
}

/* A cluster is stopped, and one node gets the order later than the others. */
static void the_last_voter_stays_for_the_children_of_other_leavers(void **) {
  hs *s = with_voters(3, 10000);
  s->n[2].lacks = HS_KIND('d');
  start_deaf_children(s);
  for (int i = 0; i < 2; i++) hs_leave(s, i);
  hs_ms(s, 1000);
  hs_leave(s, 2);
  hs_ms(s, 7000);
  for (int i = 0; i < 2; i++) {
    assert_false(s->n[i].stopped);
    assert_false(ph_hub_partitioned(s->n[i].hub));
  }
  end(s);
}

static void a_leaver_waits_for_a_vote_that_the_quorum_needs(void **) {
  hs *s = grow(36, 2, "majority_quorum");
  hs_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 5000));
  hs_leave(s, 1);
  hs_ms(s, 20000);
  assert_true(s->n[1].stopped);
  sides_expect(s, 5);
  end(s);
}

static void a_rolling_restart_uses_up_no_votes(void **) {
  hs *s = sides_begin(
      35, 3, "majority_quorum initial_cluster_size=3 track_max_size=false forget_leavers=true");
  hs_ms(s, 10000);
  for (int k = 0; k < 6; k++) {
    int i = k % 3;
    sides_leave(s, i);
    sides_expect(s, 7u & ~(1u << i));
    hs_restart(s, i);
    hs_join(s, i, (i + 1) % 3);
    hs_ms(s, 20000);
    sides_rest(s, 7);
  }
  hs_crash(s, 0); /* the other two are a majority, as each has its vote */
  hs_ms(s, SIDES_SEEN_MS);
  sides_expect(s, 6);
  end(s);
}

/* A node is stopped, another one started, and the next goes when that one is listed. */
static void a_rolling_restart_under_new_names_costs_no_quorum(void **) {
  for (uint64_t boot = 0; boot < 2000; boot += 1000) {
    hs *s = grow(36, 3, "majority_quorum forget_leavers=true");
    for (int i = 0; i < 3; i++) {
      sides_leave(s, i);
      hs_ms(s, boot);
      hs_join(s, hs_add_alone(s), i + 2);
      assert_true(hs_until(s, hs_formed, NULL, 5000));
    }
    sides_rest(s, 56);
    end(s);
  }
}

static uint64_t kids_on(const hs *s, int node) {
  uint64_t n = 0;
  for (int id = 0; id < SIDES_CHILDREN; id++) n += s->live[node][id];
  return n;
}

static void a_newcomer_with_more_votes_stops_nothing(void **) {
  static const char *const strategies[] = {"majority_quorum",
                                           "majority_quorum initial_cluster_size=3"};
  for (int i = 0; i < 2; i++) {
    hs *s = sides_begin(37, 3, strategies[i]);
    hs_ms(s, 20000);
    uint64_t kids = s->kids;
    hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum initial_cluster_size=9");
    hs_add(s);
    hs_ms(s, 60000);
    sides_rest(s, 15);
    assert_int_equal(s->kids, kids + kids_on(s, 3));
    end(s);
  }
}

/* It is the last one of three, and was told to go on alone. */
static void a_newcomer_whose_list_was_reset_stops_nothing(void **) {
  static const char *const strategies[] = {"majority_quorum",
                                           "majority_quorum initial_cluster_size=3"};
  for (int i = 0; i < 2; i++) {
    hs *s = sides_begin(38, 5, strategies[i]);
    for (int n = 5; n < 8; n++) {
      hs_add_alone(s);
      if (n > 5) hs_join(s, n, 5);
      hs_ms(s, 20000);
    }
    for (int n = 6; n < 8; n++) hs_crash(s, n);
    hs_ms(s, SIDES_SEEN_MS);
    assert_true(ph_hub_partitioned(s->n[5].hub));
    assert_int_equal(ph_hub_votes_reset(s->n[5].hub, 1), 0);
    hs_ms(s, 20000);
    assert_false(ph_hub_partitioned(s->n[5].hub));
    uint64_t kids = s->kids;
    hs_join(s, 5, 0);
    hs_ms(s, 60000);
    sides_rest(s, 63);
    assert_int_equal(s->kids, kids + kids_on(s, 5));
    end(s);
  }
}

/* It has its file, and another node has a lease from it. */
static void the_only_node_with_a_vote_waits_after_a_restart(void **) {
  hs *s = grow(39, 2, "majority_quorum track_max_size=false");
  s->config.votes = kept->data;
  s->config.votes_len = kept->len;
  hs_cut(s, 0, 1, true);
  hs_crash(s, 0);
  hs_restart(s, 0);
  hs_propose(s, 0, 0, SIDES_CHILDREN, "ok", "permanent");
  hs_ms(s, 20000);
  sides_once_at_most(s);
  end(s);
}

/* The list has no room for another one. */
static void the_only_node_with_a_vote_gives_it_away(void **) {
  hs *s = grow(41, 2, "majority_quorum track_max_size=false forget_leavers=true");
  sides_leave(s, 0);
  hs_ms(s, 60000);
  sides_rest(s, 2);
  end(s);
}

/* Five of seven nodes are lost, and the list is reset for the other two. Four new ones, which have
 * found each other before, join them. Then one of those that were lost comes back. */
static void a_lost_node_does_not_undo_a_reset(void **) {
  hs *s = grow(42, 7, "majority_quorum");
  ph_bytes *before = ph_bytes_ref(kept);
  for (int i = 2; i < 7; i++) hs_crash(s, i);
  hs_ms(s, SIDES_SEEN_MS);
  assert_int_equal(ph_hub_votes_reset(s->n[0].hub, 2), 0);
  sides_expect(s, 3);
  for (int i = 7; i < 11; i++) {
    hs_add_alone(s);
    if (i > 7) hs_join(s, i, 7);
    hs_ms(s, 10000);
  }
  hs_join(s, 7, 0);
  hs_ms(s, 60000);
  sides_rest(s, 3 | 15u << 7);
  s->config.votes = before->data;
  s->config.votes_len = before->len;
  hs_restart(s, 2);
  hs_join(s, 2, 0);
  hs_ms(s, 60000);
  sides_rest(s, 7 | 15u << 7);
  ph_bytes_unref(&s->te.env, before);
  end(s);
}

/* Two of five nodes are cut off. The others have taken in three more, and then all of those are
 * lost: their lists have more votes than the one that is reset. */
static void a_node_with_a_newer_list_does_not_undo_a_reset(void **) {
  hs *s = grow(45, 5, "majority_quorum");
  sides_cut(s, 3, true);
  hs_ms(s, SIDES_SEEN_MS);
  for (int i = 5; i < 8; i++) {
    hs_join(s, hs_add_alone(s), 4);
    sides_cut(s, 3, true);
    hs_ms(s, 20000);
  }
  sides_expect(s, 7u << 5 | 28);
  const ph_bytes *votes = s->n[4].hub->quorum.votes;
  ph_bytes *newer = ph_bytes_new(&s->te.env, votes->data, votes->len);
  for (int i = 2; i < 8; i++) hs_crash(s, i);
  sides_cut(s, 3, false);
  assert_int_equal(ph_hub_votes_reset(s->n[0].hub, 2), 0);
  sides_expect(s, 3);
  s->config.votes = newer->data;
  s->config.votes_len = newer->len;
  hs_restart(s, 4);
  hs_join(s, 4, 0);
  hs_ms(s, 60000);
  sides_rest(s, 3 | 1u << 4);
  ph_bytes_unref(&s->te.env, newer);
  end(s);
}

/* The same where the list did not begin with one node. */
static void nor_does_one_of_a_cluster_of_a_given_size(void **) {
  hs *s = sides_begin(46, 3, "majority_quorum initial_cluster_size=3");
  sides_cut(s, 1, true);
  hs_ms(s, SIDES_SEEN_MS);
  for (int i = 0; i < 3; i++) {
    hs_join(s, hs_add_alone(s), 1);
    sides_cut(s, 1, true);
    hs_ms(s, 20000);
  }
  const ph_bytes *votes = s->n[1].hub->quorum.votes;
  ph_bytes *newer = ph_bytes_new(&s->te.env, votes->data, votes->len);
  for (int n = 1; n < 6; n++) hs_crash(s, n);
  sides_cut(s, 1, false);
  assert_int_equal(ph_hub_votes_reset(s->n[0].hub, 1), 0);
  sides_expect(s, 1);
  s->config.votes = newer->data;
  s->config.votes_len = newer->len;
  hs_restart(s, 1);
  hs_join(s, 1, 0);
  hs_ms(s, 60000);
  sides_rest(s, 3);
  ph_bytes_unref(&s->te.env, newer);
  end(s);
}

static void a_reset_ends_the_wait_for_lost_nodes(void **) {
  hs *s = grow(33, 5, "majority_quorum");
  for (int i = 2; i < 5; i++) hs_crash(s, i);
  hs_ms(s, SIDES_SEEN_MS);
  sides_expect(s, 0);
  assert_int_equal(ph_hub_votes_reset(s->n[1].hub, 1), PH_EINVAL); /* two are there */
  assert_int_equal(ph_hub_votes_reset(s->n[1].hub, 2), 0);
  sides_expect(s, 3);
  hs_restart(s, 4); /* it has forgotten all */
  hs_join(s, 4, 0);
  sides_expect(s, 19);
  end(s);
  s = sides_begin(34, 1, "dynamic_quorum quorum_size=51");
  assert_int_equal(ph_hub_votes_reset(s->n[0].hub, 2), PH_ENOTSUP);
  end(s);
}

static void a_reset_with_a_quorum_stops_nothing(void **) {
  hs *s = grow(39, 5, "majority_quorum");
  for (unsigned nodes = 31; nodes > 3; nodes >>= 2) { /* 5 of 5, 3 of 5 */
    int n = __builtin_popcount(nodes);
    sides_rest(s, nodes);
    uint64_t kids = s->kids;
    assert_int_equal(ph_hub_votes_reset(s->n[n - 1].hub, (uint64_t)n), 0);
    hs_ms(s, 10000);
    sides_rest(s, nodes);
    assert_int_equal(s->kids, kids); /* none has begun anew */
    for (int i = 1; i <= 2; i++) hs_crash(s, n - i);
    hs_ms(s, SIDES_SEEN_MS);
  }
  sides_refuse(s, 0); /* one of three */
  sides_once_at_most(s);
  end(s);
}

/* It goes by the others' strategies, and by their list, too. */
static void a_hub_that_was_given_no_quorum_knows_who_has_a_vote(void **) {
  for (int i = 1; i < 5; i++) {
    hs *s = hs_new(80 + (uint64_t)i);
    hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum");
    for (int k = 0; k < 5; k++) {
      hs_add(s);
      hs_ms(s, 10000);
    }
    hs_strategy(s, PH_PARTITION_TOLERANCE, "divergence");
    hs_leave(s, i);
    assert_true(hs_until(s, sides_has_stopped, &i, 12000));
    hs_ms(s, 1000);
    hs_hub(s, i);
    hs_ms(s, 10000);
    sides_cut(s, 1u << i | 1, true);
    hs_ms(s, SIDES_SEEN_MS);
    sides_refuse(s, 0);
    sides_refuse(s, i);
    end(s);
  }
}

/* The options change before the hub has stopped its children for another list. */
static void other_options_forget_no_other_list(void **) {
  hs *s = grow(60, 3, "majority_quorum");
  for (int i = 1; i < 3; i++) hs_crash(s, i);
  hs_ms(s, SIDES_SEEN_MS);
  sides_expect(s, 0);
  ph_hub *h = s->n[0].hub;
  assert_int_equal(ph_hub_votes_reset(h, 1), 0);
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  void *next = ph_zalloc(h->env, t->is.size);
  assert_non_null(next);
  memcpy(next, ph__self(h, PH_PARTITION_TOLERANCE), 3 * sizeof(double));
  assert_int_equal(t->is.begin(next, h), 0);
  assert_false(t->may_run(next, h));
  assert_true(t->may_run(next, h));
  t->is.end(next, h);
  ph_free(h->env, next);
  sides_expect(s, 1);
  end(s);
}

/* how many have a vote in the list that this node keeps */
static uint64_t votes_kept(hs *s, int node) {
  ph_hub *h = s->n[node].hub;
  ph_votes list;
  ph_reader r;
  ph_reader_init(&r, h->quorum.votes->data, h->quorum.votes->len);
  assert_int_equal(ph__votes_read(h, &r, &list), 0);
  uint64_t votes = list.taken;
  ph__votes_deinit(&list);
  return votes;
}

/* A node lacks memory for a moment as a third one gets a vote. */
static void a_node_that_lacked_memory_keeps_the_list(void **) {
  bool tripped = true;
  for (int n = 1; tripped && n < 4000; n += 1 + n / 30) {
    hs *s = sides_begin(30, 2, "majority_quorum");
    hs_ms(s, 20000);
    hs_add(s);
    hs_ms(s, 1000);
    te_fail_in(&s->n[1].mem, n);
    hs_ms(s, 12000);
    tripped = te_tripped(&s->n[1].mem);
    te_fail_in(&s->n[1].mem, 0);
    hs_ms(s, 30000);
    if (votes_kept(s, 1) != 3) fail_msg("n = %d: a vote is missing", n);
    end(s);
  }
}

static bool third_has_vote(hs *s, void *) {
  return votes_kept(s, 0) == 3;
}

/* The first node has told the others of the third one's vote, and its link to the second one breaks
 * before that has arrived. */
static void a_list_that_is_lost_with_a_link_is_told_again(void **) {
  hs *s = sides_begin(31, 2, "majority_quorum");
  hs_ms(s, 20000);
  hs_add(s);
  assert_true(hs_until(s, third_has_vote, NULL, 30000));
  assert_int_equal(votes_kept(s, 1), 2);
  ph_memnet_break(s->net, 0, 1);
  hs_ms(s, 30000);
  assert_int_equal(votes_kept(s, 1), 3);
  end(s);
}

static void a_damaged_list_is_refused(void **) {
  const uint8_t newer[] = "\x96\xaaphub votes\x02\x00\x07\x01\x90";
  const uint8_t good[] = "\x96\xaaphub votes\x01\x00\x07\x01\x92\xa1n\x01";
  assert_int_equal(ph_votes_check(newer, sizeof newer - 1), PH_EVERSION);
  assert_int_equal(ph_votes_check(good, sizeof good - 1), 0);
  for (size_t n = 0; n < sizeof good - 1; n++)
    assert_int_equal(ph_votes_check(good, n), PH_EMALFORMED);
  assert_int_equal(ph_votes_check(good, sizeof good), PH_EMALFORMED);
}

/* ---- A peer that goes on sending names */

/* What the partition tolerance strategy of the first node says to a list of `n` more names, each
 * followed by `number`, after `head`. */
static int tell_names(hs *s, const ph_buf *head, int from, int n, uint64_t number) {
  ph_hub *h = s->n[0].hub;
  ph_buf b;
  ph_reader r;
  char name[16];
  ph_buf_init(&b, &s->te.env);
  assert_int_equal(ph_buf_append(&b, ph_buf_at(head), ph_buf_size(head)), 0);
  ph_w_array(&b, 2 * (uint32_t)n);
  for (int i = from; i < from + n; i++) {
    snprintf(name, sizeof name, "x%d", i);
    ph_w_cstr(&b, name);
    ph_w_uint(&b, number);
  }
  assert_false(b.oom);
  ph_reader_init(&r, ph_buf_at(&b), ph_buf_size(&b));
  int err =
      ph__partition_tolerance(h)->is.heard(ph__self(h, PH_PARTITION_TOLERANCE), h,
                                           PH_CONTAINER(h->members.all.next, ph_member, all), &r);
  ph_buf_deinit(&b);
  return err;
}

static void a_list_of_votes_stays_one_that_others_accept(void **) {
  hs *s = sides_begin(37, 2, "majority_quorum initial_cluster_size=2");
  const ph_hub *h = s->n[0].hub;
  ph_buf head;
  ph_buf_init(&head, &s->te.env);
  ph_w_array(&head, 6);
  ph_w_cstr(&head, "phub votes");
  for (int i = 0; i < 4; i++) ph_w_uint(&head, (uint64_t[]){1, 0, 0, 2}[i]);
  assert_int_equal(tell_names(s, &head, 0, 40000, 2), 0);
  size_t len = h->quorum.votes->len;
  assert_true(len > 40000);
  assert_int_equal(tell_names(s, &head, 40000, 40000, 2), PH_ETOOLARGE);
  assert_int_equal(h->quorum.votes->len, len);
  assert_int_equal(ph_votes_check(h->quorum.votes->data, len), 0);
  ph_buf_deinit(&head);
  sides_rest(s, 3);
  end(s);
}

static int sent;

static int count_sent(void *, uint32_t type, uint64_t, uint64_t, const void *, size_t) {
  sent += type == PH_CMD_SEND;
  return 0;
}

/* The other one may have begun with another size, and would answer as well. */
static void a_list_without_names_is_no_answer(void **) {
  hs *s = hs_new(46);
  hs_strategy(s, PH_PARTITION_TOLERANCE, "majority_quorum initial_cluster_size=4");
  for (int i = 0; i < 2; i++) hs_add(s);
  hs_ms(s, 20000);
  ph_port *port = &s->n[0].node.sys.port, own = *port;
  port->command = count_sent;
  for (uint64_t places = 3; places < 6; places++) {
    ph_buf head;
    ph_buf_init(&head, &s->te.env);
    ph_w_array(&head, 6);
    ph_w_cstr(&head, "phub votes");
    for (int i = 0; i < 4; i++) ph_w_uint(&head, (uint64_t[]){1, 0, 0, places}[i]);
    sent = 0;
    assert_int_equal(tell_names(s, &head, 0, 0, 1), 0);
    assert_int_equal(sent, 0);
    ph_buf_deinit(&head);
  }
  *port = own;
  end(s);
}

/* With 2 nodes in view there is a quorum while fewer than 28,570 are lost. */
static void few_lost_nodes_are_taken_on_trust(void **) {
  hs *s = sides_begin(38, 2, "dynamic_quorum quorum_size=0.007");
  ph_hub *h = s->n[0].hub;
  ph_buf head;
  ph_buf_init(&head, &s->te.env);
  for (int i = 0; i < 3; i++) assert_int_equal(tell_names(s, &head, i * 20000, 20000, 0), 0);
  assert_true(ph__partition_tolerance(h)->may_run(ph__self(h, PH_PARTITION_TOLERANCE), h));
  ph_buf_deinit(&head);
  end(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(newcomers_give_a_smaller_side_no_quorum),
      cmocka_unit_test(a_node_without_a_vote_is_waited_for),
      cmocka_unit_test(a_node_that_is_first_by_name_gets_a_vote),
      cmocka_unit_test(a_list_that_could_not_be_kept_is_kept_later),
      cmocka_unit_test(a_node_that_joins_during_a_change_gets_a_vote),
      cmocka_unit_test(a_node_knows_the_others_from_its_file),
      cmocka_unit_test(a_node_that_loses_the_leader_knows_the_others_from_its_file),
      cmocka_unit_test(leavers_count_unless_they_are_forgotten),
      cmocka_unit_test(a_leaver_that_cannot_finish_loses_its_vote),
      cmocka_unit_test(leavers_that_time_out_with_children_leave_a_quorum),
      cmocka_unit_test(leavers_that_time_out_beside_a_newcomer_leave_a_quorum),
      cmocka_unit_test(a_leaver_beside_a_lost_voter_leaves_a_quorum),
      cmocka_unit_test(the_last_voter_stays_for_the_children_of_other_leavers),
      cmocka_unit_test(a_leaver_waits_for_a_vote_that_the_quorum_needs),
      cmocka_unit_test(a_rolling_restart_uses_up_no_votes),
      cmocka_unit_test(a_rolling_restart_under_new_names_costs_no_quorum),
      cmocka_unit_test(a_newcomer_with_more_votes_stops_nothing),
      cmocka_unit_test(a_newcomer_whose_list_was_reset_stops_nothing),
      cmocka_unit_test(the_only_node_with_a_vote_waits_after_a_restart),
      cmocka_unit_test(the_only_node_with_a_vote_gives_it_away),
      cmocka_unit_test(a_lost_node_does_not_undo_a_reset),
      cmocka_unit_test(a_node_with_a_newer_list_does_not_undo_a_reset),
      cmocka_unit_test(nor_does_one_of_a_cluster_of_a_given_size),
      cmocka_unit_test(a_reset_ends_the_wait_for_lost_nodes),
      cmocka_unit_test(a_reset_with_a_quorum_stops_nothing),
      cmocka_unit_test(a_hub_that_was_given_no_quorum_knows_who_has_a_vote),
      cmocka_unit_test(other_options_forget_no_other_list),
      cmocka_unit_test(a_node_that_lacked_memory_keeps_the_list),
      cmocka_unit_test(a_list_that_is_lost_with_a_link_is_told_again),
      cmocka_unit_test(a_damaged_list_is_refused),
      cmocka_unit_test(a_list_of_votes_stays_one_that_others_accept),
      cmocka_unit_test(a_list_without_names_is_no_answer),
      cmocka_unit_test(few_lost_nodes_are_taken_on_trust),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
