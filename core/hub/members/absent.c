#include "hub/members/absent.h"

#include <string.h>

#include "hub/internal.h"

/* Returns how many children have waited. A marked row has no holder, so it is undecided. */
static size_t end_grace(ph_hub *h, ph_absentee *a) {
  size_t count = 0;
  if (!a->grace_ends) return 0;
  a->grace_ends = 0;
  PH_EACH(ph_row, r, &h->registry.undecided, undecided) {
    if (r->awaits != a->mark) continue;
    r->awaits = 0;
    ph__row_dirty(h, r);
    count++;
  }
  return count;
}

static void drop(ph_hub *h, ph_absentee *a) {
  (void)end_grace(h, a);
  ph_list_remove(&a->list);
  ph_free(h->env, a);
}

static ph_key name_of(const ph_member *m) {
  return (ph_key){m->node->name, m->node->name_len};
}

bool ph__absent_forget(ph_hub *h, ph_key name) {
  PH_EACH(ph_absentee, a, &h->members.absent, list) {
    if (!ph_key_is(&name, a->name, a->len)) continue;
    drop(h, a);
    return true;
  }
  return false;
}

/* A node's next process may have joined before the loss of the last one is noticed. */
void ph__absent_note_loss(ph_hub *h, const ph_member *m) {
  ph_key name = name_of(m);
  PH_EACH(const ph_member, other, &h->members.all, all) {
    bool is_successor = other != m && ph_key_is(&name, other->node->name, other->node->name_len);
    if (is_successor && other->phase == PH_INCLUDED) return;
  }
  (void)ph__absent_forget(h, name);
  ph_absentee *a = ph_zalloc(h->env, sizeof *a + name.n + 1);
  if (!a) return;
  if (h->cfg.grace && !ph__drained(m)) {
    a->grace_ends = ph_due(h->env, h->cfg.grace);
    a->mark = h->members.last_mark = h->members.last_mark % UINT8_MAX + 1;
  }
  a->len = name.n;
  memcpy(a->name, name.p, name.n);
  ph_list_push(&h->members.absent, &a->list);
}

/* A member that has left and returns replaces nobody. */
void ph__absent_note_join(ph_hub *h, const ph_member *m) {
  if (ph__absent_forget(h, name_of(m))) return;
  size_t present = 0;
  PH_EACH(const ph_member, other, &h->members.all, all) present += other->phase == PH_INCLUDED;
  ph_absentee *oldest = PH_FIRST(ph_absentee, &h->members.absent, list);
  size_t absent = 0;
  PH_EACH(const ph_absentee, a, &h->members.absent, list) absent++;
  if (oldest && present + absent > h->members.most)
    drop(h, oldest);
  else if (present + absent > h->members.most)
    h->members.most = present + absent;
}

const ph_absentee *ph__absent_in_grace(const ph_hub *h, const ph_member *m) {
  ph_key name = name_of(m);
  PH_EACH(const ph_absentee, a, &h->members.absent, list)
    if (a->grace_ends && ph_key_is(&name, a->name, a->len)) return a;
  return NULL;
}

const ph_absentee *ph__absent_awaited(const ph_hub *h, const ph_row *r) {
  if (!r->awaits) return NULL;
  PH_EACH(const ph_absentee, a, &h->members.absent, list)
    if (a->grace_ends && a->mark == r->awaits) return a;
  return NULL;
}

uint64_t ph__absent_run(ph_hub *h) {
  uint64_t next = PH_NEVER;
  PH_EACH(ph_absentee, a, &h->members.absent, list) {
    if (!a->grace_ends) continue;
    if (a->grace_ends > ph_now(h->env)) {
      if (a->grace_ends < next) next = a->grace_ends;
    } else if (end_grace(h, a) > 0) {
      ph_logf(h->env, PH_LOG_WARN, "hub %s: %s has not returned, so its children start elsewhere",
              h->id, a->name);
      ph_note(h->env, "a grace period ends", a->name, a->len);
    }
  }
  return next;
}

void ph__absent_end(ph_hub *h) {
  for (ph_absentee *a; (a = PH_POP(ph_absentee, &h->members.absent, list));) ph_free(h->env, a);
}
