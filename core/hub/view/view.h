/* The view that this hub acts on, and whose word counts in it.
 *
 * A node that runs the hub enters the view once both sides have everything of each other's. Until
 * then the old views go on acting, so a big registry's journey stops nobody.
 *
 * view.c: who is in the view, and do all of them act on the same one? meet.c: a node has come, or
 * has gone (ph__node_down). seal.c: the others go on without a member whose Lua stands still.
 * hearsay.c: they tell what it runs. event_node.c: what hooks hear of that. unused_nodes.c: forgets
 * nodes that nothing names. */
#ifndef PH_HUB_VIEW_H
#define PH_HUB_VIEW_H

#include "hub/members/members.h"

#define PH_MS_MOST (UINT64_C(1) << 44) /* of a time that others say */

typedef struct ph_view {
  uint64_t hash; /* of its nodes and what counts of them: two hubs with one hash have one view */
  bool agreed;   /* every member of it has said the same, and all that it has is here */
  bool greeted;  /* all nodes in view know of this hub */
  bool settled;  /* this hub has synchronised for the first time, or found nobody */
  bool meeting;  /* some run the hub and are not in the view yet: they may hold what they tell of */
  bool include_due;                  /* the next turn looks at who may enter the view, */
  uint64_t include_at, include_wait; /* but lets nobody in before, ns */
  uint64_t asked_until;              /* another hub waits, ns */
  uint64_t ask_at;   /* when members that stand still are asked (seal.c), ns; 0: nothing waits */
  ph_cursor welcome; /* over the children that a newcomer may get, too (event_node.c) */
} ph_view;

/* ---- seal.c */
/* Asks members that stand still for their promise. When to look again, ns; PH_NEVER: nothing waits.
 */
uint64_t ph__seals_look(ph_hub *h);
void ph__seals_wanted(ph_hub *h); /* another hub waits: asks them for a while */
void ph__seal(ph_hub *h, ph_member *m, uint64_t seals); /* it acts no more until both have met */
void ph__sealed(ph_hub *h);                             /* this hub was sealed */
/* It greets this hub. Was it sealed, so that both are to exchange all anew? */
bool ph__is_back(ph_hub *h, ph_member *m, uint64_t seals, bool answer);
ph_on_message ph__on_sealed, ph__on_waits;

/* ---- hearsay.c */
void ph__hearsay_ask(ph_hub *h,
                     ph_member *m); /* if it has promised, and is not known well enough */
ph_on_message ph__on_inquiry, ph__on_hearsay;

/* ---- view.c */
void ph__view_changed(ph_hub *h);  /* a new ring; tells the others */
void ph__view_check(ph_hub *h);    /* is it agreed on? */
void ph__footing_check(ph_hub *h); /* the same, after news of the company */
void ph__settle_check(ph_hub *h);
void ph__meeting_check(ph_hub *h);
void ph__include(ph_hub *h);                           /* takes into the view who may enter it */
[[nodiscard]] int ph__let_in(ph_hub *h, ph_member *m); /* one of them; ph__view_changed follows */
ph_on_message ph__on_view;

/* ---- meet.c */
void ph__node_up(ph_hub *h, ph_nodeent *n);
/* leased_until: see quorum.h. has_ended: it has left, or its address refuses connections. */
void ph__node_down(ph_hub *h, ph_nodeent *n, uint64_t leased_until, bool has_ended);
void ph__node_reset(ph_hub *h, ph_nodeent *n); /* its link was made anew: frames may be lost */
void ph__node_resumed(ph_hub *h, uint64_t frozen_at, uint64_t resumed_at); /* this one; ns */
void ph__meet_again(ph_hub *h, ph_member *m);
void ph__meeting_begins(ph_hub *h, ph_member *m); /* it runs the hub */
[[nodiscard]] int ph__keep_strategies(ph_hub *h, ph_member *m, const uint8_t *p, size_t n);
void ph__greet(ph_hub *h);          /* all nodes in view that it does not know yet */
void ph__greet_clusters(ph_hub *h); /* as ph__durable_greets says */
void ph__greet_releases(ph_hub *h); /* after ph__refuse_before */
void ph__greet_again(ph_hub *h);    /* those that did not answer */
void ph__step_aside(ph_hub *h);     /* it has given all away, and works with nobody */
/* This hub leaves. Those that stand apart hear of it, and may take the children of the last one.
 * True: there are nodes that may run such a hub. */
bool ph__call_others(ph_hub *h, bool last);
ph_on_message ph__on_hello, ph__on_nohub;
void ph__view_end(ph_hub *h); /* frees the members */

/* ---- probe.c */
uint64_t ph__probes_run(ph_hub *h); /* in each turn; when to call again, ns */
ph_on_message ph__on_uptime;

#endif
