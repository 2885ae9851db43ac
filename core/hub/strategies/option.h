/* Strategies as data: their names, versions and options.
 *
 * A strategy travels as [name, version, { option = value }], and the strategies of a hub as an
 * array of these in the order of ph_kind; nil stands for the default one. Options with their
 * default value are left out, so that nodes which lack an option can work with nodes that do not
 * use it.
 *
 * Strategies that the host brings may have options of any kind. These travel as they were given. */
#ifndef PH_HUB_OPTION_H
#define PH_HUB_OPTION_H

#include <stddef.h>
#include <stdint.h>

typedef enum ph_kind {
  PH_REDUNDANCY,
  PH_MIGRATION,
  PH_SYNCHRONIZATION,
  PH_PARTITION_TOLERANCE,
  PH_DISTRIBUTION,
  PH_KINDS
} ph_kind;

typedef enum ph_option_type {
  PH_OPTION_BOOLEAN,
  PH_OPTION_MS,     /* at least 0; HUGE_VAL: for ever */
  PH_OPTION_COUNT,  /* a whole number from `least` to `most`; it may have one word, that means 0 */
  PH_OPTION_NUMBER, /* above `least`, and at most `most` */
  PH_OPTION_WORD    /* one of `words`, by its place */
} ph_option_type;

typedef struct ph_option {
  const char *name; /* NULL: there are no more */
  ph_option_type type;
  double normal; /* the default. HUGE_VAL of a NUMBER: unlimited; NAN: it must be given */
  double least, most;
  const char *const *words; /* ends with NULL */
} ph_option;

struct ph_hub;
struct ph_member;
struct ph_reader;
struct ph_bytes;

typedef struct ph_raw { /* what the state of a strategy with raw options begins with */
  const struct ph_strategy *is;
  struct ph_bytes *options; /* a packed map */
  uint64_t hash;            /* ph_value_hash of it */
} ph_raw;

typedef struct ph_strategy { /* the table of each kind begins with this: see hub/host/strategy.h */
  const char *name;
  uint32_t version;                           /* another one is another strategy */
  const ph_option *options;                   /* NULL: none */
  bool raw;                                   /* it has any options, and its state a ph_raw */
  size_t size;                                /* of its state in a hub; 0: the options alone */
  int (*begin)(void *self, struct ph_hub *h); /* NULL: nothing to do */
  void (*end)(void *self, struct ph_hub *h);  /* likewise */
  /* What this strategy has sent on another node, by ph__strategy_says. NULL: it sends nothing. */
  int (*heard)(void *self, struct ph_hub *h, struct ph_member *from, struct ph_reader *r);
} ph_strategy;

extern const char *const ph_kind_names[PH_KINDS];
/* phub's own strategies of a kind, the default one first; NULL past the last */
const ph_strategy *ph_strategy_at(ph_kind kind, size_t i);

#endif
