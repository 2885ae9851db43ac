/* What the view reports to succession.c. */
#ifndef PH_HUB_SUCCESSION_H
#define PH_HUB_SUCCESSION_H

#include "hub/host/hub.h"

/* This node may have missed a stop and a start. With a database, the next child then looks like a
 * sleeper that has woken, so the waiting plain messages may reach only their own start. */
void ph__mail_pin(ph_hub *h);

#endif
