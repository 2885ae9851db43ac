/* Notes the moves and restarts of this node's children: see hub/reports/inspect.h. */
#include <stdio.h>
#include <string.h>

#include "hub/internal.h"

void ph__note_recent(const ph_child *c, ph_recent_kind kind, const ph_nodeent *from) {
  ph_recent *recent = &c->hub->children.recent;
  ph_recent_event *event = &recent->events[recent->count++ % PH_RECENT_EVENTS];
  size_t id_len = c->row->id_len;
  event->wall = ph_wall(c->hub->env);
  event->kind = kind;
  event->is_cut = id_len > sizeof event->id;
  event->id_len = (uint8_t)(event->is_cut ? sizeof event->id : id_len);
  memcpy(event->id, c->row->id, event->id_len);
  snprintf(event->from, sizeof event->from, "%s", from ? from->name : "");
}
