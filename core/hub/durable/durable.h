/* Durable state: one fenced register for each child that saves. See doc/dev/register.md.
 *
 * Each folder is a layer, and uses only the layers before it (.ci/layers.lua):
 *
 *   backend     handles and the directory: the interface that both backends implement
 *   value       epochs, claims, copies, their records and lineages
 *   background  the scheduler of work that no call waits for
 *   peers       the members, present and past, and the installed roster
 *   store       the claims and copies of this node, in memory and on disk
 *   ship        copies on their way between nodes
 *   paxos       claims and writes: the backend with replicas
 *   membership  founding, deaths, and changes of the roster
 *   database    the other backend
 *
 * The files beside this one tie the layers together. saver.h holds a child's replies until its
 * writes are committed. In all layers, a function *_run returns when it is next due, in ns. */
#ifndef PH_HUB_DURABLE_H
#define PH_HUB_DURABLE_H

#include "hub/durable/membership/membership.h"
#include "hub/durable/paxos/stand_in.h"
#include "hub/durable/peers/changes.h"
#include "hub/durable/peers/zones.h"
#include "hub/durable/store/cache.h"
#include "hub/durable/store/damage.h"
#include "hub/durable/store/erasure.h"
#include "hub/durable/store/format_1.h"
#include "hub/durable/store/imports.h"
#include "hub/durable/store/losses.h"
#include "hub/durable/store/segments.h"
#include "hub/durable/store/stored.h"

typedef struct ph_durable { /* Each part belongs to the layer that declares its type. */
  ph_scheduler scheduler;

  ph_peers peers;
  ph_cluster_state cluster;
  ph_roster roster;
  ph_zones zones;

  const ph_register_events *events;
  ph_registers registers;
  ph_staging staging;
  ph_erasures erasures;
  ph_caches caches;
  ph_damage damage;
  ph_reports reports;
  ph_losses losses;

  ph_pieces pieces;

  ph_writers writers;
  ph_lags lags;
  ph_feeds feeds;

  ph_own_identity identity;
  ph_founding founding;
  ph_roster_round round;
  ph_transfer transfer;
  ph_purge purge;
  ph_repair repair;
  ph_leaver leave;
} ph_durable;

/* With the first five fields set and the handle CLOSED. PH_ENOMEM: it stays closed. */
[[nodiscard]] int ph__handle_open(ph_handle *handle);

/* ---- What the rest of the hub may read. Inline, because earlier rooms ask too. */

static inline uint64_t ph__durable_cluster_id(const ph_durable *d) {
  return d->cluster.id;
}
static inline uint64_t ph__durable_roster_number(const ph_durable *d) {
  return d->roster.number;
}
static inline ph_roster_state ph__durable_roster_state(const ph_durable *d) {
  return d->roster.state;
}
static inline bool ph__durable_has_guests(const ph_durable *d) {
  return d->peers.has_guests;
}
static inline size_t ph__durable_voters(const ph_durable *d) {
  return ph_buf_size(&d->roster.members) / sizeof(uint64_t);
}
static inline const ph_peer *ph__durable_self(const ph_durable *d) {
  return d->peers.self;
}
static inline const ph_list *ph__durable_peers(const ph_durable *d) {
  return &d->peers.all;
}
static inline size_t ph__durable_registers(const ph_durable *d) {
  return d->registers.count;
}
static inline size_t ph__durable_format_1_rows(const ph_durable *d) {
  return d->registers.format_1_rows;
}
static inline bool ph__durable_has_sleep_marks(const ph_durable *d) {
  return d->registers.has_marks;
}
static inline bool ph__durable_is_damaged(const ph_durable *d) {
  return d->damage.is_present;
}
static inline uint64_t ph__durable_damage_findings(const ph_durable *d) {
  return d->damage.findings;
}
static inline size_t ph__durable_writes_under_way(const ph_durable *d) {
  return d->writers.writing;
}
static inline uint64_t ph__durable_timer_due(const ph_durable *d) {
  return d->writers.pacing.timer_due;
}
static inline bool ph__durable_is_clone(const ph_durable *d) {
  return d->identity.is_clone;
}
static inline bool ph__durable_has_grown(const ph_durable *d) {
  return d->founding.grown;
}
static inline ph_catch_up ph__durable_catch_up_step(const ph_durable *d) {
  return d->repair.step;
}

/* ---- The hub's life */

void ph__durable_init(ph_hub *h);
[[nodiscard]] int ph__durable_begin(ph_hub *h); /* before the storage is read */
void ph__durable_end(ph_hub *h);                /* after init, once all handles are closed */
ph_on_row ph__on_register;
void ph__durable_receive(ph_hub *h); /* early in each turn */
uint64_t ph__durable_run(ph_hub *h); /* in each turn, before the flush; when to call again, ns */
void ph__durable_view(ph_hub *h);    /* the view has changed, or is agreed on now */
void ph__durable_ended(ph_hub *h, const ph_member *m); /* its hub or its OS process has ended */
bool ph__durable_waits(const ph_hub *h);    /* Is an answer of another node outstanding? */
bool ph__durable_recovers(const ph_hub *h); /* a claim or a roster is under way, and not blocked */
void ph__durable_use_nodes(ph_hub *h);      /* see unused_nodes.c */
bool ph__durable_leaves(ph_hub *h);     /* the last step of a stop; true once the backend is done */
int ph__durable_error(const ph_hub *h); /* see ph_hub_storage_error */

/* ---- blockage.c */

bool ph__blockage_log(ph_hub *h); /* false: nothing waits for another node */
/* Logs a wait that lasts, and tells the observers. Returns when to call again, ns. */
uint64_t ph__blockage_run(ph_hub *h);
/* The last field of a message VIEW. */
[[nodiscard]] int ph__r_blockage(ph_hub *h, ph_member *m, ph_reader *r);

/* ---- The uptime: service.c */

bool ph__durable_can_serve(const ph_hub *h); /* every child, as far as this node knows */
void ph__durable_store_uptime(ph_hub *h);    /* PH_PROOF_WRITTEN follows, also after a failure */
#endif
