/* The company of a hub: the other nodes whose storage may know more than the nodes in view.
 *
 * A member with a storage belongs to it from its first word on. When it is lost it is missed, until
 * it is back, is forgotten, or the others are whole without it (storage/whole.c). One that has left
 * and handed all on is not missed. The company is stored. Two rules rest on it:
 *
 *  - A hub that begins with a storage agrees on no view while it misses somebody, for that node may
 *    have gone on alone. Nor does one that meets an older cluster with storages. It works as soon
 *    as no member misses anybody, or it shares the view of a member that works, in a cluster at
 *    least as old. With a `founding_size`, a majority of the voters is enough as well.
 *  - Each state is on two disks, so one missed node takes none along. With more of them, the states
 *    in view may be old: see ph__misses_states. */
#ifndef PH_HUB_COMPANY_H
#define PH_HUB_COMPANY_H

#include "cluster/cluster.h"
#include "hub/members/members.h"

typedef struct ph_fellow { /* one of the company */
  ph_list list;
  uint64_t storage;  /* see ph_footing; it goes with the disk if the node gets another name */
  ph_member *member; /* NULL: it does not run the hub in view */
  bool missed;
  bool told; /* a member that works misses it, too */
  char name[PH_MAX_NAME + 1];
} ph_fellow;

typedef struct ph_company {
  ph_list all; /* ph_fellow.list */
  size_t missed;
  bool changed;   /* somebody was forgotten: the view is to be looked at anew */
  ph_fence fence; /* until a new fellow is stored: before that it must not go on without this hub */
  uint64_t last_name;  /* a hash of the name under which the storage was last written; 0: unknown */
  bool is_from_backup; /* and the members have not been whole since; stored */
} ph_company;

void ph__company_begin(ph_hub *h);
void ph__company_end(ph_hub *h);
/* PH_COMPANY_FIELDS of a message VIEW, and the same as a record of the storage */
enum { PH_COMPANY_FIELDS = 5 };
void ph__w_company(const ph_hub *h, ph_buf *b, bool record);
[[nodiscard]] int ph__r_company(ph_hub *h, ph_member *m, ph_reader *r); /* m is self: the record */
bool ph__is_renamed(const ph_hub *h); /* Another name had this storage before this hub. */
void ph__company_gone(ph_hub *h, ph_member *m, bool handed_on);
void ph__company_forget(ph_hub *h, const char *name, size_t n);
void ph__company_forget_storage(ph_hub *h, uint64_t storage);
void ph__company_renew(ph_hub *h, uint64_t storage); /* this hub's storage gets another id */
const char *ph__company_awaited(const ph_hub *h, const char *prev); /* see ph_hub_awaited */
void ph__company_restores(ph_hub *h); /* others may go on without this hub from now on */
/* True if the hub cannot work before some node that is out of view has come back. */
bool ph__awaits_absent(const ph_hub *h);
/* ph__views_latest_roster, which belongs to a later folder. */
typedef bool ph_roster_check(const ph_hub *h);
/* Draws conclusions from the view and from what members have said. true: others are to be told. */
bool ph__company_look(ph_hub *h, ph_roster_check *views_latest_roster);
/* All else is agreed on. May the hub work? If that begins now, the others are told. */
bool ph__company_allows(ph_hub *h);
bool ph__company_waits(const ph_hub *h); /* for missed nodes, which only other members may know */

#endif
