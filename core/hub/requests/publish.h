/* How the listings (registry/listings.h) reach all members, and their storages.
 *
 * In each exchange a hub sends its own listing, the receiver's, and those of absent nodes, and then
 * LISTED. A new hub waits for that from all members, so that it can tell what has changed since its
 * node last ran. Then it publishes its listing, and only then proposes its children.
 *
 *   LISTING  name, clock, number of entries, index of the first one here, [id, spec, meta,
 * since...] LISTED   whether the sender has published its own listing */
#ifndef PH_HUB_REQUESTS_PUBLISH_H
#define PH_HUB_REQUESTS_PUBLISH_H

#include "hub/members/members.h"
#include "hub/registry/listings.h"

/* In each turn, before requests and rows. Returns when it next has work; UINT64_MAX: never. */
uint64_t ph__listings_run(ph_hub *h);
void ph__listings_tell(ph_hub *h, const ph_member *to); /* in an exchange */
void ph__listings_parted(ph_hub *h, const ph_member *m);
void ph__listings_renamed(ph_hub *h);
void ph__listings_forget(ph_hub *h, ph_key name);
ph_on_message ph__on_listing, ph__on_listed;
void ph__w_listings(ph_hub *h, ph_buf *out); /* all, as messages LISTING for the storage */

#endif
