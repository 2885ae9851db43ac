/* The directory of a hub with a database: every child has a row, which its holder claims. A start
 * number stands for one waking period, so the end of a number ends no child. */
#include "hub/internal.h"

static ph_certainty denial(const ph_hub *) {
  return PH_NEEDS_LOOKUP;
}

static bool needs_handle(const ph_spec *) {
  return true;
}

static bool has_value(const ph_row *) {
  return true;
}

/* A withdrawal deletes only a row that has no state. */
static bool risks_state(const ph_hub *, const ph_row *) {
  return false;
}

static bool continues(const ph_intent *next) {
  return !next->is_new;
}

const ph_directory ph__database_directory = {.denial = denial,
                                             .find = ph__look_up,
                                             .take = ph__look_up_and_claim,
                                             .file = ph__filing_submit,
                                             .withdraw = ph__filing_withdraw,
                                             .forget = ph__filing_forget,
                                             .timeout_error = ph__filing_timeout_error,
                                             .respec = ph__respec_store,
                                             .check_stops = ph__marks_look,
                                             .unlist = ph__static_unlist,
                                             .apply_list = ph__stored_stops_judge,
                                             .needs_handle = needs_handle,
                                             .has_value = has_value,
                                             .risks_state = risks_state,
                                             .continues = continues};
