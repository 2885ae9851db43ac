-- Servers: a module of callbacks, a state, and messages handled one after the other.
--
--   function M.init(args) return state end                  -- nil, reason refuses the start
--   function M.handle_call(state, msg, from) return reply, new_state end
--   function M.handle_cast(state, msg) return new_state end
--   function M.handle_info(state, msg) return new_state end
--   function M.terminate(state, reason) end
--   function M.prepare_handover_state(state) return handover end
--   function M.alter_handover_state(state, handover) return new_state end
--   M.state_version = 2                                     -- of states that are saved or handed over; default 1
--   function M.migrate_state(saved, from_version) return migrated end
--   M.callback_timeout = 20000                              -- ms after which a callback crashes the server
--
-- All but init are optional: a call or cast to a module without the callback ends the server by an
-- error, other messages are ignored. A new state of nil keeps the old one. If init has returned a
-- table, only a table replaces it, and `nil, reason` from handle_call refuses the call. Callbacks may
-- wait. The handover callbacks serve children that move with their state; without them the whole
-- state is handed over.
require "phub.internal.lua_version"
local core = require "phub.core"
require "phub.internal.error"
local refusal = require "phub.internal.refusal"
require "phub.internal.server_results"
local server_state = require "phub.internal.server_state"
require "phub.internal.wrapped"

---@alias phub.server phub.dest|{ hub: any, child: string|phub.hub_child_spec }

---@class phub.gen_server
local gen_server = {
  --- Starts a server; the arguments are copied; waits until init has returned.
  --- opts.name: a name to register. `nil, reason`: what init refused with, `{ "error", message,
  --- traceback }` for one that raised, or an error (`already_registered`, `invalid_option`).
  ---@type fun(module: table, args?: any, opts?: { name?: string }): phub.pid?, any
  start = core.server_start,
  --- The same, linked to the caller unless that is the main chunk.
  ---@type fun(module: table, args?: any, opts?: { name?: string }): phub.pid?, any
  start_link = core.server_start_link,
  --- The server's reply. It may be nil or false, so test err: `timeout`, `noproc`, `noconnection`,
  --- `no_child`, `busy`, `exit` (err.reason), `calling_self`, `circular_call`, `not_serialisable` or
  --- `too_large` (of the message or the reply).
  ---@type fun(dest: phub.server, msg: any, timeout?: number): any, phub.error?
  call = core.server_call,
  --- Sends a message for handle_cast; returns as `phub.process.send`.
  ---@type fun(dest: phub.server, msg: any, timeout?: number): true?, phub.error?
  cast = core.server_cast,
  --- Answers a call whose handle_call returned `noreply`, from any process. A value that cannot travel
  --- is an error here and for the caller: `not_serialisable`, `too_large`.
  ---@type fun(from: phub.ref, value: any): true?, phub.error?
  reply = core.server_reply,
  --- Ends a server (terminate runs) and waits for it. Default reason: "normal". `nil, err`: `noproc`,
  --- or `exit` when it ended for another reason (err.reason).
  ---@type fun(dest: phub.server, reason?: any): true?, phub.error?
  stop = core.server_stop,
  --- A copy of the server's state, once it has handled the messages before this request. No callback runs for it.
  --- `nil, err`: as `call`, and `invalid_argument` (no gen_server).
  ---@type fun(dest: phub.server, timeout?: number): any, phub.error?
  get_state = server_state.get,
  --- Sets the calling server's timer of that name, for callbacks: handle_info gets { "timer", name } in
  --- `ms` milliseconds, and then every `ms` with `every = true`. A timer moves with the state.
  ---@type fun(name: string, ms: number, opts?: { every?: boolean }): true?, phub.error?
  timer = core.server_timer,
  --- Stops it, also one whose message is in the mailbox: the milliseconds that were left, or false when
  --- there is none.
  ---@type fun(name: string): number|false
  cancel_timer = core.server_cancel_timer,
  --- For callbacks of a child with `exactly_once`: calls fn(key) and records its results, which a replay gets instead.
  --- fn runs at least once, always with the same key. A replay gives a step only the results of a step with the same
  --- name (doc/hubs/exactly_once.md).
  ---@type fun(name: string|(fun(key: string): ...), fn?: (fun(key: string): ...)): ...
  step = core.server_step,
  --- As the reply of handle_call: it comes later, by `reply`.
  noreply = core.noreply,
  --- As a reply: the caller gets `nil, err`, with the code `refused`, `err.reason` and `err.details`.
  --- A phub error as the reason is passed on with its own code, and `err.forwarded`.
  ---@type fun(reason: any, details?: any): phub.refusal
  refusing = refusal.new,
  --- As the result of a callback (the reply of handle_call): the server stops with that reason, and
  --- answers the call if a reply is given.
  ---@type fun(reason: any, reply?: any): table
  stopping = core.stopping,
}

return gen_server
