/* Hot swap: a child starts at its new place while the old instance goes on. With `handover` the new
 * one takes the state over. Then the old one ends. Whatever takes too long, the child stays where
 * it was. */
#include "hub/internal.h"
#include "hub/moves/defaults.h"

const ph_move_how ph__hot_with_state = {.hot = true,
                                        .handover = true,
                                        .retention = PH_RETENTION_MS,
                                        .data_wait = PH_DATA_WAIT_MS,
                                        .start_wait = PH_START_WAIT_MS};

typedef struct hot_swap { /* in the order of the options */
  double retention, handover, confirm_handover, handover_data_wait, child_migration_timeout;
  double max_defer_time;
} hot_swap;

static const ph_option options[] = {
    {.name = "retention", .type = PH_OPTION_MS, .normal = PH_RETENTION_MS},
    {.name = "handover", .type = PH_OPTION_BOOLEAN},
    {.name = "confirm_handover", .type = PH_OPTION_BOOLEAN},
    {.name = "handover_data_wait", .type = PH_OPTION_MS, .normal = PH_DATA_WAIT_MS},
    {.name = "child_migration_timeout", .type = PH_OPTION_MS, .normal = PH_START_WAIT_MS},
    {.name = "max_defer_time", .type = PH_OPTION_MS, .normal = 600000},
    {.name = NULL},
};

static bool keeps_state(const void *self) {
  return ((const hot_swap *)self)->handover != 0;
}

static uint64_t patience(const void *self) {
  return ph__option_ms(((const hot_swap *)self)->max_defer_time);
}

static ph_move_how how(const void *self, const ph_child *c) {
  const hot_swap *s = self;
  return (ph_move_how){.hot = true,
                       .handover = keeps_state(self) || ph__implies_handover(c),
                       .confirm = s->confirm_handover != 0,
                       .retention = ph__option_ms(s->retention),
                       .data_wait = ph__option_ms(s->handover_data_wait),
                       .start_wait = ph__option_ms(s->child_migration_timeout)};
}

static void move(void *self, ph_hub *h, ph_child *c) {
  ph_move_how x = how(self, c);
  ph__move_with_state(h, c, &x);
}

static void give_way(void *self, ph_hub *h, ph_child *c, ph_member *to) {
  ph_move_how x = how(self, c);
  ph__merge_with_state(h, c, to, &x);
}

const ph_migration ph__hot_swap = {
    .is = {.name = "hot_swap", .version = 1, .options = options},
    .move = move,
    .give_way = give_way,
    .keeps_state = keeps_state,
    .patience = patience,
};
