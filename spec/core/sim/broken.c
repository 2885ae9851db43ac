/* What finds each deliberate breakage (core/base/broken.h): random histories, or one C test. */
#include "broken.h"

#include "sim.h"

/* spec/tests.mk builds the programs that are named here. */
#define CLAIMS   "core/hub/durable/test/test_claims"
#define STARTS   "core/hub/durable/test/test_starts"
#define STOPS    "core/hub/durable/test/test_stops"
#define ROSTER   "core/hub/durable/test/test_roster"
#define FOUNDING "core/hub/durable/test/test_founding"
#define OPERATOR "core/hub/durable/test/test_operator"
#define OBSERVER "core/hub/durable/test/test_observers"
#define BACKUP   "core/hub/durable/test/test_backup"
#define IMPORTS  "core/hub/durable/test/test_imports"
#define LOSSES   "core/hub/durable/test/test_losses"
#define MAJORITY "core/hub/durable/test/test_majority"
#define FIRST    "core/hub/durable/test/test_first_roster"
#define GUESTS   "core/hub/durable/test/test_guests"
#define SLEEP    "core/hub/durable/test/test_sleep"
#define BUDGET   "core/hub/durable/test/test_budget"
#define AHEAD    "core/hub/durable/test/test_ahead"
#define DISKS    "core/hub/durable/test/test_disks"
#define STORAGE  "core/hub/storage/test/test_storage"
#define RESTARTS "core/hub/quorum/test/test_restarts"
#define VOTES    "core/hub/quorum/test/test_votes"
#define OPS      "core/hub/requests/test/test_ops"
#define ENDS     "core/hub/sync/test/test_ends_first"
#define CACHE    "core/hub/durable/test/test_cache"
#define ORDER    "core/hub/mail/test/test_order"
#define ROUTE    "core/hub/mail/test/test_route"
#define MOVE     "core/hub/moves/test/test_move"
#define LARGE    "core/hub/moves/test/test_large_states"
#define IN_ORDER "core/hub/requests/test/test_in_order"
#define ROLLBACK "core/hub/requests/test/test_rollback"
#define NO_PLACE "core/hub/placement/test/test_no_place"
#define ENDING   "core/hub/children/test/test_ending"
#define PAIRS    "core/hub/children/test/test_pairs"
#define EARLY    "core/hub/durable/test/test_early"
#define WIRE     "core/hub/registry/test/test_wire"
#define TOPICS   "core/topic/test/test_move"
#define BLOCKERS "core/hub/placement/test/test_blockers"
#define BALANCER "core/hub/strategies/test/test_balancer"

/* clang-format off */
#define HISTORIES(features, count) {.weather = (features), .faults = (count)}
#define TEST(path, name) {.program = (path), .test = #name}
/* clang-format on */

/* A breakage that is not listed is sought in the histories of the default profile. */
const sim_breakage sim_breakages[PH_BREAK_COUNT] = {
    [PH_BREAK_SECOND_HOLDER] = HISTORIES(SIM_CRASHES, 50),
    [PH_BREAK_GRACE] = HISTORIES(SIM_GRACE | SIM_CUTS, 25),
    [PH_BREAK_BLOCKER] = TEST(BLOCKERS, it_waits_until_its_node_resumes_and_the_others_fail_over),
    [PH_BREAK_SNAPSHOT] = HISTORIES(SIM_CUTS | SIM_BREAKS, 50),
    [PH_BREAK_WITHDRAWAL] = HISTORIES(SIM_CUTS, 50),
    [PH_BREAK_RELAY] = HISTORIES(SIM_CUTS, 50),
    [PH_BREAK_MERGE] = HISTORIES(SIM_CUTS, 50),
    [PH_BREAK_NUMBER] = HISTORIES(SIM_CUTS, 50),
    [PH_BREAK_STREAM] = HISTORIES(SIM_CUTS | SIM_DELAYS, 0),
    [PH_BREAK_LEAVER_STAYS] = HISTORIES(SIM_LEAVES, 0),
    [PH_BREAK_MAIL] = HISTORIES(SIM_LEAVES | SIM_FLOODS, 0),
    [PH_BREAK_NEEDS] = HISTORIES(SIM_LEAVES | SIM_LOBBIES, 25),
    [PH_BREAK_WOKEN] = HISTORIES(SIM_PAUSES, 0),
    [PH_BREAK_MEMORY] = HISTORIES(SIM_CUTS, 50),
    [PH_BREAK_ROUTE_VIEW] = HISTORIES(SIM_CUTS, 50),
    [PH_BREAK_LOSSY_ACK] = HISTORIES(SIM_OOM | SIM_HUBS | SIM_LEAVES, 50),
    [PH_BREAK_CONFIRMED] = HISTORIES(0, 25),
    [PH_BREAK_STATE] = HISTORIES(SIM_STATES | SIM_LEAVES, 50),
    [PH_BREAK_OWN_STRATEGIES] = HISTORIES(SIM_OPTIONS | SIM_HUBS, 50),
    [PH_BREAK_STANDING] = HISTORIES(SIM_CRASHES | SIM_SEEDS, 100),
    [PH_BREAK_STOP_STAYS] = HISTORIES(SIM_CRASHES, 0),
    [PH_BREAK_BLANK] = HISTORIES(SIM_STATES, 5),
    [PH_BREAK_UNREAD] = HISTORIES(SIM_LEAVES, 5),
    [PH_BREAK_LAPSED] = HISTORIES(SIM_QUORUM, 50),
    [PH_BREAK_GRANTED] = HISTORIES(SIM_QUORUM, 50),
    [PH_BREAK_WAIVER] = TEST(RESTARTS, all_use_leases_while_one_member_does),
    [PH_BREAK_WAIVER_STORED] = TEST(RESTARTS, a_waiving_node_waits_for_the_leases_of_its_last_run),
    [PH_BREAK_JOINS] = HISTORIES(SIM_REFUSED, 50),
    [PH_BREAK_LACKS] = HISTORIES(SIM_LACKS, 50),
    [PH_BREAK_PERMIT] = HISTORIES(SIM_LACKS | SIM_CRASHES, 0),
    [PH_BREAK_GUIDED] = HISTORIES(SIM_EACH, 25),
    [PH_BREAK_BUSY] = HISTORIES(SIM_EACH, 25),
    [PH_BREAK_ACTIVE] = HISTORIES(SIM_EACH, 25),
    [PH_BREAK_WANTED] = HISTORIES(SIM_GOSSIP | SIM_CUTS | SIM_CRASHES, 50),
    [PH_BREAK_OWN_DISK] = HISTORIES(SIM_DISKS, 100),
    [PH_BREAK_SECOND_DISK] = HISTORIES(SIM_DISKS, 100),
    [PH_BREAK_ENDS_STORED] = HISTORIES(SIM_DISKS, 100),
    [PH_BREAK_KEEPS_ENDS] = TEST(STORAGE, a_forgotten_node_brings_no_stopped_plain_child_back),
    [PH_BREAK_COMPANY] = TEST(STORAGE, a_new_member_is_on_the_disks_of_others_before_it_works),
    [PH_BREAK_FOUNDED] = HISTORIES(SIM_DISKS, 100),
    [PH_BREAK_OWN_END] = HISTORIES(SIM_LEAVES, 50),
    [PH_BREAK_OBEYS] = HISTORIES(SIM_LEAVES, 50),
    [PH_BREAK_FIRST_SIGNAL] =
        TEST(ENDING, an_instance_obeys_although_it_leaves_a_second_signal_unread),
    [PH_BREAK_RETIRED] = TEST(WIRE, a_retired_incarnation_is_another_requester),
    [PH_BREAK_TERMINATES] = HISTORIES(SIM_LEAVES, 50),
    [PH_BREAK_HANDED_OVER] = HISTORIES(SIM_STATES | SIM_LEAVES, 50),
    [PH_BREAK_STARTS_ALONE] = TEST(RESTARTS, nodes_that_restart_behind_a_partition_run_nothing),
    [PH_BREAK_LEAVERS_VOTES] = TEST(VOTES, leavers_that_time_out_with_children_leave_a_quorum),
    [PH_BREAK_NO_ANSWER] = TEST(NO_PLACE, a_leaver_whose_strategy_fails_passes_its_states_on),
    [PH_BREAK_NOWHERE] = TEST(NO_PLACE, a_leaver_starts_no_child_where_its_strategy_allows_none),
    [PH_BREAK_STATE_ROOM] = TEST(LARGE, states_wait_for_a_node_that_stalls),
    [PH_BREAK_STATE_LINK] = TEST(LARGE, a_state_that_is_lost_behind_its_commit_is_logged),
    [PH_BREAK_GUIDED_DRAINED] = TEST(NO_PLACE, a_guided_child_starts_on_its_drained_node),
    [PH_BREAK_AFTER_STOP] = TEST(IN_ORDER, a_message_after_a_stop_goes_to_the_next_child),
    [PH_BREAK_ENDED_READER] = TEST(IN_ORDER, a_message_after_a_stop_goes_to_the_next_child),
    [PH_BREAK_END_ON_ARRIVAL] = TEST(ENDING, a_child_that_ends_as_it_arrives_has_ended),
    [PH_BREAK_END_BEFORE_COMMIT] = TEST(ENDING, a_process_that_ends_with_its_new_state_has_ended),
    [PH_BREAK_END_ON_DEPARTURE] =
        TEST(ENDING, a_child_that_holds_its_row_ends_although_its_next_instance_runs),
    [PH_BREAK_END_WITHOUT_ROW] = TEST(ENDING, a_child_that_moves_on_before_it_holds_its_row_ends),
    [PH_BREAK_SAVER_OVERLAPS] = TEST(PAIRS, a_child_that_crashes_after_its_first_save_has_ended),
    [PH_BREAK_REPLACED_CLAIM] = TEST(PAIRS, a_replaced_instance_claims_no_register),
    [PH_BREAK_DEFERRED_ROW] = TEST(ENDING, a_crashed_child_releases_its_row_to_a_waiting_holder),
    [PH_BREAK_ARRIVAL_ASKS] = TEST(ENDING, an_arrival_ends_if_its_child_crashes_and_begins_anew),
    [PH_BREAK_SECOND_CLAIM] = TEST(EARLY, a_lookup_claims_no_row_that_a_handle_holds),
    [PH_BREAK_EARLY_TIMER] = TEST(EARLY, a_sleeper_keeps_its_timer_if_its_claim_is_not_used),
    [PH_BREAK_EARLY_START] = TEST(EARLY, a_lookup_leaves_a_row_that_is_being_started),
    [PH_BREAK_HELD_END] = TEST(ENDING, an_end_in_a_database_counts_although_the_quorum_is_lost),
    [PH_BREAK_KILLED_HUB] = TEST(ENDING, a_child_obeys_a_hub_that_was_killed_during_its_start),
    [PH_BREAK_ROLLBACK_TIME] = TEST(ROLLBACK, it_takes_the_time_it_has),
    [PH_BREAK_REQUEST_ORDER] = TEST(IN_ORDER, a_start_follows_the_last_stop_of_a_batch),
    [PH_BREAK_EQUAL] = HISTORIES(0, 50),
    [PH_BREAK_MARK] = HISTORIES(SIM_DURABLE | SIM_SLEEP | SIM_CRASHES | SIM_LEAVES, 50),
    [PH_BREAK_NEW_ID] = TEST(DISKS, a_node_with_a_short_log_settles_no_claim),
    [PH_BREAK_LAST_RESORT] = TEST(DISKS, copies_from_before_a_lost_claim_are_kept),
    [PH_BREAK_NEW_CHILD] = TEST(IMPORTS, the_pair_is_damaged),
    [PH_BREAK_LOST_CLAIMS] = TEST(IMPORTS, all_claims_are_lost),
    [PH_BREAK_EARLY_HORIZON] = TEST(IMPORTS, the_importers_fail_before_their_registry_arrives),
    [PH_BREAK_NAME_IMPORTERS] = TEST(IMPORTS, the_news_of_a_death_names_the_importers),
    [PH_BREAK_LATER_IMPORT] = TEST(DISKS, short_logs_win_against_a_node_that_was_away),
    [PH_BREAK_CLAIM_AGAIN] = TEST(DISKS, a_claim_begins_again_when_its_copy_is_damaged),
    [PH_BREAK_COPY_AGAIN] = TEST(DISKS, a_damaged_copy_is_replaced_while_its_child_sleeps),
    [PH_BREAK_VERIFY] = TEST(DISKS, a_damaged_copy_is_replaced_while_its_child_sleeps),
    [PH_BREAK_BUDGET] = TEST(BUDGET, repair_keeps_few_sleepers_in_memory),
    [PH_BREAK_SIZE_FIRST] = TEST(BUDGET, a_returning_node_fetches_few_sleepers_at_a_time),
    [PH_BREAK_ERASURE_MARK] = TEST(BUDGET, an_erasure_continues_after_a_crash),
    [PH_BREAK_STALE_STATES] = TEST(BUDGET, stale_states_are_deleted_in_small_writes),
    [PH_BREAK_CACHE_SETTLES] = TEST(CACHE, a_cache_settles_no_claim),
    [PH_BREAK_CACHE_BACKUP] = TEST(BACKUP, a_cache_enters_no_backup),
    [PH_BREAK_CACHE_DIGEST] = TEST(CACHE, damaged_cached_records_never_become_a_copy),
    [PH_BREAK_CACHE_REWRITE] = TEST(CACHE, a_rewrite_of_the_storage_ends_a_cache_in_memory),
    [PH_BREAK_CACHE_STOP] = TEST(CACHE, a_cache_ends_with_its_child),
    [PH_BREAK_CACHE_EXPIRY] = TEST(CACHE, an_unused_cache_is_removed),
    [PH_BREAK_SLEEPERS_LAST] = TEST(BUDGET, the_row_of_an_awake_or_called_child_goes_first),
    [PH_BREAK_STREAM_DIGEST] = TEST(BUDGET, a_stream_that_lacks_a_record_makes_no_copy),
    [PH_BREAK_EVICT] = TEST(SLEEP, a_state_leaves_memory_once_it_is_stored),

    [PH_BREAK_AHEAD] = TEST(AHEAD, callers_do_not_wait_for_records_when_the_owner_leaves),
    [PH_BREAK_FOLLOW] = TEST(AHEAD, changes_follow_the_records_that_were_copied_ahead),
    [PH_BREAK_CACHE_SIZE] = TEST(AHEAD, a_deleted_record_that_the_slices_miss_stays_deleted),
    [PH_BREAK_CAUGHT_UP] = TEST(AHEAD, a_returning_node_gets_an_awake_child_once_it_has_caught_up),
    [PH_BREAK_STAND_IN] = TEST(AHEAD, another_node_stands_in_for_a_home_that_catches_up),
    [PH_BREAK_STAND_IN_ONCE] = TEST(AHEAD, a_child_goes_home_if_its_stand_in_gives_it_back),
    [PH_BREAK_FEED_LEAVER] = TEST(AHEAD, a_leaving_second_outlasts_a_feed_that_hangs),
    [PH_BREAK_FEED_DRAIN] = TEST(AHEAD, a_drain_that_times_out_waits_for_no_feed),
    [PH_BREAK_FEED_QUEUE] = TEST(AHEAD, feeds_to_a_late_peer_are_given_up_together),
    [PH_BREAK_SILENT_SOURCE] = TEST(AHEAD, the_other_node_sends_the_copy_if_the_source_breaks_off),
    [PH_BREAK_ONE_SOURCE] = TEST(AHEAD, a_new_owner_gets_one_copy_and_sends_none_back),
    [PH_BREAK_RENEW] = TEST(AHEAD, a_new_owner_gets_one_copy_and_sends_none_back),

    [PH_BREAK_SAVED] = TEST(CLAIMS, a_reply_waits_for_the_second_node),
    [PH_BREAK_READS] = TEST(CLAIMS, a_read_waits_for_earlier_writes),
    [PH_BREAK_READ_CHECK] = TEST(CLAIMS, a_replaced_instance_answers_no_read),
    [PH_BREAK_CLAIM_FENCE] = TEST(CLAIMS, a_claim_fences_the_previous_owner),
    [PH_BREAK_CLAIM_STORED] = TEST(CLAIMS, a_vote_survives_a_crash),
    [PH_BREAK_MAJORITY] = TEST(CLAIMS, a_claim_needs_a_majority),
    [PH_BREAK_OWN_VOTE] = TEST(ROSTER, a_leaver_outside_the_roster_has_no_vote_for_its_own_claim),
    [PH_BREAK_LEAVER_CLAIMS] = TEST(ROSTER, a_leaver_outside_the_roster_commits_a_write),
    [PH_BREAK_HIGHEST] = TEST(CLAIMS, the_copy_of_the_highest_epoch_wins),
    [PH_BREAK_PAIR] = TEST(CLAIMS, a_child_waits_for_its_pair_and_names_it),
    [PH_BREAK_RETIRE] = TEST(CLAIMS, copies_outlive_a_claim_that_never_commits),
    [PH_BREAK_NEW_SECOND] = TEST(CLAIMS, a_minority_cannot_replace_the_second_node),
    [PH_BREAK_GO_ON] = TEST(CLAIMS, an_owner_that_claims_again_is_fenced_by_a_later_copy),
    [PH_BREAK_IDENTITY] = TEST(CLAIMS, an_emptied_node_does_not_vote_as_its_predecessor),
    [PH_BREAK_STOP] = TEST(STARTS, a_stop_deletes_the_state),
    [PH_BREAK_END] = TEST(STARTS, the_end_of_a_child_deletes_its_state),
    [PH_BREAK_SPEC] = TEST(STARTS, a_changed_static_spec_keeps_an_imported_state),
    [PH_BREAK_START_STAYS] = TEST(STARTS, a_start_that_times_out_is_not_withdrawn),
    [PH_BREAK_AGREE] = TEST(ROSTER, a_later_proposer_completes_the_accepted_roster),
    [PH_BREAK_DEAD_VOTERS] = TEST(ROSTER, a_loss_is_reported_when_a_majority_dies_during_a_round),
    [PH_BREAK_FREEZE] = TEST(ROSTER, a_voter_takes_no_claim_after_its_promise),
    [PH_BREAK_TABLE] = TEST(ROSTER, a_new_roster_has_the_claims_that_its_proposer_missed),
    [PH_BREAK_SAME_ROSTER] = TEST(ROSTER, a_node_with_an_older_roster_does_not_vote),
    [PH_BREAK_PURGE] = TEST(ROSTER, a_stopped_child_stays_deleted_after_its_tombstone_is_purged),
    [PH_BREAK_LEAVE] = TEST(ROSTER, a_leaving_node_waits_until_its_replicas_have_moved),
    [PH_BREAK_LEAVE_LEASES] = TEST(ROSTER, a_leaving_replica_outlasts_the_leases_of_a_lost_owner),
    [PH_BREAK_LEAVE_VIEW] = TEST(ROSTER, a_leaving_replica_hands_over_once_a_silent_owner_is_down),
    [PH_BREAK_ENDED_CLAIM] = TEST(STOPS, a_node_that_was_paused_brings_back_no_stopped_child),
    [PH_BREAK_FOUND] = TEST(FOUNDING, an_empty_node_waits_for_the_nodes_that_it_is_to_join),
    [PH_BREAK_LAST_VOTER] = TEST(MAJORITY, the_last_member_goes_on_after_graceful_leaves),
    [PH_BREAK_OWN_DENIALS] = TEST(MAJORITY, a_minority_runs_and_denies_plain_children),
    [PH_BREAK_EXACT_STOPS] =
        TEST(MAJORITY, a_stop_that_has_missed_the_end_of_its_child_does_not_succeed),
    [PH_BREAK_TWO_SAVERS] = TEST(MAJORITY, of_two_starts_the_one_that_has_saved_stays),
    [PH_BREAK_MISSED_SAVE] =
        TEST(MAJORITY, a_stop_by_a_minority_that_has_missed_the_first_save_is_reported),
    [PH_BREAK_ROSTER_KEEPS_ENDS] =
        TEST(MAJORITY, forgetting_a_node_during_a_partition_brings_no_stopped_child_back),
    [PH_BREAK_SILENT_TARGETS] =
        TEST(FOUNDING, a_node_that_restarts_while_it_is_cut_off_founds_no_cluster),
    [PH_BREAK_SEED_WAITS] = TEST(FOUNDING, an_empty_seed_waits_for_the_nodes_that_join_it),
    [PH_BREAK_OWN_SEEDS] = TEST(FOUNDING, nodes_outside_the_join_list_make_no_majority),
    [PH_BREAK_LOST_MEMBERS] =
        TEST(FOUNDING, of_a_partition_only_the_majority_founds_whatever_the_founding_size),
    [PH_BREAK_KEEP_LOST] =
        TEST(FOUNDING, of_a_partition_only_the_majority_founds_whatever_the_founding_size),
    [PH_BREAK_FOUND_AGAIN] =
        TEST(FOUNDING, a_minority_does_not_replace_a_founder_whose_roster_it_has_missed),
    [PH_BREAK_GUESTS] = TEST(GUESTS, a_server_goes_on_after_a_guest_has_crashed),
    [PH_BREAK_FIRST_MAJORITY] =
        TEST(FIRST, a_minority_gets_no_first_roster_and_names_the_absent_nodes),
    [PH_BREAK_FIRST_FORKS] = TEST(FIRST, a_fork_is_reported_and_kept),
    [PH_BREAK_FIRST_ENDS] = TEST(FIRST, a_child_whose_start_has_ended_stays_stopped),
    [PH_BREAK_CLUSTER] = TEST(FOUNDING, two_established_clusters_refuse_each_other),
    [PH_BREAK_MISSED_CLUSTER] =
        TEST(FOUNDING, a_single_node_keeps_its_states_if_others_have_founded_without_it),
    [PH_BREAK_HEAL_IN_MEMORY] =
        TEST(FOUNDING, without_a_storage_the_younger_of_two_established_clusters_gives_way),
    [PH_BREAK_CHOICE] = TEST(FOUNDING, a_restarted_node_returns_to_its_own_of_two_clusters),
    [PH_BREAK_LIVE_RIVAL] =
        TEST(OBSERVER, a_paused_observer_follows_a_cluster_that_has_replaced_its_own),
    [PH_BREAK_CLONE] = TEST(OPERATOR, a_copy_of_a_running_members_storage_is_marked),
    [PH_BREAK_BACKUP_ROSTER] = TEST(BACKUP, an_emptied_and_an_outdated_node_are_not_current),
    [PH_BREAK_BACKUP_VOTERS] = TEST(BACKUP, the_snapshots_overlap_every_majority),
    [PH_BREAK_BACKUP_SETTLED] = TEST(BACKUP, a_lazy_node_settles_only_what_it_has_witnessed),
    [PH_BREAK_RESTORE_APART] = TEST(BACKUP, restored_nodes_refuse_a_survivor),
    [PH_BREAK_RESTORE_FOUNDERS] = TEST(BACKUP, nodes_that_are_restored_again_refuse_their_cluster),
    [PH_BREAK_RESTORE_EMPTY] = TEST(BACKUP, empty_nodes_wait_for_the_founders),
    [PH_BREAK_RESTORE_LATE] = TEST(BACKUP, a_cluster_that_was_complete_admits_no_late_founder),
    [PH_BREAK_RESTORE_MARK] = TEST(BACKUP, marked_nodes_serve_nothing_until_all_have_loaded),
    [PH_BREAK_RESTORE_ORIGINAL] =
        TEST(BACKUP, a_single_original_does_not_give_way_to_a_restored_cluster),
    [PH_BREAK_REMINDER] = TEST(OPERATOR, an_old_forget_does_not_hit_the_replacement),
    [PH_BREAK_RENAMED] = TEST(OPERATOR, a_node_that_was_away_does_not_give_up_a_renamed_storage),
    [PH_BREAK_REPAIRED] = TEST(OPERATOR, disks_are_replaced_as_fast_as_readiness_allows),
    [PH_BREAK_REPORT] = TEST(LOSSES, a_forgotten_pair_is_reported_by_hook_log_and_metric),
    [PH_BREAK_FORGET] = TEST(LOSSES, a_node_that_was_down_learns_who_was_forgotten),
    [PH_BREAK_TABLE_NAMES] = TEST(LOSSES, a_pair_that_was_never_met_dies_when_its_names_return),
    [PH_BREAK_UNNAMED] = TEST(LOSSES, voters_whose_names_are_unknown_can_be_forgotten),
    [PH_BREAK_AFTER_LOSS] = TEST(LOSSES, an_owner_is_fenced_by_a_later_pair_that_is_lost),
    [PH_BREAK_UNSURE] = TEST(LOSSES, lazy_disks_are_awaited_together_and_their_loss_is_reported),
    [PH_BREAK_OP_STORED] = TEST(STORAGE, an_acknowledged_start_is_on_disk),
    [PH_BREAK_FELLOW_STORED] =
        TEST(STORAGE, a_new_member_is_on_the_disks_of_others_before_it_works),
    [PH_BREAK_OLD_HUB] = TEST(OPS, a_failed_start_is_repeated_once_its_requester_has_ended),
    [PH_BREAK_TWO_STARTS] = TEST(OPS, a_withdrawn_start_leaves_the_acknowledged_one),
    [PH_BREAK_SWEEP_FIRST] = TEST(ENDS, new_ranges_apply_to_a_row_before_it_gets_another_start),
    [PH_BREAK_RANGES_FIRST] = TEST(ENDS, a_start_waits_for_the_ranges_of_its_sender),
    [PH_BREAK_PREVIOUS_END] = TEST(ENDS, a_start_is_sent_with_the_ends_of_its_predecessors),
    [PH_BREAK_AGAIN] = TEST(ORDER, a_stop_of_an_earlier_view_ends_nothing),
    [PH_BREAK_TOMBSTONE] = TEST(ORDER, a_stop_of_an_earlier_view_ends_nothing),
    [PH_BREAK_ASK] = TEST(ROUTE, an_unknown_id_is_asked_of_its_arbiter),
    [PH_BREAK_FENCE] = TEST(MOVE, unread_messages_go_with_the_child),
    [PH_BREAK_TOPIC_UNLISTED] = TEST(TOPICS, a_node_that_connects_after_the_request_is_heard_once),
    [PH_BREAK_TOPIC_RELAY_PEERS] =
        TEST(TOPICS, the_relay_waits_for_a_node_that_the_target_does_not_see_yet),
    [PH_BREAK_TOPIC_LOST_MARK] = TEST(TOPICS, a_mark_that_is_lost_with_a_link_doubles_nothing),
    [PH_BREAK_TOPIC_LOST_LIST] = TEST(TOPICS, a_list_that_is_lost_with_a_link_doubles_nothing),
    [PH_BREAK_TOPIC_LATE] = TEST(TOPICS, a_link_that_is_stalled_beyond_the_move_doubles_nothing),
    [PH_BREAK_TOPIC_LOST_NODE] =
        TEST(TOPICS, a_node_that_the_relay_loses_before_the_request_is_heard_once),
    [PH_BREAK_TOPIC_LEAVERS] =
        TEST(TOPICS, a_node_that_has_come_and_left_is_heard_once_after_two_moves),
    [PH_BREAK_ROAMS] = TEST(BALANCER, a_newcomer_without_their_module_moves_no_children),
};
