#include "hub/members/absent.h"

#include <string.h>

#include "hub/internal.h"

static void drop(ph_hub *h, ph_absentee *a) {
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
  ph_absentee *a = ph_alloc(h->env, sizeof *a + name.n);
  if (!a) return;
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

void ph__absent_end(ph_hub *h) {
  for (ph_absentee *a; (a = PH_FIRST(ph_absentee, &h->members.absent, list));) drop(h, a);
}
