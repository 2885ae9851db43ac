/* Reads and replacements of a saved state from outside its child, for operators.
 *
 * Both go through the saver of the node that holds the child, so they are fenced and committed like
 * the child's own reads and writes. The host finds that node. */
#include "hub/host/state.h"
#include "hub/internal.h"

bool ph_hub_is_durable(ph_hub *h, const char *id, size_t len) {
  const ph_row *r = ph_hub_find(h, id, len);
  return r && r->live && r->live->spec->durable;
}

bool ph_hub_has_savers(const ph_hub *h) {
  if (h->statics.durable) return true;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    if (reg->row->live && ph__has_claims(reg->row)) return true;
  return false;
}

ph_hub *ph_child_hub(const ph_child *c) {
  return c->hub;
}

uint64_t ph_hub_wake_at(ph_hub *h, const char *id, size_t len) {
  const ph_row *r = ph_hub_find(h, id, len);
  if (!r || !r->child || r->child->state != PH_CH_ASLEEP) return 0;
  uint64_t at = ph__saver_of(r->child)->handle.wake_at;
  return at == PH_WAKE_NEVER ? 0 : at;
}

static bool may_save(const ph_hub *h, const ph_row *r) {
  return r->live->spec->durable || h->directory->has_value(r);
}

/* No node holds a child whose module or labels are missing everywhere. Its arbiter then takes the
 * child, which backs off once, tries to start and is let go again. */
static int hold_unstartable(ph_hub *h, ph_row *r) {
  if (!ph_row_lacks(h, r) || !ph__cannot_run(&h->self, r->live->spec) || !ph__may_attend(h, r) ||
      ph__is_being_removed(h, r))
    return PH_EBUSY;
  int err = ph__child_start(h, r, false);
  if (!err && r->child->state == PH_CH_QUEUED) ph__child_waits(r->child);
  return err;
}

/* The saver of a child that is settled on this node, with a value that can be read. */
static int find_saver(ph_hub *h, const char *id, size_t len, ph_ref waiter, ph_saver **out) {
  ph_row *r = ph_hub_find(h, id, len);
  int err = r && !may_save(h, r) ? PH_ENOTFOUND : ph__restart_check(h, r);
  if (!err && !r->child) err = hold_unstartable(h, r);
  if (err && r) ph__sleeper_awaited(h, r);
  if (err) return err == PH_EAGAIN ? PH_EBUSY : err;
  if (r->facts->next) return PH_EBUSY; /* two holders have yet to merge */
  err = ph_child_saved(r->child, waiter, NULL);
  if (err) return err == PH_EEXIT ? PH_EBUSY : err;
  *out = ph__saver_of(r->child);
  return ph__is_about_to_end((*out)->child) ? PH_EBUSY : 0;
}

static ph_bytes *join(ph_handle *handle, ph_extent extent) {
  const ph_backend *backend = handle->backend;
  if (extent == PH_WITH_TIMERS) return backend->read(handle);
  ph_key state = ph__bytes_key(backend->state(handle));
  if (extent == PH_BARE)
    return ph__keyed_join_bare(handle->hub->env, state, backend->records(handle));
  return ph__keyed_join_rows(handle->hub->env, state, backend->records(handle));
}

static int read_value(ph_handle *handle, ph_extent extent, ph_bytes **state) {
  int err = handle->backend->load ? handle->backend->load(handle, extent == PH_WITH_ROWS) : 0;
  if (err) return err;
  *state = handle->has_state ? join(handle, extent) : NULL;
  return handle->has_state && !*state ? PH_ENOMEM : 0;
}

int ph_hub_peek_state(ph_hub *h, const char *id, size_t len, ph_ref waiter, ph_bytes **state) {
  ph_saver *s;
  int err = find_saver(h, id, len, waiter, &s);
  return err ? err : read_value(&s->handle, PH_WITH_TIMERS, state);
}

int ph_hub_read_state(ph_hub *h, const char *id, size_t len, ph_ref waiter, ph_extent extent) {
  ph_saver *s;
  ph_bytes *state = NULL;
  int err = find_saver(h, id, len, waiter, &s);
  if (!err) err = read_value(&s->handle, extent, &state);
  if (!err)
    err = ph__saver_confirm(s, waiter, state ? (ph_key){state->data, state->len} : (ph_key){0});
  ph_bytes_unref(h->env, state);
  return err;
}

int ph_hub_replace_state(ph_hub *h, const char *id, size_t len, ph_ref waiter, ph_key value,
                         ph_key changes) {
  ph_saver *s;
  int err = ph__keyed_check(changes);
  if (!err) err = find_saver(h, id, len, waiter, &s);
  if (!err) err = ph__saver_replace(s, waiter, value, changes);
  if (err) return err;
  ph_logf(h->env, PH_LOG_INFO, "hub %s: the saved state of child %.*s is replaced on request",
          h->id, (int)len, id);
  ph__restart_here(h, s->child, PH_MANNER_OUTDATED);
  return 0;
}
