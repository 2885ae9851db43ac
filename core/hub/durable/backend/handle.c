/* The states of a handle, which are the same for both backends. */
#include "hub/internal.h"

void ph__handle_enter(ph_handle *handle, ph_handle_state state) {
  enum { ENDS = 1 << PH_HANDLE_FENCED | 1 << PH_HANDLE_DELETED };
  static const uint8_t permitted[PH_HANDLE_STATES] = {
      [PH_HANDLE_OPENING] = 1 << PH_HANDLE_OPEN | 1 << PH_HANDLE_SUPERSEDED | ENDS,
      [PH_HANDLE_OPEN] = ENDS};
  PH_ASSERT(permitted[handle->state] >> state & 1);
  handle->state = state;
  ph__row_dirty(handle->hub, handle->row);
  handle->changed(handle);
}

void ph__handle_block(ph_handle *handle, bool blocked) {
  if (handle->blocked == blocked) return;
  handle->blocked = blocked;
  ph__row_dirty(handle->hub, handle->row);
}

void ph__handle_close(ph_handle *handle) {
  if (handle->state == PH_HANDLE_CLOSED) return;
  handle->backend->close(handle);
  handle->state = PH_HANDLE_CLOSED;
  handle->blocked = handle->has_state = false;
}

void ph__handle_remove(ph_handle *handle, uint64_t cause) {
  if (handle->removes || handle->state == PH_HANDLE_CLOSED || handle->state > PH_HANDLE_OPEN)
    return;
  handle->removes = true;
  handle->dormant = false;
  handle->cause = cause;
  handle->backend->remove(handle);
}
