/* Rare states: what the core notes (ph_note), and what a crash interrupts. */
#include "sim.h"

/* all that are known; one that is never met over many seeds is a hole in the histories */
static const char *const known[] = {
    /* cluster */
    "a stale or double incarnation is refused",
    "an old link is probed for a newcomer",
    "a newer incarnation is heard of",
    "a relay is used",
    "a relay drops a piece",
    "a stream begins a new epoch",
    /* requests */
    "a leaver gives up a start",
    "a child of the last node leaves messages unread",
    "a start is withdrawn while its child runs",
    "a start is withdrawn while it is under way",
    "a start is withdrawn that nobody serves",
    "a start is placed again",
    SIM_HOMELESS,
    "a child begins elsewhere",
    "children wait for a lost node",
    "a grace period ends",
    "a child has blocked its node",
    "a list starts a static child",
    "a list replaces a static child",
    "a list ends a static child",
    "a stop meets a younger start",
    "a stop ends what its arbiter did not know",
    "a request goes to another arbiter",
    "a request waits for one view",
    "an ended number is asked for again",
    "a number is denied by its requester",
    "another second holder is asked",
    "changes that came through others are asked for",
    "a first start has failed, and its requester has gone",
    /* quorums */
    "leases are waived",
    "leases are resumed",
    "a majority resumes after an outage",
    "a slow second is replaced",
    "a leaver claims without a vote",
    /* registry */
    "a start is learnt whose writer is not in view",
    SIM_MERGES,
    "of two starts the larger one stays",
    "a member greets again",
    "a message cannot be read",
    "something is lost for lack of memory",
    "a child that cannot be started is passed over",
    "a hub finds itself sealed",
    "others tell what a member runs",
    "a node dies beside one that stands still",
    "a node leaves beside one that stands still",
    "children start and stop beside a node that stands still",
    "another node is permitted to start a child",
    SIM_MOVES,
    "an idle child falls asleep",
    "a sleeper wakes",
    /* moves and messages */
    "a move is called off",
    "a child is on its way here",
    "a child that was to move here cannot",
    "a child on its way runs, as its old place has gone",
    "unread mail goes back to its sender",
    "unread mail ends with its start",
    "unread mail waits for the next instance",
    "mail comes for an instance that has ended",
    "mail goes on from one that leaves",
    "mail from before a cut is dropped",
    SIM_FORWARDS,
    SIM_DROPPED,
    SIM_FORGETS_AWAITED,
    "nodes of another cluster are ended",
    "an instance is fenced by another owner",
    "a start comes back from its register",
    SIM_REVIVED,
    "mail comes for a child that was stopped",
    "a message needs a child that is not there",
    "what was under way goes another way",
    "a call that nobody has seen is made again",
    "a full queue refuses a message",
    "a start comes from the database",
    "a session is closed",
    "an awake child's copy is renewed",
    "records are copied ahead of a claim",
    "a child waits until its home has caught up",
    "a feed is given up",
    "a copy arrives in pieces",
    "a copy in pieces is declined",
    "a storage has loose records",
    "a storage has cached records",
    "cached records become a copy",
    "a delta changes cached records",
    "a rejected request is split",
    "a write waits for its row",
    "a handle inherits an early claim",
    "an early claim is released",
    "a sleeper's state leaves memory",
    "a sleeper's keys and rows leave memory",
    "a start leaves out a sleeper's records",
    "a second keeps a sleeper's records under a new claim",
    /* of the histories */
    SIM_SEEKS_CLUSTER,
    SIM_LONE_OBSERVER,
    SIM_COMMAND_REFUSED,
    SIM_LOSS_CHECKED,
    SIM_LOSS_EXCUSED,
    SIM_ENDS_MOVING,
    SIM_ENDS_SIGNALLED,
    SIM_ENDS_CUT_SHORT,
    SIM_EXITS_HANDED_OVER,
    SIM_OBEYS,
    SIM_CUT_IN_GRACE,
    SIM_BLOCKER_WAITS,
    "a node killed as an answer comes",
    "a replaced node ends its hub",
    "two processes under one name",
    "a process comes under a name in use, and waits",
    "a hub without children comes",
    "a node is drained",
    "a child is moved to a chosen node",
    "a new seed node is to be found by the others",
    "a cluster changes hands while one is cut off",
    "nodes that are down are forgotten",
    "cuts that leave all connected",
    "a short cut",
    "a start function stands still",
    "guests enter and leave lobbies",
    "one that has met none of the others is told of them",
    "the last who knew of an end crashes",
    "the last who knew of a start crashes",
    "one node alone knows the start that a crashed one asked for",
    "the only node that knows of a start leaves",
    SIM_PUT_OFF,
    "a crash interrupts a start that is queued",
    "a crash interrupts a start under way",
    "a crash interrupts a move: the old holder, before its fence",
    "a crash interrupts a move: the old holder, as its child stops",
    "a crash interrupts a move: the new holder, before the fence",
    "a crash interrupts a move: the new holder, as the child stops",
    "a crash interrupts a move: the new holder, with mail",
    "a crash interrupts a move: the new holder, as it starts the child",
};

void sim_rares(sim_totals *t) {
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    snprintf(t->rare[i].what, sizeof t->rare[i].what, "%s", known[i]);
}

void sim_count(sim *s, const char *what) {
  for (int i = 0; i < SIM_RARE; i++) {
    sim_rare *r = &s->sum->rare[i];
    if (!r->what[0]) sim_fail(s, "\"%s\" is not among the known rare states", what);
    if (s->noted[i] != what && strcmp(r->what, what) != 0) continue;
    s->noted[i] = what;
    if (r->seeds == 0 || r->seed != s->seed) r->seeds++;
    r->seed = s->seed;
    r->count++;
    return;
  }
}

static void child_of_crashed(sim *s, const ph_child *c) {
  switch ((ph_child_state)c->state) {
  case PH_CH_QUEUED:
    sim_count(s, "a crash interrupts a start that is queued");
    break;
  case PH_CH_STARTING: {
    const ph_intent *in = ph__intent_find(c->row, ph__child_num(c));
    sim_count(s, in && in->confirmed
                     ? "a crash interrupts a move: the new holder, as it starts the child"
                     : "a crash interrupts a start under way");
    break;
  }
  case PH_CH_HOLDING:
    sim_count(s, "a crash interrupts a move: the old holder, before its fence");
    break;
  case PH_CH_STOPPING:
    if (c->then == PH_THEN_THERE)
      sim_count(s, "a crash interrupts a move: the old holder, as its child stops");
    break;
  default:
    break;
  }
}

/* a child that is about to move to the node that crashes */
static void child_of_other(sim *s, ph_hub *h, const ph_child *c, const hs_node *crashed) {
  const ph_member *to = c->then == PH_THEN_THERE ? ph__home_of(h, c->row) : NULL;
  if (!to || strcmp(to->node->name, crashed->name) != 0) return;
  sim_count(s, c->state == PH_CH_HOLDING
                   ? "a crash interrupts a move: the new holder, before the fence"
                   : "a crash interrupts a move: the new holder, as the child stops");
}

void sim_rare_crash(sim *s, int i) {
  const hs_node *crashed = &s->w->n[i];
  for (int k = 0; k < s->w->count; k++) {
    ph_hub *h = sim_hub(s, k);
    ph_list *lists[] = {h ? &h->children.all : NULL, h ? &h->children.queue : NULL,
                        h ? &h->moves.holding : NULL};
    for (int n = 0; h && n < 3; n++)
      PH_EACH(const ph_child, c, lists[n], list) {
        if (k == i)
          child_of_crashed(s, c);
        else
          child_of_other(s, h, c, crashed);
      }
  }
  ph_hub *h = sim_hub(s, i);
  ph_index_iter it = {0};
  ph_pending *p;
  while (h && (p = ph_index_next(&h->mail.pendings, &it)))
    if (!ph_list_empty(&p->mail))
      sim_count(s, "a crash interrupts a move: the new holder, with mail");
}
