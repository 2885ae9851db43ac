/* What the two files of the supervisor share: supervisor.c has the work, sup_child.c the children
 * and the answers. */
#ifndef PH_SUP_INT_H
#define PH_SUP_INT_H

#include "proc/supervisor.h"

struct ph_sup {
  ph_sys *sys;
  const ph_env *env;
  ph_proc *p;
  ph_sup_host host;
  ph_sup_config cfg;
  ph_pid parent;
  ph_list children;
  ph_index ids;
  ph_sup_counts counts;
  ph_list dead;     /* ended by themselves and not handled yet, in the order of their ends */
  ph_list again;    /* restarting */
  ph_list requests; /* in the order of their calls in the mailbox */
  ph_timer timer;   /* of the child being stopped */
  uint64_t *times;  /* a ring: the restarts of the last period */
  uint32_t times_at, times_count, times_cap;

  /* the work under way: what is STARTING from `at` to the last child (or `alone`), or STOPPING
   * from `at` back to `first` */
  uint8_t step, job; /* enums of supervisor.c */
  bool alone, asked, answered;
  ph_sup_child *at, *first;
  ph_sup_child *cause; /* RECOVER, INIT_FAILED: the child that caused it */
  ph_pid from;         /* whom to answer */
  ph_ref ref;
  uint64_t token;
  ph_pid pid;       /* of the last start; 0: it has failed */
  ph_bytes *reason; /* ... why it failed; J_END: with what to end */
};

extern const ph_parent ph__sup_parent; /* of every child's process */

ph_sup_child *ph__sup_child_find(const ph_sup *s, const char *id, size_t n);
ph_sup_child *ph__sup_previous(const ph_sup *s, const ph_sup_child *c); /* NULL: the last one */
void ph__sup_forget(ph_sup_child *c); /* nothing is due for it any more */
void ph__sup_discard(ph_sup_child *c);
void ph__sup_release(ph_sup_child *c); /* tells the host, once, that its process has ended */

/* `c`: the child that did not start for s->reason, or NULL */
void ph__sup_answer(ph_sup *s, int err, ph_pid pid, const ph_sup_child *c);
void ph__sup_no_memory(ph_sup *s);
void ph__sup_say(const ph_sup *s, int level, const char *what, const ph_sup_child *c);
void ph__sup_say_why(const ph_sup *s, int level, const char *what, const ph_sup_child *c,
                     const ph_bytes *reason);

#endif
