/* How two hubs come to know the same.
 *
 * sync.c: snapshots of running facts, digests, rows that differ. slice.c: what is sent of them each
 * turn. ended.c: ended numbers. early.c: changes that wait for those. forget.c: nodes that have
 * gone for good. */
#ifndef PH_HUB_SYNC_H
#define PH_HUB_SYNC_H

#include "hub/members/members.h"

/* ---- forget.c */
void ph__forgotten_tell(ph_hub *h, const ph_member *to); /* what was forgotten lately */
void ph__on_forget(ph_node *n, ph_reader *r);

/* ---- ended.c */
void ph__ended_digests(const ph_hub *h, ph_buf *b);           /* as a field of a message */
int ph__ended_compare(ph_hub *h, ph_member *m, ph_reader *r); /* with the other hub's */
bool ph__ended_tell(ph_hub *h, ph_member *m); /* tells what differs; true: there is more */
/* Begins `b` with the message ENDED. */
void ph__w_ranges(ph_hub *h, ph_buf *b, const ph_requester *q, const ph_buf *ranges);
ph_on_message ph__on_ended;

/* ---- early.c */
void ph__send_ranges_sent(ph_hub *h, const ph_member *to);
[[nodiscard]] int ph__ranges_arrived(ph_hub *h, ph_member *m); /* applies the held changes */
void ph__await_ranges(ph_member *m);                           /* again, and drops them */
ph_on_message ph__on_changes, ph__on_ranges_sent;

/* ---- sync.c */
void ph__exchange(ph_hub *h, ph_member *m); /* sends all that the member may lack, in slices */
bool ph__exchanging(ph_hub *h, ph_member *m);
void ph__exchange_end(ph_hub *h, ph_member *m);
void ph__send_digest(ph_hub *h, ph_member *to, bool answer); /* NULL: to all */
void ph__compare_registries(ph_hub *h); /* after a member is lost or has stalled */
void ph__send_buckets(ph_hub *h, ph_member *m, bool answer);
void ph__send_snap(ph_hub *h, ph_member *m, bool begin);
void ph__round_ends(ph_member *m);
bool ph__round_recent(const ph_hub *h, const ph_member *m);
ph_on_message ph__on_snap, ph__on_buckets, ph__on_digest, ph__on_synced;
ph_on_row ph__on_fact, ph__on_pass, ph__on_change;

/* ---- slice.c */
bool ph__sync_slice(ph_hub *h); /* sends some of what is wanted; true: there is more */

#endif
