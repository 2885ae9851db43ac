/* Child specs: kept once per distinct content, without the child's id, and refcounted.
 *
 * A spec is one packed map as the user gave it (its id left out), checked and taken apart once.
 * What the user did not give is not in the map; the parsed fields have the defaults. One field is
 * not the user's: `nodes`, from the child_mapping of a start. */
#ifndef PH_HUB_SPEC_H
#define PH_HUB_SPEC_H

#include "base/buf.h"
#include "base/index.h"
#include "proc/supervisor.h"

enum { PH_MAX_LABELS = 16, PH_MAX_LABEL = 255 /* bytes of a name or a value */ };

/* A start function by its names. All specs that name it share this record. */
typedef struct ph_entry {
  uint64_t hash;
  uint32_t refs;
  uint32_t specs;   /* how many name it */
  uint32_t lacking; /* how many members of the hub do not have it (able.c) */
  uint16_t module_len, function_len;
  bool implies_handover; /* for a child that it has started: see ph_hub_start_implies_handover */
  bool needs_timers;     /* the host's own: the function has failed while a server's timer waited */
  bool has_crashed_elsewhere; /* a child of it, on another node */
  const char *function;
  char module[]; /* and a NUL, the function's name, and a NUL */
} ph_entry;

typedef struct ph_spec {
  uint32_t refs;
  uint32_t host; /* the host's own (a cached start function); 0 at first */
  uint64_t hash;
  ph_restart restart;
  bool supervisor;               /* type */
  bool durable;                  /* its state outlives its node: durable/durable.h */
  bool exactly_once;             /* see hub/host/once.h */
  bool has_durable;              /* that field was given, true or false */
  bool has_shutdown;             /* likewise */
  uint64_t sleep_after;          /* ms without a callback, see children/sleep.c; 0: never */
  uint64_t key_lifetime;         /* ms; 0: the default */
  uint64_t plain_hash;           /* with it: ph_value_hash of the spec without that field */
  uint64_t shutdown;             /* ms, or one of PH_SHUTDOWN_* */
  const char *module, *function; /* inside blob */
  size_t module_len, function_len;
  ph_entry *entry;     /* the same two names */
  const uint8_t *args; /* a packed array; NULL, 0 when the spec has none */
  size_t args_len;
  const uint8_t *modules; /* a packed array of strings; NULL when not given: { module } */
  size_t modules_len;
  const uint8_t *nodes; /* a packed array of node names: where its start wants it; NULL: anywhere */
  size_t nodes_len;
  ph_key required; /* `requires`, a packed map of labels; p NULL: any node will do */
  uint32_t durable_at, durable_end; /* that field and its value in blob */
  uint32_t blob_len;
  uint8_t blob[]; /* the packed map */
} ph_spec;

typedef struct ph_specs { /* one per hub */
  const ph_env *env;
  ph_index index, entries;
  uint64_t seed;
  void (*forget)(void *ctx, ph_spec *s); /* the host's: a spec is about to be freed; may be NULL */
  void *forget_ctx;
} ph_specs;

void ph_specs_init(ph_specs *s, const ph_env *env, uint64_t seed);
void ph_specs_deinit(ph_specs *s); /* frees those that are left, too */
/* Checks the packed map and gives the one ph_spec of that content, a reference more. Errors:
 * PH_ESPEC (`key` names the field, a static string), PH_ENOMEM. */
[[nodiscard]] int ph_spec_get(ph_specs *s, const void *blob, size_t n, ph_spec **out,
                              const char **key);
/* The same spec with these nodes, a packed array of names; a new reference. */
[[nodiscard]] int ph_spec_placed(ph_specs *ss, const ph_spec *s, const void *nodes, size_t n,
                                 ph_spec **out);
/* Specs travel without the field `durable`, and messages say which ones are durable. */
void ph_w_spec(ph_buf *b, const ph_spec *s);
[[nodiscard]] int ph_spec_durable(ph_specs *ss, const ph_spec *s, ph_spec **out); /* as above */
ph_spec *ph_spec_ref(ph_spec *s);
void ph_spec_unref(ph_specs *ss, ph_spec *s);

/* True for a packed map of 1 to `most` labels. */
bool ph_labels_are_valid(ph_key map, uint32_t most);

/* The record of this start function, a reference more; NULL: no memory. */
ph_entry *ph_entry_get(ph_specs *ss, const char *module, size_t m, const char *function, size_t f);
void ph_entry_unref(ph_specs *ss, ph_entry *e);

#endif
