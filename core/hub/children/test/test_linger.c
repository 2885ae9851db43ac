/* The rules of linger.c, checked for every combination of its inputs. */
#include "hub/children/linger.h"
#include "hub/test/hubsim.h"

enum { FLAGS = 14 };

static const ph_handle_state HANDLES[] = {PH_HANDLE_CLOSED,     PH_HANDLE_OPENING,
                                          PH_HANDLE_OPEN,       PH_HANDLE_FENCED,
                                          PH_HANDLE_SUPERSEDED, PH_HANDLE_DELETED};

typedef bool rule(const ph_linger_inputs *in, ph_linger_outcome outcome);

static ph_linger_inputs inputs_of(ph_handle_state handle, unsigned bits) {
  ph_linger_inputs in = {.handle = handle};
  bool *flags[FLAGS] = {&in.is_blocked,      &in.is_exclusive,    &in.has_uncommitted,
                        &in.is_ending,       &in.is_recent_end,   &in.has_successor,
                        &in.has_start_ended, &in.has_rival,       &in.has_other_holder,
                        &in.has_arrival,     &in.is_partitioned,  &in.follows_leave,
                        &in.has_roster,      &in.is_changing_spec};
  for (int i = 0; i < FLAGS; i++) *flags[i] = bits >> i & 1;
  return in;
}

static void check_all(rule *holds) {
  for (size_t i = 0; i < sizeof HANDLES / sizeof *HANDLES; i++)
    for (unsigned bits = 0; bits < 1u << FLAGS; bits++) {
      ph_linger_inputs in = inputs_of(HANDLES[i], bits);
      ph_linger_outcome outcome = ph__linger_outcome(&in);
      if (!holds(&in, outcome))
        fail_msg("handle %d, flags %#x: outcome %d", in.handle, bits, outcome);
    }
}

static bool ends_start(ph_linger_outcome outcome) {
  return outcome == PH_LINGER_REMOVES || outcome == PH_LINGER_PASSES_ON;
}

static bool is_end_justified(const ph_linger_inputs *in, ph_linger_outcome outcome) {
  if (!ends_start(outcome)) return true;
  bool may_claim = in->handle == PH_HANDLE_OPENING && !in->has_start_ended;
  bool keeps_register = outcome == PH_LINGER_PASSES_ON;
  return in->is_ending && (in->handle == PH_HANDLE_OPEN || may_claim) &&
         keeps_register == in->has_successor;
}

static void only_an_ended_child_that_can_write_ends_its_start(void **) {
  check_all(is_end_justified);
}

/* The fence refuses such a tombstone if another node owns the register. */
static bool has_fenced_tombstone(const ph_linger_inputs *in) {
  bool can_write = in->handle == PH_HANDLE_OPEN && !in->is_blocked && !in->is_partitioned;
  return can_write && in->has_roster && in->is_recent_end && !in->has_successor;
}

static bool spares_other_owners(const ph_linger_inputs *in, ph_linger_outcome outcome) {
  bool holds_row = in->handle == PH_HANDLE_OPEN && in->is_exclusive;
  if (!ends_start(outcome) || holds_row || has_fenced_tombstone(in)) return true;
  bool may_have_arrived = in->has_arrival && in->handle != PH_HANDLE_OPEN && !in->is_recent_end;
  return !in->has_other_holder && !may_have_arrived;
}

static void an_end_never_hits_a_child_that_another_node_may_own(void **) {
  check_all(spares_other_owners);
}

static bool respects_partition(const ph_linger_inputs *in, ph_linger_outcome outcome) {
  if (!in->is_partitioned || outcome == PH_LINGER_GOES) return true;
  bool follows_graceful_leave = in->is_recent_end && in->follows_leave;
  bool may_use_row = in->handle == PH_HANDLE_OPEN || follows_graceful_leave;
  return ends_start(outcome) && in->is_exclusive && !in->is_blocked && may_use_row;
}

static void without_a_quorum_only_an_end_in_a_database_stays(void **) {
  check_all(respects_partition);
}

static bool commits_end(const ph_linger_inputs *in, ph_linger_outcome outcome) {
  if (!in->is_ending) return true;
  bool is_open = in->handle == PH_HANDLE_OPEN;
  if (is_open && in->is_exclusive && !in->is_blocked) return ends_start(outcome);
  if (has_fenced_tombstone(in)) return outcome == PH_LINGER_REMOVES;
  bool may_claim = in->handle == PH_HANDLE_OPENING && !in->has_start_ended;
  bool is_contested = in->has_other_holder || (in->has_arrival && !is_open && !in->is_recent_end);
  bool is_owner = (is_open || may_claim) && !in->is_partitioned && !is_contested;
  return !is_owner || ends_start(outcome);
}

static void the_owner_never_forgets_an_end(void **) {
  check_all(commits_end);
}

static bool waits_when_useful(const ph_linger_inputs *in, ph_linger_outcome outcome) {
  bool can_write =
      in->handle == PH_HANDLE_OPEN || (in->handle == PH_HANDLE_OPENING && !in->has_start_ended);
  bool rival_needs_spec = in->handle == PH_HANDLE_OPEN && in->is_exclusive && in->is_changing_spec;
  bool can_commit = can_write && !in->is_blocked && (!in->has_rival || rival_needs_spec);
  bool awaits_write = in->has_uncommitted && can_commit && !in->is_ending;
  bool awaits_registry = in->handle == PH_HANDLE_DELETED && !in->has_start_ended;
  bool has_reason = !in->is_partitioned && (awaits_write || awaits_registry);
  return (outcome == PH_LINGER_WAITS) == has_reason;
}

static void a_child_waits_exactly_for_what_can_still_happen(void **) {
  check_all(waits_when_useful);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(only_an_ended_child_that_can_write_ends_its_start),
      cmocka_unit_test(an_end_never_hits_a_child_that_another_node_may_own),
      cmocka_unit_test(without_a_quorum_only_an_end_in_a_database_stays),
      cmocka_unit_test(the_owner_never_forgets_an_end),
      cmocka_unit_test(a_child_waits_exactly_for_what_can_still_happen),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
