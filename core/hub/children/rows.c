#include "hub/host/rows.h"
#include "hub/internal.h"

bool ph_child_next_row(const ph_child *c, ph_index_iter *it, ph_named *out) {
  if (!ph_child_has_register(c)) return false;
  ph_handle *handle = &ph__saver_of(c)->handle;
  const ph_keyed_record *x =
      ph__section_next(handle->backend->records(handle), PH_SECTION_ROWS, it);
  if (x) *out = (ph_named){ph__record_name((ph_key){x->key, x->key_len}), ph__record_value(x)};
  return x != NULL;
}
