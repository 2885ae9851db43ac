/* The end of an upgrade, which a hub may also learn from the data that it gets. */
#include "hub/internal.h"

void ph__refuse_before(ph_hub *h, uint64_t release) {
  if (release <= h->members.required_release || release > h->node->release) return;
  h->members.required_release = release;
  h->members.announces_release = true;
  ph__unstored(h, PH_RECORD_CLUSTER, "", 0);
  ph__kick(h);
}

int ph__spec_receive(ph_hub *h, ph_key blob, ph_spec **out) {
  const char *field;
  int err = ph_spec_get(&h->specs, blob.p, blob.n, out, &field);
  if (!err && (*out)->required.p) ph__refuse_before(h, PH_RELEASE_0_11);
  return err;
}
