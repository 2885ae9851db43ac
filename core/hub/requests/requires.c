/* The conditions on which a spec with `requires` is accepted. Nodes of 0.10.0 cannot read one. */
#include "hub/internal.h"

/* A refusal by the database leaves the hub open to older nodes. */
int ph__allow_requires(ph_hub *h) {
  if (ph_hub_expects_members_before(h, PH_RELEASE_0_11)) return PH_ENOTSUP;
  int err = h->session ? ph__database_allows_requires(h) : 0;
  if (err) return err;
  return ph_hub_require_release(h, PH_RELEASE_0_11) ? 0 : PH_EAGAIN;
}

/* A guided child keeps its nodes under a new spec. One that is absent may qualify. */
static bool has_qualified_node(ph_hub *h, const ph_spec *spec) {
  if (!spec->nodes || !ph_hub_is_guided(h)) return ph__count_qualified(h, spec) > 0;
  const char *name;
  size_t len;
  uint32_t count;
  ph_reader r;
  ph_reader_init(&r, spec->nodes, spec->nodes_len);
  (void)ph_r_array(&r, &count);
  while (!ph_r_str(&r, &name, &len, PH_MAX_ID)) {
    const ph_member *m = ph__runner_named(h, name, len);
    if (!m || ph__qualifies(m, spec)) return true;
  }
  return false;
}

int ph__check_new_requires(ph_hub *h, const ph_spec *spec, const char **why) {
  if (!spec->required.p) return 0;
  if (ph_hub_expects_members_before(h, PH_RELEASE_0_11)) return PH_ENOTSUP;
  if (has_qualified_node(h, spec)) return ph__allow_requires(h);
  *why = ph_hub_explain_labels(h, spec, h->requests.refusal);
  return PH_EPLACEMENT;
}
