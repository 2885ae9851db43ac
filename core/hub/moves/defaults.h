/* The default timeouts of a hot swap, in ms. A node also uses them to pass on a state that has
 * arrived there, whatever the migration strategy is. */
#ifndef PH_HUB_MOVES_DEFAULTS_H
#define PH_HUB_MOVES_DEFAULTS_H

enum { PH_RETENTION_MS = 5000, PH_DATA_WAIT_MS = 3000, PH_START_WAIT_MS = 10000 };

#endif
