/* Fences: what waits until others have what this hub has told them.
 *
 * Flushes are numbered. A member that acknowledges one has all that was told up to its end, though
 * one that is not ready may still hold the changes (sync/early.c). Whoever must not go on before
 * that sets a fence. Fences fire in the order in which they were set, so neither setting nor firing
 * one takes a search. */
#ifndef PH_HUB_ACK_H
#define PH_HUB_ACK_H

#include "hub/members/members.h"

/* Who must have it before a fence fires. A member that stands still reads nothing, so its link may
 * be full. Its hub meets this one anew before it acts. */
typedef enum ph_audience {
  PH_DISK,     /* this hub's storage, or that has failed: see ph__disk */
  PH_SECOND,   /* one other member; nobody while there is none */
  PH_ALL,      /* every member, those that join, and prompt observers */
  PH_ACTORS,   /* the same, but those that stand still are not waited for long */
  PH_ALL_SOON, /* PH_ACTORS, and those that join are not waited for long either */
  PH_SENDERS,  /* PH_ALL, and late observers: for what holds nobody up */
  PH_AUDIENCES
} ph_audience;

typedef struct ph_acks {
  uint64_t flush;               /* the flush under way: it tells what changes now */
  ph_list fences[PH_AUDIENCES]; /* ph_fence.list, sorted by flush */
  uint64_t asked, asked_all;    /* the last flush that `holder`, and that all were asked for */
  uint64_t second;              /* the last that one other member has acknowledged */
  ph_member *holder;            /* the one that is asked: who answered first; NULL: nobody yet */
  uint64_t late;                /* when its answer is late, ns */
  uint64_t stored;              /* the last that one other member has on disk */
  uint64_t failed;              /* the last that one could not write, */
  int failure;                  /* and why */
  bool again;                   /* some who were asked may answer only now */
} ph_acks;

/* Until they have all that is told up to the end of this turn. It fires at the beginning of a later
 * one, or as soon as a second member answers. One that waits already is set anew. */
void ph__fence(ph_hub *h, ph_fence *f, ph_audience who, void (*done)(ph_hub *h, ph_fence *f));
void ph__fence_end(ph_fence *f); /* it no longer waits, and does not fire */
static inline bool ph__fence_waits(const ph_fence *f) {
  return f->list.next && !ph_list_empty(&f->list);
}
void ph__fences_run(ph_hub *h);
/* The last flush that they have. It falls when a member comes, or when its link breaks. */
uint64_t ph__known(const ph_hub *h, ph_audience who);
static inline bool ph__knows(const ph_member *m, uint64_t flush) {
  return ph__is_told(m) && m->acked >= flush;
}

/* What has become of something on a disk: 1: it is there, or will be within a second if the storage
 * promises no more; 0: there is no storage; < 0: why it could not be written. */
int ph__disk(const ph_hub *h);        /* here, by the last write */
bool ph__disk_waits(const ph_hub *h); /* Is a fence needed before that can be said? */
int ph__disk_there(const ph_hub *h, uint64_t flush); /* at other members, as they have said */
static inline int ph__either_disk(int a, int b) {
  return a > 0 || b > 0 ? 1 : a < b ? a : b;
}
void ph__w_disk(ph_buf *b, int disk);
[[nodiscard]] int ph__r_disk(ph_reader *r, int *disk);

void ph__acks_ask(ph_hub *h);            /* at the end of a turn: for what fences wait for */
uint64_t ph__acks_late(const ph_hub *h); /* when to ask again; PH_NEVER: nothing is urgent */
void ph__acks_lost(ph_hub *h, const ph_member *m); /* this member may not answer */
ph_on_message ph__on_ackreq, ph__on_ack, ph__on_ready;

#endif
