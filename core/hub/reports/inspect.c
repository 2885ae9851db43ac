#include "hub/reports/inspect.h"

#include "hub/internal.h"

ph_pid ph_hub_instance(ph_hub *h, const char *id, size_t n) {
  const ph_row *r = ph__row_find(h, id, n);
  return r && r->child && r->child->proc ? r->child->proc->pid : 0;
}

const ph_recent *ph_hub_recent(const ph_hub *h) {
  return &h->children.recent;
}
