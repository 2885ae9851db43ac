/* What child_stop.c needs of child.c. */
#ifndef PH_CHILD_STOP_H
#define PH_CHILD_STOP_H

#include "hub/children/children.h"

int ph__child_kill(ph_hub *h, ph_child *c);
void ph__child_gone(ph_child *c); /* Frees a child without a process, after its last commit. */

#endif
