/* Which releases the members run, and which ones the hub admits: see hub/host/release.h. */
#include "hub/host/release.h"
#include "hub/internal.h"

uint64_t ph_hub_oldest_admitted(const ph_hub *h) {
  return h->members.required_release;
}

bool ph_hub_has_members_before(const ph_hub *h, uint64_t release) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (ph__hears(m) && ph__runs_before(m, release)) return true;
  return false;
}

bool ph_hub_member_runs_before(ph_hub *h, const char *name, size_t n, uint64_t release) {
  const ph_member *m = ph__member_named(h, name, n);
  return m && ph__hears(m) && ph__runs_before(m, release);
}

bool ph_hub_refuses_before(const ph_hub *h, uint64_t release) {
  return release <= ph_hub_oldest_admitted(h);
}

bool ph__admits_release(ph_hub *h, const ph_member *m) {
  if (!ph__runs_before(m, ph_hub_oldest_admitted(h))) return true;
  if (m->kept_out) return false;
  if (ph__runs_before(m, PH_RELEASE_OLDEST))
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s: %s is refused: its release of phub is older than " PH_RELEASED_VERSION
            "; upgrade all nodes to " PH_RELEASED_VERSION " first",
            h->id, m->node->name);
  else
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s: %s is refused: it runs the previous release of phub, and the hub has data "
            "which that release cannot read. Upgrade that node",
            h->id, m->node->name);
  return false;
}
