/* The unfinished sends of one socket, in the order of their calls.
 *
 * Only the first send is written, so the bytes of two sends never mix. Every caller in the queue
 * writes that first send, whoever has made it, until its own is complete. A lock would not do: its
 * holder may be a coroutine that is never resumed, or a process that is killed in mid-message.
 *
 * The queue does no I/O, and knows no timeouts. */
#ifndef LPH_SEND_QUEUE_H
#define LPH_SEND_QUEUE_H

#include "process/lsched.h"

/* A queue is a ph_list inside a userdata, its owner, whose first user value anchors the sends. */
typedef struct lph_queued_send {
  ph_list link;
  ph_list *queue;
  lua_Integer next, last; /* the positions in its data that remain; complete if next > last */
  ph_ref wait;            /* the latest wait of its caller, or 0 */
  bool must_finish;       /* it stays in the queue if its caller is killed, closed or raises */
} lph_queued_send;

/* Appends a send of the string at index `data`. It replaces the queue's owner on the top of the
 * stack, as a to-be-closed slot [-1, +1]. Raises for lack of memory. */
lph_queued_send *lph_send_enqueue(lua_State *L, ph_list *queue, int data);

/* Pushes the first send of the queue that holds the send at index `own`, and its data [-0, +2]. */
lph_queued_send *lph_send_push_first(lua_State *L, int own);

/* n more bytes of the send at index idx were written. If that completes it, it leaves the queue
 * and its caller is woken. */
void lph_send_advance(lua_State *L, int idx, size_t n);

void lph_open_send_queue(lua_State *L);

#endif
