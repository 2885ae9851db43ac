/* Each message of another hub goes to whoever handles it.
 *
 * A peer is not believed: it speaks only of its own running facts, and what does not parse resets
 * its link, so that both sides start again from what they have. */
#include "hub/internal.h"

/* Changes may come through other members, and then later than what rests on them (relay.h). */
typedef enum order {
  IN_ORDER, /* the message waits for the changes that its sender has told before */
  AT_ONCE,  /* it does not */
  LAST      /* those that are missing will not come: what waits for them goes first, then this */
} order;

typedef struct handler { /* of the messages of one type: reads one at once, or row by row */
  ph_on_message *read;
  ph_on_row *row;
  bool from_any; /* also those of members that have yet to say that they run the hub */
  order order;
} handler;

static ph_on_message on_relayed;

static const handler handlers[] = {
    [PH_H_HELLO] = {.read = ph__on_hello, .from_any = true},
    [PH_H_NOHUB] = {.read = ph__on_nohub, .from_any = true, .order = LAST},
    [PH_H_BYE] = {.read = ph__on_nohub, .from_any = true, .order = LAST},
    [PH_H_READY] = {.read = ph__on_ready},
    [PH_H_VIEW] = {.read = ph__on_view},
    [PH_H_STRATEGY] = {.read = ph__on_strategy},

    /* members whose Lua stands still */
    [PH_H_SEALED] = {.read = ph__on_sealed, .from_any = true},
    [PH_H_WAITS] = {.read = ph__on_waits},
    [PH_H_INQUIRY] = {.read = ph__on_inquiry},
    [PH_H_HEARSAY] = {.read = ph__on_hearsay},

    /* what should run, what runs where, what has ended */
    [PH_H_CHANGES] = {.read = ph__on_changes},
    [PH_H_FACTS] = {.row = ph__on_fact},
    [PH_H_PASSED] = {.row = ph__on_pass},
    [PH_H_ENDED] = {.read = ph__on_ended},
    [PH_H_RANGES_SENT] = {.read = ph__on_ranges_sent},
    [PH_H_LIST] = {.read = ph__on_list},
    [PH_H_STATICS] = {.row = ph__on_static},
    [PH_H_LISTING] = {.read = ph__on_listing},
    [PH_H_LISTED] = {.read = ph__on_listed},
    [PH_H_SNAP] = {.read = ph__on_snap},
    [PH_H_DIGEST] = {.read = ph__on_digest},
    [PH_H_BUCKETS] = {.read = ph__on_buckets},
    [PH_H_SYNCED] = {.read = ph__on_synced},
    [PH_H_SYNC] = {.read = ph__on_sync, .order = AT_ONCE},
    [PH_H_RELAYED] = {.read = on_relayed, .order = AT_ONCE},
    [PH_H_TOLD] = {.read = ph__on_told},
    [PH_H_WANT] = {.read = ph__on_want, .from_any = true, .order = AT_ONCE},
    [PH_H_ACKREQ] = {.read = ph__on_ackreq},
    [PH_H_ACK] = {.read = ph__on_ack},
    [PH_H_SURVEY] = {.read = ph__on_survey},
    [PH_H_SURVEYED] = {.read = ph__on_surveyed},

    /* starts and stops */
    [PH_H_START] = {.row = ph__on_start},
    [PH_H_STOP] = {.row = ph__on_stop},
    [PH_H_REMOVE] = {.row = ph__on_remove},
    [PH_H_RESULT] = {.row = ph__on_result},
    [PH_H_SETTLED] = {.row = ph__on_settled},
    [PH_H_UNSURE] = {.row = ph__on_unsure},
    [PH_H_ABLE] = {.read = ph__on_able},
    [PH_H_ABLE_ASK] = {.read = ph__on_able_ask},
    [PH_H_PERMIT] = {.row = ph__on_permit},
    [PH_H_PERMIT_BACK] = {.row = ph__on_permit_back},

    /* moves, and messages by child id */
    [PH_H_MOVE] = {.row = ph__on_move},
    [PH_H_PIN] = {.read = ph__on_pin},
    [PH_H_PINNED] = {.read = ph__on_pinned},
    [PH_H_MAIL] = {.row = ph__on_mail},
    [PH_H_ASK] = {.read = ph__on_ask},
    [PH_H_ASKED] = {.read = ph__on_asked},
    [PH_H_WHY] = {.read = ph__on_why},
    [PH_H_WAKE] = {.read = ph__on_wake},
    [PH_H_BECAUSE] = {.read = ph__on_because},

    /* saved states */
    [PH_H_REGISTER] = {.row = ph__on_register},
    [PH_H_STATUS] = {.read = ph__on_status},
    [PH_H_BALLOT] = {.read = ph__on_ballot},
    [PH_H_VOTE] = {.read = ph__on_vote},
    [PH_H_PULL] = {.read = ph__on_pull},
    [PH_H_PULLED] = {.read = ph__on_pulled},
    [PH_H_SESSION] = {.read = ph__on_session},
    [PH_H_UPTIME] = {.read = ph__on_uptime},
};

static int on_unknown(ph_hub *h, ph_member *, ph_reader *) {
  h->node->unknown_frames++;
  return 0;
}

static const handler *handler_of(uint64_t type) {
  static const handler unknown = {.read = on_unknown};
  const handler *x = type < sizeof handlers / sizeof *handlers ? &handlers[type] : &unknown;
  return x->read || x->row ? x : &unknown;
}

/* What follows on the same link would be taken for all that there is: it is dropped. */
static void unreadable(ph_hub *h, ph_member *m, uint64_t type, int err) {
  const ph_nodeent *n = m->node;
  ph_logf(h->env, PH_LOG_ERROR, "hub %s: message %d of %s: %s", h->id, (int)type, n->name,
          ph_err_text(err));
  ph_note(h->env, "a message cannot be read", n->name, n->name_len);
  m->unreadable = m->gap = true;
  m->snap_ok = m->rows_ok = false;
  ph__view_check(h);
  ph__link_reset(h, m);
}

static void handle(ph_hub *h, ph_member *m, uint64_t type, ph_reader *r) {
  const handler *x = handler_of(type);
  if (m->unreadable || !(x->from_any || ph__hears(m))) return;
  int err = x->row ? ph__rows_each(h, m, x->row, r) : x->read(h, m, r);
  if (err) unreadable(h, m, type, err);
  /* A child may run here now. The others must hear that before Lua can stand still. */
  if (type == PH_H_MOVE) ph__flush(h);
}

/* What has waited for changes of this member's that are here now */
static void go_on(ph_hub *h, ph_member *m) {
  ph_held_frame *f;
  while ((f = ph__relay_next(m))) {
    ph_reader r;
    ph_reader_init(&r, f->data, f->len);
    handle(h, m, f->type, &r);
    ph_free(h->env, f);
  }
}

/* Changes that come through another member than their writer. Such messages never wait, so go_on
 * does not come back here. */
static int on_relayed(ph_hub *h, ph_member *, ph_reader *r) {
  ph_relayed x;
  int err = ph__relayed_read(h, r, &x);
  if (err) return err;
  if (ph__relayed_is_new(&x)) err = ph__on_changes(h, x.by, &x.rows);
  if (!err) err = ph__relayed_taken(h, &x);
  if (x.by) go_on(h, x.by);
  return err;
}

int ph_hub_sync_apply(ph_hub *h, const void *p, size_t n) {
  ph_reader r;
  if (h->placement.asking) return PH_ECANNOTWAIT;
  ph_reader_init(&r, p, n);
  int err = on_relayed(h, NULL, &r);
  ph__kick(h);
  return err;
}

void ph__frame(ph_hub *h, ph_nodeent *from, uint64_t type, ph_reader *r) {
  const handler *x = handler_of(type);
  ph_member *m = ph__member(h, from);
  if (!m) { /* there was no memory when it came up */
    ph__node_up(h, from);
    m = ph__member(h, from);
  }
  if (!m || m == &h->self || m->unreadable) return;
  while (x->order == LAST && m->told.waits_for) {
    m->told.waits_for = 0;
    go_on(h, m);
  }
  if (x->order == AT_ONCE || !m->told.waits_for) {
    handle(h, m, type, r);
  } else {
    int err = ph__relay_hold(m, type, r);
    if (err) unreadable(h, m, type, err);
  }
  if (ph__has_unused_nodes(h->node)) ph__kick(h);
}
