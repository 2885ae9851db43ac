/* Deliberate breakages: with -DPH_BREAKABLE one of them can be chosen, and the simulator or a C
 * test must notice it (make sim-breakages; spec/core/sim/broken.c says which). Otherwise they are
 * constant false, and no code.
 *
 *   X(flag, what is switched off, what goes wrong then) */
#ifndef PH_BASE_BROKEN_H
#define PH_BASE_BROKEN_H

/* clang-format off */
#define PH_BREAKAGES(X) \
  X(TOMBSTONE, "tombstones go at once", "a child that was there is `not_found`") \
  X(SECOND_HOLDER, "an answer waits for no second node", "an answer that one node alone knows") \
  X(SNAPSHOT, "an old snapshot's facts stand beside the new one's", "no rest after a heal") \
  X(WITHDRAWAL, "an error answer withdraws nothing", \
    "a child lives whose start was answered with an error") \
  X(MARK, "a change leaves the sleep mark", "a timer of a sleeper never fires") \
  X(EVICT, "a state leaves memory before the storage has it", "a sleeper wakes with an old state") \
  X(BUDGET, "background copies wait for no room", "repair reads all sleepers into memory") \
  X(SIZE_FIRST, "a dormant claim fetches copies of any size", \
    "a new node has all of its sleepers in memory") \
  X(ERASURE_MARK, "records that wait for their erasure have no mark", \
    "a storage does not open after a crash") \
  X(STALE_STATES, "a transfer drops any amount of states at once", \
    "one write deletes most of a storage") \
  X(CACHE_SETTLES, "a cache settles a claim", "a child starts without its state") \
  X(CACHE_BACKUP, "a backup reads cached records", "a deleted row is restored") \
  X(CACHE_DIGEST, "cached records are used without the sender's digest", "a copy lacks a record") \
  X(CACHE_REWRITE, "a cache outlasts a rewrite of the storage", "a copy is not on disk") \
  X(CACHE_STOP, "a cache outlasts its child", "the rows of a stopped child stay on disk") \
  X(CACHE_EXPIRY, "an unused cache stays", "the disk fills up") \
  X(SLEEPERS_LAST, "dirty rows of sleepers are urgent", "a failover waits for all sleepers") \
  X(STREAM_DIGEST, "records are sent from the storage unchecked", "a new replica lacks rows") \
  X(AHEAD, "nothing is copied ahead of a planned claim", "callers wait for all records") \
  X(FOLLOW, "a feed forwards no changes", "callers wait for the records that have changed") \
  X(CACHE_SIZE, "slices of a cache count as all of it", "a deleted record returns after a restart") \
  X(CAUGHT_UP, "a node gets awake children while it catches up", "callers wait for its repairs") \
  X(STAND_IN, "no node stands in for one that catches up", "callers wait for its repairs") \
  X(STAND_IN_ONCE, "a stand-in is asked again and again", "a child does not start") \
  X(FEED_LEAVER, "a leaving second does not wait for a feed", "a state has one copy") \
  X(FEED_DRAIN, "feeds go on after the timeout of a drain", "a drained node has children") \
  X(FEED_QUEUE, "each feed waits for a late peer in turn", "a drain takes hours") \
  X(SILENT_SOURCE, "a claim waits for a copy that has broken off", "a child does not start") \
  X(ONE_SOURCE, "both nodes of a pair send their copy", "a move sends all records twice") \
  X(RENEW, "a second is sent the records that it has", "a move sends all records twice") \
  X(FENCE, "a move waits for no acknowledgement", "an accepted message is lost") \
  X(RELAY, "nothing is passed on for others", "nodes that are connected have different views") \
  X(MERGE, "each of two holders takes the other one for the one that stays", \
    "a child stops, and no better one runs") \
  X(NUMBER, "a holder of another start's number goes on", "no rest after a heal") \
  X(VIEW, "a start waits for no view to be agreed on", \
    "a child begins before all act on one view") \
  X(ENDED, "a number that has ended may live again", "a stopped child lives") \
  X(TWO_STARTS, "of two live starts the smaller one ends at once", "no rest after a heal") \
  X(SWEEP_FIRST, "a start may join a row that is yet to be compared with new ranges", \
    "a child that was stopped and started again is gone") \
  X(RANGES_FIRST, "changes may overtake the ranges of their sender", \
    "a child that was stopped and started again is gone") \
  X(PREVIOUS_END, "a start is sent without the ends of the previous ones", \
    "a child that was stopped and started again is gone") \
  X(SETTLED, "a requester denies a start that it has answered, when the child fails", \
    "a started child is gone") \
  X(BACKOFF, "a first start that failed waits for its requester, though that has gone", \
    "no rest after a heal") \
  X(STARTING, "a start under way is not told", "a child begins on two nodes of one view") \
  X(HOLDER, "a start looks for no other holder", "a child begins on two nodes of one view") \
  X(STATIC, "a proposal revives what was stopped", "no rest after a heal") \
  X(STREAM, "a relayed stream goes on over another path, with a gap", \
    "nodes that are connected have different views") \
  X(LEAVER_STAYS, "the ring keeps nodes that leave", "an accepted message is lost") \
  X(MAIL, "unread messages by id end with the process", "an accepted message is lost") \
  X(NEEDS, "so do calls that need their child", "a guest cannot enter a lobby") \
  X(WOKEN, "a node that was stopped trusts its old view", "a child begins beside one that runs") \
  X(MEMORY, "waiting routes are not freed", "the world ends with allocations left") \
  X(ASK, "an id that is unknown here is unknown, without a question to its arbiter", \
    "a started child is not found") \
  X(AGAIN, "a repeated stop does not find what it has ended", \
    "a child that was there is `not_found`") \
  X(METADATA, "metadata is not told to others", "a child has lost its metadata") \
  X(OLD_HUB, "a hub that has ended may still settle its starts, while its node stays", \
    "a started child is gone") \
  X(ROUTE_VIEW, "a message that waits for a holder stays there in another view", \
    "no rest after a heal") \
  X(LOSSY_ACK, "what was lost for lack of memory is acknowledged", \
    "an answer that one node alone knows") \
  X(CONFIRMED, "the second holder is not told that a start was confirmed", \
    "no rest after a heal") \
  X(OWN_STRATEGIES, "each hub goes by its own strategies", "no rest after a heal") \
  X(STANDING, "a node forgets what it was to join once that has answered", \
    "no rest after a heal") \
  X(OLD_LIST, "a list of static children does not go to members that have an older one", \
    "a child does not run as the highest list says") \
  X(LEFT_OUT, "children go on that a newer list lacks", \
    "a child does not run as the highest list says") \
  X(STOP_STAYS, "a stopped static child stays so when a list changes its spec", \
    "a child does not live, though nobody has stopped it since") \
  X(STATE, "the state of a child that moves is dropped between PREPARED and COMMIT", \
    "a child has forgotten messages") \
  X(BLANK, "an instance whose state has yet to come ends in good order", \
    "a child saves an empty state") \
  X(UNREAD, "children of the last node do not read what is left", \
    "an accepted message is lost") \
  X(LAPSED, "a lease is not checked after a pause", \
    "a child goes on beside a later instance") \
  X(WAIVER, "a hub does without leases beside a member that relies on them", \
    "two instances run at once") \
  X(WAIVER_STORED, "a storage goes on saying that its node grants no lease", \
    "two instances run at once after a restart") \
  X(GRANTED, "a lease is granted twice: nobody waits until that of a lost node is over", \
    "a child goes on beside a later instance") \
  X(JOINS, "a hub takes itself for alone before its node has joined the others", \
    "a process that is refused for its name starts children") \
  X(LACKS, "a running child moves to a node that has not said that it has the start function", \
    "a child stops for a node that lacks its start function") \
  X(PERMIT, "an arbiter permits a start again before the first permit is back", \
    "no rest after a heal") \
  X(GUIDED, "a guided child starts elsewhere while its node is away", \
    "a child is not where it belongs") \
  X(ROAMS, "the load balancer places children that run anew", \
    "a child stops that is not to move") \
  X(BUSY, "the load balancer gives busy nodes as many children as idle ones", \
    "an idle node gets no more than its part") \
  X(ACTIVE, "an instance is active before the others know", \
    "two instances are active in one view") \
  X(WANTED, "changes that do not come through others are not asked for", \
    "no rest after a heal") \
  X(SAVED, "a write is committed before the second node has it", \
    "a count that was told is lost with a node") \
  X(READS, "an answer that changes nothing waits for no commit", "a child has forgotten a count") \
  X(OWN_DISK, "a commit does not wait for the owner's disk", \
    "a count that was told is on too few disks") \
  X(SECOND_DISK, "nor for that of the second node", "a count that was told is on too few disks") \
  X(SAME_ROSTER, "claims count votes from another roster", \
    "a history is not linearizable") \
  X(CLAIM_STORED, "a vote for a claim does not wait for the disk", \
    "a history is not linearizable") \
  X(LEAVE, "a node leaves before its replicas have moved", \
    "a history is not linearizable") \
  X(LEAVE_LEASES, "a leaver gives up while a lost node may have leases", "a state is lost") \
  X(LEAVE_VIEW, "a leaver does not try its handover again in a new view", "a state is lost") \
  X(ENDED_CLAIM, "a returning node wins a claim for an ended start", "a stopped child runs") \
  X(PAIR, "a claim does not wait for the pair of an earlier one", \
    "a history is not linearizable") \
  X(READ_CHECK, "a read does not check the fence", \
    "a history is not linearizable") \
  X(FREEZE, "claims go on while the roster changes", \
    "a history is not linearizable") \
  X(TABLE, "a new roster lacks the claims of its voters", \
    "a history is not linearizable") \
  X(CLAIM_FENCE, "the second accepts writes of any epoch", "a replaced owner commits a write") \
  X(MAJORITY, "a claim needs only its second", "a minority commits a write") \
  X(OWN_VOTE, "a claimant outside the roster counts its own vote", "a minority commits a write") \
  X(LEAVER_CLAIMS, "a leaving node claims only if it is a voter", "a first save never returns") \
  X(HIGHEST, "a claim continues from the first copy that it finds", \
    "an acknowledged write is lost") \
  X(RETIRE, "a claim retires earlier ones before its first write", \
    "an acknowledged write is lost") \
  X(NEW_SECOND, "an owner replaces its second without a majority", "a minority commits a write") \
  X(GO_ON, "an owner that claims again ignores later copies", \
    "an acknowledged write is overwritten") \
  X(AFTER_LOSS, "an owner continues although a later pair is lost", \
    "a write from before a loss commits after it") \
  X(STOP, "a stop writes no tombstone", "a new start has the state of a stopped child") \
  X(END, "the end of a child writes no tombstone", "a new start has the state of an ended child") \
  X(SPEC, "a changed static spec does not inherit the state", "an acknowledged write is lost") \
  X(START_STAYS, "a requester withdraws a durable start that has timed out", \
    "an acknowledged write is lost") \
  X(IDENTITY, "a member is identified by its name", "an acknowledged write is lost") \
  X(FORGET, "the deaths of members are not passed on", "a child waits for forgotten nodes") \
  X(AGREE, "a proposer ignores the roster that a voter has accepted", \
    "two majorities commit writes") \
  X(DEAD_VOTERS, "a round for the next roster ignores the deaths of its voters", \
    "a loss is not reported") \
  X(PURGE, "a node with an older roster keeps its table", "a stopped child comes back") \
  X(FOUND, "founding does not wait for the join list", "an empty node answers from a fresh state") \
  X(LAST_VOTER, "a roster keeps a member that leaves the last one alone", \
    "children wait after a graceful stop") \
  X(OWN_DENIALS, "every hub with a roster denies only with a majority", \
    "a request for a plain child times out") \
  X(EXACT_STOPS, "without a quorum strategy, a stop succeeds if its start has ended somehow", \
    "two stops of one child succeed") \
  X(TWO_SAVERS, "one of two starts ends before their claims are known", "a saved value is lost") \
  X(MISSED_SAVE, "a start that ends without a tombstone reports nothing", \
    "a saved value is lost silently") \
  X(ROSTER_KEEPS_ENDS, "a forgotten node's ended starts are forgotten, though there is a roster", \
    "a stopped child runs") \
  X(SILENT_TARGETS, "silent targets of the join list do not count against a majority", \
    "a restarted node founds a second cluster") \
  X(OWN_SEEDS, "a member need not reach a majority of its own join list", \
    "both sides of a partition found a cluster") \
  X(LOST_MEMBERS, "lost members do not count against a majority", \
    "both sides of a partition found a cluster") \
  X(KEEP_LOST, "a minority gives lost members up", "both sides of a partition found a cluster") \
  X(FOUND_AGAIN, "a minority replaces a lost founder", "an acknowledged write is dropped") \
  X(MISSED_CLUSTER, "a single node gives way to nodes that have not waited for it", \
    "the older states are dropped") \
  X(HEAL_IN_MEMORY, "clusters without a storage refuse each other", "a partition never heals") \
  X(GUESTS, "a member without a storage gets a vote", "states wait for a script that has exited") \
  X(FIRST_MAJORITY, "a minority votes for a first roster", "one cluster has two rosters") \
  X(FIRST_FORKS, "a first roster drops forks like ancestors", "a fork is lost silently") \
  X(FIRST_ENDS, "a first roster keeps the claims of ended starts", "a stopped child runs again") \
  X(CLUSTER, "members of different clusters admit each other", "a cluster loses its child") \
  X(CHOICE, "a new node enters the first of two clusters that greets it", \
    "a rolling restart loses all states") \
  X(CLONE, "a copy of a member's storage is admitted", "two nodes vote as one") \
  X(BACKUP_ROSTER, "a backup trusts the strategy's quorum", \
    "a backup lacks acknowledged writes") \
  X(BACKUP_VOTERS, "a backup may leave out any number of snapshots", \
    "a backup lacks a child") \
  X(BACKUP_SETTLED, "a backup trusts a lazy disk after a crash", \
    "a backup lacks acknowledged writes") \
  X(RESTORE_APART, "a restored storage joins any cluster", \
    "states fall back or begin empty") \
  X(RESTORE_FOUNDERS, "a restored storage joins a used cluster of its file", \
    "old states replace lost ones") \
  X(RESTORE_EMPTY, "empty nodes found a cluster with a restored one", \
    "a state begins empty") \
  X(RESTORE_LATE, "a late founder joins a cluster that has been complete", \
    "a return to the backup is undone") \
  X(RESTORE_MARK, "a node with an unfinished restore runs children", "a state begins empty") \
  X(RESTORE_ORIGINAL, "a restored cluster merges with the original", \
    "two histories are mixed") \
  X(REMINDER, "a reminder of a forgotten node applies to its name", \
    "the node's replacement is given up") \
  X(RENAMED, "a node that was away gives a storage up for its old name", \
    "a renamed node loses its copies") \
  X(REPAIRED, "a new node is ready while states have one copy", "an acknowledged write is lost") \
  X(NEW_ID, "a storage that lacks synced writes keeps its id", "an acknowledged write is lost") \
  X(LAST_RESORT, "an import is dropped for a claim whose nodes are gone", \
    "the only copy of a state is thrown away") \
  X(NEW_CHILD, "a new child waits for absent nodes with imports", \
    "no child can be created, although a majority is up") \
  X(LOST_CLAIMS, "a child without a claim counts as new, although claims were lost", \
    "a child starts without its state") \
  X(EARLY_HORIZON, "a horizon counts before the importer's registry has arrived", \
    "a child starts without its state") \
  X(NAME_IMPORTERS, "a node hears of a death, but not of the successor's imports", \
    "a child starts without its state") \
  X(TABLE_NAMES, "a table is copied without the names of its peers", "a child waits for ever") \
  X(UNNAMED, "a peer whose name is unknown cannot be forgotten", "a child waits for ever") \
  X(LATER_IMPORT, "after a loss, an old copy wins against a later import", \
    "a child continues from an old state") \
  X(CLAIM_AGAIN, "a claim goes on after its node has dropped a damaged copy", \
    "an acknowledged write is lost") \
  X(COPY_AGAIN, "a second does not ask for a copy that it has lost", "a state keeps one copy") \
  X(VERIFY, "stored copies are not verified", "a state is lost with its only intact copy") \
  X(REPORT, "losses are not reported", "a state is lost silently") \
  X(UNSURE, "a lazy disk is trusted after a crash", "an acknowledged write is lost silently") \
  X(OP_STORED, "starts and stops are answered before they are on disk", \
    "a started child is gone, or a stopped one runs") \
  X(ENDS_STORED, "ended starts are not on disk", "a stopped child runs") \
  X(KEEPS_ENDS, "a forgotten node's ended starts are forgotten, though there are disks", \
    "a stopped child runs") \
  X(COMPANY, "a hub works with what its disk has, whoever is away", "a stopped child runs") \
  X(FELLOW_STORED, "a node may go on alone before the others' disks know of it", \
    "a stopped child runs") \
  X(FOUNDED, "a new node works with the rows of one that waits for others", \
    "a stopped child runs") \
  X(OWN_END, "an exit during a move counts as obeying the hub", \
    "a child that has ended for good runs again") \
  X(OBEYS, "an exit after the hub's signal counts as the child's own", "a started child is gone") \
  X(FIRST_SIGNAL, "an instance that leaves a later signal unread has ended by itself", \
    "a started child is gone") \
  X(RETIRED, "a node takes the starts of its former incarnation for its own", \
    "the registries differ") \
  X(TERMINATES, "the hub's signal undoes an end that has begun", \
    "a child that has ended for good runs again") \
  X(HANDED_OVER, "an instance speaks for its child after it has handed over its state", \
    "a started child is gone") \
  X(NO_ANSWER, "a leaver keeps a state for which its strategy has failed", "a state is lost") \
  X(NOWHERE, "a leaver takes an empty answer for a failure of its strategy", \
    "a child runs on a node that its strategy excludes") \
  X(STATE_ROOM, "a state is sent although the link's queue is full", "the connection is closed") \
  X(STATE_LINK, "a state counts as received although its link has broken", \
    "a state is lost silently") \
  X(GUIDED_DRAINED, "a guided child does not start on a drained node", "a child does not start") \
  X(AFTER_STOP, "a message may go to a child that its node has asked to stop", \
    "a message for the next child of that id is lost") \
  X(ENDED_READER, "a message may go to an instance whose start is known to have ended", \
    "a message for the next child of that id is lost") \
  X(END_ON_ARRIVAL, "a child that ends right after its move does not release its old node", \
    "a finished job runs again") \
  X(END_BEFORE_COMMIT, "a plain process that finishes with its new state has refused that state", \
    "a finished job runs again") \
  X(END_ON_DEPARTURE, "the end of a child is dropped because it was arriving on another node", \
    "a finished job runs again") \
  X(END_WITHOUT_ROW, "the next instance runs beside one that waits for its row, and may end", \
    "a finished job runs again") \
  X(SAVER_OVERLAPS, "a hot move goes on although the child has begun to save", \
    "a finished job runs again") \
  X(REPLACED_CLAIM, "an instance that a hot move has replaced claims the register", \
    "a finished job runs again") \
  X(DEFERRED_ROW, "a child that defers its start to another holder keeps its row", \
    "a child does not start") \
  X(ARRIVAL_ASKS, "an arriving instance does not notice that its child has begun anew", \
    "an unlisted instance remains") \
  X(HELD_END, "a node without a quorum releases the row of a child that has ended", \
    "a finished job runs again") \
  X(SECOND_CLAIM, "a lookup claims a row beside a handle of its session", \
    "a row is released while its child runs") \
  X(EARLY_TIMER, "an unused early claim leaves its child asleep", "a timer of a sleeper never fires") \
  X(EARLY_START, "a lookup claims a row that is being started", \
    "a child runs whose start was answered with an error") \
  X(KILLED_HUB, "a child that was starting when its hub was killed ends of its own accord", \
    "a temporary child is gone, although it has only obeyed") \
  X(ROLLBACK_TIME, "a rollback has only the time limit of the starts", \
    "a start fails while the children of its rollback still run") \
  X(REQUEST_ORDER, "a request may begin before an earlier one for its id", \
    "a child that was stopped and started again is gone") \
  X(GRACE, "no child waits for a lost node", "a short partition restarts children") \
  X(BLOCKER, "a child that has blocked its node is placed as usual", "it blocks the next node") \
  X(TOPIC_UNLISTED, "a relay collects from unlisted nodes", "messages arrive twice") \
  X(TOPIC_RELAY_PEERS, "a relay lists only the target's peers", "messages are lost") \
  X(TOPIC_LOST_MARK, "a relay drops nothing after a lost mark", "messages arrive twice") \
  X(TOPIC_LOST_LIST, "a target drops nothing after a lost list", "messages arrive twice") \
  X(TOPIC_LATE, "a target skips nothing after a gap", "messages arrive twice") \
  X(TOPIC_LOST_NODE, "a relay does not list nodes that it has lost", "messages arrive twice") \
  X(TOPIC_LEAVERS, "a fed relay does not list nodes that have left", "messages arrive twice") \
  X(LEAVERS_VOTES, "the quorum depends on leavers until their children have gone", \
    "the quorum is lost for good") \
  X(STARTS_ALONE, "a starting hub counts only the nodes that it has met", \
    "a restarted node runs all children behind a partition") \
  X(SEED_WAITS, "a node founds a cluster alone before others can have dialled it", \
    "an acknowledged write is dropped") \
  X(LIVE_RIVAL, "an observer takes a cluster for the rival of one that has ended", \
    "the observer refuses the only cluster") \
  X(EQUAL, "a version must be newer where an equal one would do (> for >=)", \
    "a start has no answer")
/* clang-format on */

#define PH__BREAK(flag, off, shows) PH_BREAK_##flag,
enum { PH_BREAK_NOTHING, PH_BREAKAGES(PH__BREAK) PH_BREAK_COUNT };

#ifdef PH_BREAKABLE
extern int ph_broken;
#define PH_BROKEN(x) (ph_broken == PH_BREAK_##x)
#else
#define PH_BROKEN(x) false
#endif

#endif
