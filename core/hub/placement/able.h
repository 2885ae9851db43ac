/* Which members have which start functions (able.c).
 *
 * A member that lacks a module or a function says so once, for all children that need it, and looks
 * for it again with backoff. A running child is not stopped for a member that has not said that it
 * has its start function. So a member is asked before the first such child moves there. */
#ifndef PH_HUB_ABLE_H
#define PH_HUB_ABLE_H

#include "hub/members/members.h"

typedef struct ph_able { /* what a member says of one start function */
  ph_list list;          /* ph_member.able */
  ph_member *by;
  ph_entry *entry;
  int err; /* 0: it is there; PH_ENOMODULE, PH_ENOFUNCTION; PH_EAGAIN: the member was asked */
  /* of this node's own: */
  ph_timer timer; /* when it looks again */
  uint32_t looks; /* in vain, so far */
  uint64_t looked_at;
  uint64_t token; /* of the look under way; 0: none */
  char *child;    /* for which a holder has asked, for the log; or NULL */
  char *why;      /* of the lack; may be NULL */
  bool is_broken; /* the module is there, and raises an error as it loads */
} ph_able;

/* 0, or why children with this start function cannot begin there: PH_ENOMODULE, PH_ENOFUNCTION */
int ph__lacks(const ph_member *m, const ph_entry *e);
/* The same for children with this spec. PH_EPLACEMENT: the member lacks a required label. */
int ph__cannot_run(const ph_member *m, const ph_spec *s);
/* Has it said that they can? If it has said nothing yet, it is asked, and placement looks at all
 * children again when it answers. */
bool ph__has(ph_hub *h, ph_member *m, const ph_row *r);
/* Has any node said that it has this start function? The others are asked, as above. */
bool ph__somebody_has(ph_hub *h, const ph_row *r, ph_entry *e);
/* True if another member has not said that it lacks this start function. */
bool ph__others_may_have(const ph_hub *h, const ph_entry *e);
bool ph__others_may_run(const ph_hub *h, const ph_spec *s); /* and has the required labels */
/* What this node says. It looks for the start function if it has not done so. NULL: no memory. */
const ph_able *ph__able_here(ph_hub *h, ph_entry *e);
bool ph__able_asks(const ph_hub *h); /* Has a member yet to answer that? */
/* A start has shown that this node lacks the child's start function. `why` is logged when that is
 * news. PH_ENOMEM: the others were not told. */
[[nodiscard]] int ph__lacks_here(ph_hub *h, const ph_row *r, ph_entry *e, int err, const char *why);

/* A start names it. What this node lacked may be there by now, so it looks again at once. */
void ph__able_look(ph_hub *h, const ph_entry *e);

void ph__able_tell(ph_hub *h, ph_member *to);  /* all that this node says, in an exchange */
void ph__able_forget(ph_hub *h, ph_member *m); /* its hub has gone, or its link has */
void ph__able_tick(ph_hub *h); /* forgets start functions that are there, and that no spec names */
ph_on_message ph__on_able, ph__on_able_ask;

#endif
