/* The directory of a hub with replicas. The registry lists every child, asleep or not, and arbiters
 * decide starts and stops, so no operation waits for a storage. */
#include "hub/internal.h"

/* Another node gets the child's row before the answer, and then needs no proof. */
static int find(ph_hub *h, ph_member *asker, const char *id, size_t n, uint64_t question) {
  bool sends_row = asker != &h->self && ph_hub_find(h, id, n);
  return h->directory_calls->answer(h, asker, id, n, question,
                                    sends_row ? PH_CERTAIN : ph__certainty(h));
}

static bool file(ph_hub *, const ph_change *, ph_filing **) {
  return true;
}

static int timeout_error(const ph_hub *, const ph_filing *) {
  return PH_ENODETIMEOUT;
}

static int respec(ph_hub *h, ph_row *r, ph_spec *spec, ph_bytes *meta) {
  return h->directory_calls->respecced(h, r, spec, meta);
}

/* Stops, also those of static children, are recorded only in the registry. */
static void ignore_stops(ph_hub *) {}

static void unlist(ph_hub *, const ph_row *) {}

static bool needs_handle(const ph_spec *spec) {
  return spec->durable;
}

static bool has_value(const ph_row *r) {
  return ph__has_claims(r) || r->format_1;
}

/* Only a static child changes its start number, when a list gives it another spec. */
static bool continues(const ph_intent *next) {
  return next->proposed;
}

const ph_directory ph__registry_directory = {.denial = ph__certainty,
                                             .find = find,
                                             .file = file,
                                             .timeout_error = timeout_error,
                                             .respec = respec,
                                             .check_stops = ignore_stops,
                                             .unlist = unlist,
                                             .apply_list = ignore_stops,
                                             .needs_handle = needs_handle,
                                             .has_value = has_value,
                                             .risks_state = ph__has_register,
                                             .continues = continues};
