-- Light processes: each has a pid and a mailbox, messages are copied, all share one Lua state.
require "phub.internal.lua_version"
local core = require "phub.core"
require "phub.internal.error"

---@alias phub.pid lightuserdata  prints as <name@host.serial>; `pid.node` is the node's name
---@alias phub.ref lightuserdata
---@alias phub.dest phub.pid|string|{ [1]: string, [2]: string }  a pid, a name, or { name, node }

---@class phub.process_info
---@field state "running"|"runnable"|"waiting"
---@field mailbox integer  messages that it has not read
---@field received integer  messages that it was sent so far
---@field busy number  ms that it has run so far
---@field started integer  when it was started, as os.time gives it
---@field memory integer  about how many bytes it holds
---@field child? { hub: string, id: string }  if it is a child of a hub

---@class phub.process
local process = {
  --- Starts a process that runs fn(...), later; the arguments are copied. `nil, err`:
  --- `not_serialisable`, `too_large`.
  ---@type fun(fn: function, ...: any): phub.pid?, phub.error?
  spawn = core.spawn,
  --- The same, linked to the caller: when one of them ends, the other gets its exit signal.
  ---@type fun(fn: function, ...: any): phub.pid?, phub.error?
  spawn_link = core.spawn_link,
  --- The same, monitored by the caller; the second result is the monitor's ref.
  ---@type fun(fn: function, ...: any): phub.pid?, phub.ref|phub.error
  spawn_monitor = core.spawn_monitor,
  --- The caller's pid.
  ---@type fun(): phub.pid
  self = core.self,

  --- Sends a message (not nil). A dead pid is no error. `nil, err`: `not_serialisable`, `too_large`,
  --- `noproc` (an unknown name of this node), `noconnection` (a name of a node not in view), `busy`
  --- (the way there stayed full for `timeout` ms, default 5000).
  ---@type fun(dest: phub.dest, msg: any, timeout?: number): true?, phub.error?
  send = core.send,
  --- The oldest message, or the oldest for which match(msg) is true; waits at most timeout ms
  --- (default: for ever), then `nil, { code = "timeout" }`. match must not wait.
  ---@type fun(match?: number|(fun(msg: any): any), timeout?: number): any, phub.error?
  receive = core.receive,
  --- Sends a message in `ms` milliseconds; the result is for cancel_timer. `nil, err`: `not_serialisable`,
  --- `too_large`.
  ---@type fun(ms: number, dest: phub.dest, msg: any): phub.ref?, phub.error?
  send_after = core.send_after,
  --- Stops a timer of send_after: the milliseconds that were left, or false when it has fired.
  ---@type fun(timer: phub.ref): number|false
  cancel_timer = core.process_cancel_timer,

  --- Ends the caller; no pcall catches it. Default reason: "normal". In the main chunk it ends the
  --- program: with code 0 for "normal" and "shutdown", else 1.
  ---@type fun(reason?: any)
  exit = core.exit,
  --- Sends an exit signal; "kill" cannot be trapped. Default reason: "normal". To a process that has ended it
  --- does nothing. `nil, err`: `not_serialisable`, `too_large` (the reason).
  ---@type fun(pid: phub.pid, reason?: any): true?, phub.error?
  kill = core.kill,
  --- Links the caller with a process: when one ends, the other gets its exit signal, at once with the reason
  --- "noproc" if it has ended already.
  ---@type fun(pid: phub.pid): true?, phub.error?
  link = core.link,
  --- Ends a link, if there is one.
  ---@type fun(pid: phub.pid): true
  unlink = core.unlink,
  --- Has the message { "DOWN", ref, pid, reason } sent to the caller when a process ends, at once with the reason
  --- "noproc" if there is none, "noconnection" if its node is not in view.
  ---@type fun(dest: phub.dest): phub.ref?, phub.error?
  monitor = core.monitor,
  --- Ends a monitor: no DOWN of it is in the mailbox, or comes.
  ---@type fun(ref: phub.ref): true
  demonitor = core.demonitor,
  --- Exit signals become messages { "EXIT", pid, reason }. Returns what it was before.
  ---@type fun(on: boolean): boolean
  trap_exit = core.trap_exit,

  --- Gives a process of this node (default: the caller) a name. `nil, err`: `already_registered`,
  --- `noproc`.
  ---@type fun(name: string, pid?: phub.pid): true?, phub.error?
  register = core.register,
  --- Takes a name away. `nil, err`: `noproc` (nobody has it).
  ---@type fun(name: string): true?, phub.error?
  unregister = core.unregister,
  --- The process of this node that has the name, or nil.
  ---@type fun(name: string): phub.pid?
  whereis = core.whereis,

  --- Does this process of this node live? Not once it was sent an exit signal that ends it (that one
  --- then has its turn first). Of another node's: `not_supported`.
  ---@type fun(pid: phub.pid): boolean?, phub.error?
  alive = core.program_alive,
  --- The pids of all living processes of this node, in no particular order.
  ---@type fun(): phub.pid[]
  list = core.processes,
  --- What a process of this node does, and has done (doc/api/process.md). `nil, err`: `noproc`, `not_supported`
  --- (another node's).
  ---@type fun(pid: phub.pid): phub.process_info?, phub.error?
  info = core.info,

  --- Waits ms milliseconds (`math.huge`: for ever). Where nobody can wait it raises `cannot_wait`, as yield does.
  ---@type fun(ms: number)
  sleep = core.program_sleep,
  --- Waits until a descriptor can be read ("r"), written ("w") or either ("rw"), or has an error: tells which. Only
  --- the caller waits. `fd` is a number, or an object with the method `getfd` (luasocket) or `pollfd` (cqueues).
  --- `nil, err`: `timeout` (after that many ms; default: for ever), `invalid_argument` (not open, or another mode).
  ---@type fun(fd: integer|table|userdata, mode: "r"|"w"|"rw", timeout?: number): "r"|"w"|"rw"|nil, phub.error?
  wait_fd = core.wait_fd,
  --- Calls the function `name` of a module in a thread that has a Lua state of its own, and returns its results. Only
  --- the caller waits, also for a thread that is free (`offload_threads` of node.start). Arguments and results travel
  --- as messages do. `nil, err`: `module_not_found`, `function_not_found`, `raised` (an error in the function; as
  --- `err.reason` with its traceback), `not_serialisable`, `too_large`, `no_memory`.
  ---@type fun(module: string, name: string, ...: any): ...
  offload = core.offload,
  --- As coroutine.wrap. But where the coroutine waits, in a call of phub's, whoever has called it waits too: so it only
  --- gets values. Coroutines that a generic `for` calls do the same.
  ---@type fun(fn: function): fun(...: any): ...
  wrap = core.wrap,
  --- Lets the other processes run that want to.
  ---@type fun()
  yield = core.yield,
  --- Returns fn(...). No other process runs until it has returned, but while it waits. After `unyieldable_timeout`
  --- (of node.start) of CPU time the error `unyieldable` is raised in fn.
  ---@type fun(fn: function, ...: any): ...
  undisturbed = core.undisturbed,
  --- A monotonic clock in milliseconds.
  ---@type fun(): number
  now = core.now,

  --- For a hub's child, the caller: with true it is not moved to another node until it calls this with false, or until
  --- `max_defer_time` of the migration strategy is over. A node that leaves moves it all the same.
  ---@type fun(on: boolean): true
  stay = core.stay,
  --- For a hub's child, the caller: keeps a value for its next instance, on whichever node. Returns when this node and
  --- another one have it (doc/hubs/durable.md). `nil, err`: `no_child`, `not_serialisable`, `too_large`, `storage_full`,
  --- `storage_failed`, `incompatible_strategies` (replication), `invalid_argument` (a durable gen_server).
  ---@type fun(value: any): true?, phub.error?
  save = core.save,
  --- What the child has saved last, or nil. `nil, err`: `no_child`, `incompatible_strategies`.
  ---@type fun(): any, phub.error?
  saved = core.saved,
}

return process
