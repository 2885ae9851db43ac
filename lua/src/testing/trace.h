/* The trace of a simulated cluster: the events of all its nodes in one order, for phub's own tests
 * of invariants across nodes (spec/app/support/invariants.lua).
 *
 * An event is a list: the node's number, a kind, and the fields of that kind. Tracing takes no
 * memory from the node and sends no message, and the events of a node outlive its crash.
 *
 *   open    hub, child                       the child's register is being opened
 *   record  hub, child, name, packed value   part of the next write; a packed nil is a removal
 *   write   hub, child, number
 *   commit  hub, child, number               includes all earlier writes since `open` */
#ifndef LPH_TESTING_TRACE_H
#define LPH_TESTING_TRACE_H

#include "testing/node.h"

/* The node adds the four kinds above from now on, until it ends. */
void lph_trace_saves(lph_sim_node *n);
/* Adds an event whose kind and fields are the strings on the stack. [-0, +0] */
int lph_trace_arguments(lua_State *L, lph_sim_node *n);
/* Pushes the list of the events, and empties the trace. Raises if one is lost. [-0, +1] */
int lph_trace_take(lua_State *L, ph_buf *trace);

#endif
