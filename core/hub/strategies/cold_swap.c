/* Cold swap: a child ends at its old place, then starts at the new one. What it has not read goes
 * with it. With `handover` its state does, too, and a child whose new place fails begins again with
 * the state at the old one. */
#include "hub/internal.h"

enum { DATA_MS = 3000 };
enum { START_MS = 60000 }; /* the longest that a new place may take */

typedef struct cold_swap { /* in the order of the options */
  double handover, max_defer_time, handover_data_wait;
} cold_swap;

static const ph_option options[] = {
    {.name = "handover", .type = PH_OPTION_BOOLEAN},
    {.name = "max_defer_time", .type = PH_OPTION_MS, .normal = 600000},
    {.name = "handover_data_wait", .type = PH_OPTION_MS, .normal = DATA_MS},
    {.name = NULL},
};

static const ph_move_how defaults = {
    .handover = true, .retention = 5000, .data_wait = DATA_MS, .start_wait = START_MS};

static bool keeps_state(const void *self) {
  return ((const cold_swap *)self)->handover != 0;
}

static uint64_t patience(const void *self) {
  return ph__option_ms(((const cold_swap *)self)->max_defer_time);
}

/* `start_wait` includes the handover callbacks, so it grows with their limit. */
static ph_move_how limits(const cold_swap *s) {
  ph_move_how how = defaults;
  how.data_wait = ph__option_ms(s->handover_data_wait);
  if (how.data_wait > DATA_MS) how.start_wait = ph__option_ms(START_MS + s->handover_data_wait);
  return how;
}

static void move(void *self, ph_hub *h, ph_child *c) {
  ph_move_how how = limits(self);
  if (keeps_state(self) || ph__implies_handover(c))
    ph__move_with_state(h, c, &how);
  else
    ph__move_cold(h, c);
}

static void give_way(void *self, ph_hub *h, ph_child *c, ph_member *to) {
  ph_move_how how = limits(self);
  if (keeps_state(self) || ph__implies_handover(c))
    ph__merge_with_state(h, c, to, &how);
  else
    ph__end_cold(h, c);
}

void ph__cold_swap_parts(ph_hub *h, ph_child *c, bool handover) {
  ph_move_how x = defaults;
  x.handover = handover || ph__implies_handover(c);
  x.parts = !ph__has_replicas(h, c->row);
  ph__move_with_state(h, c, &x);
}

const ph_migration ph__cold_swap = {
    .is = {.name = "cold_swap", .version = 1, .options = options},
    .move = move,
    .give_way = give_way,
    .keeps_state = keeps_state,
    .patience = patience,
};
