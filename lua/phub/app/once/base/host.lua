-- The host: what a layer above, such as phub.actor, may tell phub.app.once about a server. A program's own module has the
-- default host, so no name in that module means anything here, except for the callbacks of gen_server.
local hosts = {}

--- `state` is the state of the gen_server. Only `is_orphan` may wait.
---@class phub.once.host
local DEFAULT = {}

local function nothing() end

local function never() return false end

-- ---- The state

--- True if the state holds nothing, so that the child ends. A run that empties the state has to be marked.
---@type fun(state: any): boolean
DEFAULT.is_empty = never

--- True if the next message would find the same state if the child were empty.
---@type fun(state: any): boolean
DEFAULT.is_default = never

--- Replaces the contents of the state by a packed state: before the commit of a marked run, and before a rehearsal.
--- The next callback has to begin as its replay would: with tables that nothing else shares, and that have no past.
---@type fun(state: any, packed: string)
DEFAULT.set_saved_state = nothing

--- Follows the start of an instance that has taken over a saved state, has saved it again, and has nothing to replay.
---@type fun(state: any)
DEFAULT.state_loaded = nothing

--- What a marked run has changed beside the state.
---@type fun(state: any): phub.once.records?
DEFAULT.changed_records = nothing

--- Follows the save of the state's end.
---@type fun(state: any)
DEFAULT.state_ended = nothing

--- The ids of the children that are cancelled when the state ends.
---@type fun(): string[]
DEFAULT.dependants = function() return {} end

--- The target and the message of a cast that leaves with the commit of this child's erasure.
---@type fun(id: string): phub.hub_child_spec?, any
DEFAULT.erasure_notice = nothing

--- Asks whether the child's owner no longer has it among its dependants. nil: no answer. Runs in another process.
---@type fun(state: any): boolean?
DEFAULT.is_orphan = never

--- The children whose reports an unanswered call waits for, by id. Each has the call that the server gets instead if
--- that child is gone.
---@type fun(state: any): table<string, table>?
DEFAULT.awaited_reports = nothing

-- ---- Runs

--- For how many ms a call without a key may wait before it is dropped. See delivery/expiry.lua.
---@type fun(message: any): number?
DEFAULT.ttl_of = nothing

--- Why this node's code must not run a message of this origin, or its replay. A second sentence has the remedy.
---@type fun(state: any, origin: phub.once.origin?): string?
DEFAULT.obstacle = nothing

--- A digest of the program's code. Without one, a replay does not compare random numbers.
---@type fun(): integer?
DEFAULT.code_digest = nothing

--- The callbacks get the run as their third argument, and return only the reply, or core.noreply.
---@type boolean
DEFAULT.takes_runs = false

--- Follows the save of a run. For an unmarked run, it takes the place of `set_saved_state`.
---@type fun(state: any, run: phub.once.run, packed: string, has_changed: boolean)
DEFAULT.run_saved = nothing

---@type fun(state: any, reason: any, refusal: phub.error?, suspends: boolean?)
DEFAULT.run_failed = nothing

--- The refusal that a raised value stands for.
---@type fun(state: any, raised: any): phub.error?
DEFAULT.refusal_of = nothing

--- True for a refusal that ends once other messages have made room. A cast that raises it stays in its outbox.
---@type fun(refusal: phub.error): boolean
DEFAULT.lacks_room = never

--- Precedes the replay of a timer. `fired_at` is a wall time, and nil if a migration has cancelled or replaced the timer.
---@type fun(state: any, event: table, fired_at: integer?)
DEFAULT.timer_replayed = nothing

--- The callback of a timer was abandoned or cancelled, or has raised a refusal.
---@type fun(state: any, event: table, cause: phub.error?)
DEFAULT.timer_discarded = nothing

--- A replay sleeps only for the rest of the time.
---@type boolean
DEFAULT.has_durable_sleeps = false

--- The callbacks learn only whether a cancelled timer was set, so a journal need not record the time that was left.
---@type boolean
DEFAULT.hides_time_left = false

--- The server handles no message of a topic, so a callback must not subscribe.
---@type boolean
DEFAULT.drops_topics = false

--- A cast to a child that has ended is dropped without a warning.
---@type boolean
DEFAULT.outlives_targets = false

--- The call that takes the place of a cancel, for a server whose callbacks never wait.
---@type table|false
DEFAULT.cancel_message = false

-- ---- Steps

--- The table whose fields a step may change.
---@type fun(state: any, module: table): table?
DEFAULT.fields_of = function(state, module)
  local is_saved_as_it_is = not module.prepare_handover_state
  if is_saved_as_it_is and type(state) == "table" then return state end
end

--- A table from which all of the program's code for this module can be reached.
---@type fun(module: table): table
DEFAULT.code_of = function(module) return module end

--- The rows that a step may change, by collection and key.
---@type fun(state: any): table<string, table>?
DEFAULT.attached_rows = nothing

--- One such row, for the replay of a step.
---@type fun(state: any, collection: string, key: integer|string): any
DEFAULT.attach_row = nothing

-- ---- Rehearsals

--- Callbacks can be rehearsed, which needs `set_saved_state`.
---@type boolean
DEFAULT.is_rehearsed = false

--- Names a record that the rehearsal has left otherwise than the first run.
---@type fun(state: any): string?
DEFAULT.rehearsed_difference = nothing

--- The program's line that handles the message.
---@type fun(state: any, message: any): string?
DEFAULT.place_of = nothing

-- ---- For operators

--- The state as the program knows it, for `phub inspect` and gen_server.get_state. Runs no code of the program's.
---@type fun(state: any): any
DEFAULT.visible_state = function(state) return state end

--- Each value of the program in the text has to go through `show`, since the text may be logged.
---@type fun(message: any, show: fun(value: any): string): string?
DEFAULT.describe_message = nothing

---@type fun(message: any): string?
DEFAULT.method_of = nothing

---@type fun(reply: any, show: fun(value: any): string): string?
DEFAULT.describe_reply = nothing

---@type fun(state: any): phub.once.task?
DEFAULT.describe_task = nothing

--- The id of the child for which this one's memory and CPU time count.
---@type fun(state: any): string?
DEFAULT.owner_of = nothing

--- What a profile calls the run for this message. A sample calls it in the middle of any code.
---@type fun(state: any, message: any): string?
DEFAULT.name_run = nothing

--- The hub's uptime since which the deployed code could have started the child. math.maxinteger: no time is proven.
--- nil: the child has no declared type.
---@type fun(state: any): integer?
DEFAULT.startable_since = function() return nil end

--- Operators restore such children one by one.
---@type boolean
DEFAULT.is_restorable = false

--- Decodes what a restore has sent. Raises if the state could not be used.
---@type fun(bytes: string, request: phub.once.restore_request): phub.once.image
DEFAULT.read_image = function() error("only actors can be restored", 0) end

local KEY = {}

--- Changes the host of a gen_server module. Raises for a field that the interface does not have.
---@param module table
---@param fields table<string, any>  of phub.once.host
---@return table module
function hosts.set(module, fields)
  local host = {}
  for name, value in next, hosts.of(module) do host[name] = value end
  for name, value in next, fields do
    if DEFAULT[name] == nil then error("a host has no field " .. name, 2) end
    host[name] = value
  end
  return rawset(module, KEY, host)
end

---@param module table
---@return phub.once.host
function hosts.of(module) return rawget(module, KEY) or DEFAULT end

return hosts
