-- Every function of phub, node, process, gen_server, supervisor, future, distributor and of results,
-- and of what they hand out: its calls with nothing, nil, a wrong type, an unknown name, a wrong
-- field. "hub, ..." stands for the blocks of validation_spec, which takes the functions of hubs one by one.
-- A function without a row fails here.
-- quick: the public functions
local phub = require "phub"
local children = require "spec.support.children"
local refusal = require "spec.support.refused"
local refused, by_name = refusal.check, refusal.by_name

local LONG = ("x"):rep(2048)
local function fn() end

describe("every function:", function()
  local process, gen_server = phub.process, phub.gen_server
  local hub, pid, server
  local module = { init = function() return {} end, handle_call = function() return 1 end }

  setup(function()
    hub = assert(phub.start_link { hub_id = "v" })
    pid = process.self()
    server = assert(gen_server.start(module))
  end)
  teardown(function()
    assert(gen_server.stop(server))
    assert(phub.stop(hub))
  end)
  after_each(function() refusal.works(hub) end)

  local HUB = {} -- the hub, PID a process, SERVER a server, in the arguments of a row
  local PID, SERVER = {}, {}

  local function R(pattern, ...) return { raises = pattern, args = table.pack(...) } end
  local function E(code, ...) return { code = code, args = table.pack(...) } end
  local function K(code, key, ...) return { code = code, key = key, args = table.pack(...) } end
  local function G(value, ...) return { gives = table.pack(value), args = table.pack(...) } end

  -- What a destination or a process may be.
  local function dests(name)
    return R(("#1 to '%s' %%(pid"):format(name), nil), R(("#1 to '%s' %%(pid"):format(name), 1)
  end
  local no_dest = "pid, name or { name, node } expected, got "

  local ok_result = { status = "ok", started = {}, stopped = {}, errors = {}, rollback = false }
  -- A result that is empty, one without its fields, one whose list, entries or parts are wrong.
  local function results(name, what, empty)
    local list = what == "start result" and "started" or "stopped"
    local part = ({ first = "id", cids = "id" })[name] or what == "start result" and "instances" or "nodes"
    local looks_at = ({ status = "status", errors = "errors", format = "status" })[name] or list
    local rows = {
      R(("#1 to '%s' %%(%s expected, got nil"):format(name, what), nil),
      R(("#1 to '%s' %%(%s expected, got string"):format(name, what), "x"),
      E("timeout", nil, { code = "timeout", message = "m" }),
      G(empty, ok_result), K("invalid_argument", looks_at, {}),
      K("invalid_argument", looks_at, { status = true, [list] = 1, errors = "x" }),
    }
    if name == "format" then
      table.insert(rows, K("invalid_argument", list, { status = "ok" }))
      table.insert(rows, K("invalid_argument", "errors", { status = "error", [list] = {} }))
    elseif looks_at == list then
      table.insert(rows, K("invalid_argument", list .. "[1]", { [list] = { 1 } }))
      table.insert(rows, K("invalid_argument", list .. "[1]." .. part, { [list] = { {} } }))
    end
    return rows
  end

  local rows = {
    start_link = "hub, start_link", start_child = "hub, start_child",
    start_children = "hub, start_children",
    stop_child = "hub, stop_child", stop_children = "hub, stop_children", stop = "hub, the hub",
    child_lookup = "hub, the reads", get_pid = "hub, the reads", get_pids = "hub, the reads",
    process_list = "hub, the reads", nodes = "hub, the reads", call = "hub, messages by id",
    cast = "hub, messages by id", send = "hub, messages by id",
    registry_dump = { G({}, HUB) }, process_registry = { G({}, HUB) },
    is_alive = { G(false, "nobody"), G(true, HUB), R("hub or its id expected, got nil", nil) },
    is_locked = { G(false, HUB) }, is_partitioned = { G(false, HUB) },
    labels = { G({ ["nonode@nohost"] = {} }, HUB) },
    ask_again = { G(true, HUB), R("#1 to 'ask_again' %(hub or its id expected, got nil", nil) },
    set_partitioned = { R("#2 to 'set_partitioned' %(boolean expected, got nil", HUB, nil),
      E("not_supported", HUB, true) },
    sync_digest = { R("#1 to 'sync_digest' %(hub or its id expected, got nil", nil) },
    sync_data = { R("#2 to 'sync_data' %(what sync_digest has given expected", HUB, "x"),
      R("#2 to 'sync_data' %(string expected, got table", HUB, {}) },
    sync_send = { R("#2 to 'sync_send' %(string expected, got nil", HUB, nil, 1), E("noconnection", HUB, "a@b", 1),
      E("not_serialisable", HUB, "a@b", print) },
    sync_apply = { R("#2 to 'sync_apply' %(string expected, got nil", HUB, nil), E("malformed", HUB, "x") },
    tag_query = { R("#2 to '.*string expected, got nil", HUB, nil), R("#2 to '.*string expected, got number", HUB, 1),
      G({}, HUB, "nobody has it"), G({}, HUB, LONG), G({}, HUB, "") },
    metadata_query = { R("#2 to '.*string, number, boolean or pid expected, got nil", HUB, nil),
      R("#2 to '.*expected, got table", HUB, { shard = 1 }), G({}, HUB, "nobody has it"), G({}, HUB, LONG) },
    which_children = { R("#2 to 'which_children' %(invalid option 'all'%)", HUB, "all"),
      R("#2 to 'which_children' %(string expected, got table%)", HUB, {}) },
    promote_to_node = { R("#2 to 'promote_to_node' %(string expected, got number%)", HUB, 1),
      E("node_not_started", HUB), E("node_not_started", HUB, "a@b") },
    register_hook_handlers = { R("#2 to 'register_hook_handlers' %(string expected, got nil", HUB, nil, {}),
      R("#3 to 'register_hook_handlers' %(table expected, got nil", HUB, "k"), G(true, HUB, "k", {}),
      K("invalid_option", "[1]", HUB, "k", { 1 }) },
    cancel_hook_handlers = { R("#2 to 'cancel_hook_handlers' %(string expected, got number", HUB, 1, {}),
      R("#3 to 'cancel_hook_handlers' %(table expected, got string", HUB, "k", "a"), G(true, HUB, "k", { "a" }),
      K("invalid_option", "[1]", HUB, "k", { 1 }) },
    drain = { R("#1 to 'drain' %(hub or its id expected, got nil", nil),
      R("#2 to 'drain' %(table expected, got number", HUB, 1), K("invalid_option", "timeout", HUB, { timeout = -1 }),
      K("invalid_option", "time", HUB, { time = 1 }), E("no_target_nodes", HUB), E("not_alive", "nobody") },
    undrain = { R("#1 to 'undrain' %(hub or its id expected, got nil", nil), G(true, HUB), E("not_alive", "nobody") },
    migrate_child = { R("#2 to 'migrate_child' %(string expected, got nil", HUB),
      R("#3 to 'migrate_child' %(string expected, got number", HUB, "c", 1),
      R("#4 to 'migrate_child' %(table expected, got number", HUB, "c", "a@b", 1),
      K("invalid_option", "timeout", HUB, "c", "a@b", { timeout = "x" }), E("no_child", HUB, "c", "a@b"),
      E("no_child", HUB, LONG), E("node_not_found", HUB, "c", ""), E("not_alive", "nobody", "c", "a@b") },
    children = { G({}, HUB), R("#2 to 'children' %(selector expected, got string", HUB, "c"),
      R("#3 to 'children' %(table expected, got number", HUB, nil, 1), K("invalid_argument", "selector", HUB, {}),
      K("invalid_argument", "selector.tag", HUB, { tag = 1 }), K("invalid_option", "limit", HUB, nil, { limit = 0 }),
      G({}, HUB, { prefix = LONG }), E("not_alive", "nobody") },
    restart_children = { R("#2 to 'restart_children' %(selector or ids expected, got nil", HUB),
      R("#3 to 'restart_children' %(table expected, got number", HUB, "c", 1),
      K("invalid_argument", "selector", HUB, {}),
      K("invalid_argument", "children", HUB, { 1 }), K("invalid_option", "max_down", HUB, "c", { max_down = 0 }),
      E("no_child", HUB, setmetatable({ "c" }, { __index = function() return "d" end })),
      E("no_child", HUB, "c"), E("no_child", HUB, { LONG }), E("not_alive", "nobody", "c") },
    restart_child = { R("#2 to 'restart_child' %(child id or spec expected, got nil", HUB),
      R("#3 to 'restart_child' %(table expected, got number", HUB, "c", 1),
      K("invalid_option", "timeout", HUB, "c", { timeout = "x" }), K("invalid_child_spec", "id", HUB, {}),
      K("invalid_child_spec", "start", HUB, { id = "c" }), E("no_child", HUB, "c"), E("no_child", HUB, LONG),
      E("not_alive", "nobody", "c") },
    update_children = { R("#2 to 'update_children' %(selector or ids expected, got nil", HUB),
      R("#3 to 'update_children' %(function expected, got nil", HUB, "c"),
      R("#4 to 'update_children' %(table expected, got number", HUB, "c", fn, 1),
      K("invalid_argument", "selector", HUB, {}, fn), K("invalid_option", "max_down", HUB, "c", fn, { max_down = 0 }),
      E("no_child", HUB, "c", fn), E("no_child", HUB, LONG, fn), E("not_alive", "nobody", "c", fn) },
    await = { E("invalid_await_input", nil), E("invalid_await_input", "start_initiated"),
      E("invalid_await_input", {}), E("no_children", nil, { code = "no_children", message = "m" }) },
    child_spec = { R("#1 to 'child_spec' %(table expected, got nil", nil), R("table expected, got string", "h"),
      G({ id = "w", start = { "phub", "start_link", { { hub_id = "w" } } }, type = "supervisor" },
        { hub_id = "w" }) },
    run = { R("#1 to 'run' %(function expected, got number", 1), R("function expected, got table", {}) },
    halt = { R("#1 to 'halt' %(number expected, got string", "x"), R("#1 to 'halt'", 1.5) },
    handle_signals = { R("#1 to 'handle_signals' %(boolean expected, got no value"),
      R("boolean expected, got number", 1) },
    log_to = { R("#1 to 'log_to' %(function or nil expected, got number", 1), G(true, nil) },
    metrics = {}, -- status_spec has it
    fd = { G(phub.fd()) },
    turn = {}, -- outer_spec has it

    ["node.start"] = { R("#1 to 'start' %(table expected, got no value"), R("table expected, got number", 1),
      K("invalid_option", "name", {}), K("invalid_option", "colour", { name = "a@b", colour = 1 }),
      K("invalid_option", "join", { name = "a@b", join = "c@d" }),
      K("invalid_option", "max_message", { name = "a@b", max_message = "1" }),
      K("invalid_option", "max_queue", { name = "a@b", max_queue = 2 ^ 27 - 1 }),
      K("invalid_option", "max_unproven", { name = "a@b", max_unproven = 0 }),
      K("invalid_option", "offload_threads", { name = "a@b", offload_threads = 0 }),
      K("invalid_option", "handshake_timeout", { name = "a@b", handshake_timeout = "1" }),
      K("invalid_option", "tls", { name = "a@b", tls = {} }) },
    ["node.self"] = { G "nonode@nohost" }, ["node.address"] = { G(nil) }, ["node.list"] = { G {} },
    ["node.labels"] = { G {} },
    ["node.connect"] = { R("#1 to 'connect' %(string expected, got no value"), R("string expected, got table", {}),
      E("node_not_started", "a@b"), E("node_not_started", LONG) },
    ["node.forget"] = { R("#1 to 'forget' %(string expected, got no value"), R("string expected", 1),
      E("node_not_started", "a@b") },
    ["node.async"] = { R("#1 to 'async' %(string expected, got no value"), R("#2 to 'async' %(string expected", "a@b"),
      R("#3 to 'async' %(string expected", "a@b", "m", fn) },
    ["node.disconnect"] = { R("#1 to 'disconnect' %(string expected, got no value"), R("string expected", 1),
      E("node_not_started", "a@b") },
    ["node.monitor"] = { R("#1 to 'monitor' %(function expected, got nil", nil),
      R("function expected, got string", "x") },
    ["node.demonitor"] = { R("#1 to 'demonitor' %(ref expected, got nil", nil), R("ref expected, got table", {}) },
    ["node.before_stop"] = { R("#1 to 'before_stop' %(function expected, got nil", nil) },
    ["node.stop"] = { E "node_not_started" },

    ["process.spawn"] = { R("#1 to 'spawn' %(function expected, got nil", nil), R("function expected, got table", {}),
      E("not_serialisable", fn, fn), E("not_serialisable", fn, { f = fn }) },
    ["process.undisturbed"] = { R("#1 to 'undisturbed' %(function expected, got nil", nil),
      R("function expected, got table", {}), G(7, math.abs, -7) },
    ["process.spawn_link"] = { R("#1 to 'spawn_link' %(function expected, got nil", nil),
      E("not_serialisable", fn, fn) },
    ["process.spawn_monitor"] = { R("#1 to 'spawn_monitor' %(function expected, got nil", nil),
      E("not_serialisable", fn, fn) },
    ["process.stay"] = { R("#1 to 'stay' %(boolean expected, got nil", nil), R("boolean expected, got number", 1),
      G(true, true), G(true, false) },
    ["process.save"] = { R "#1 to 'save' %(value expected", E("no_child", 1) },
    ["process.saved"] = { E "no_child" },
    ["process.self"] = { G(PID) }, ["process.yield"] = { G() }, ["process.now"] = {}, ["process.list"] = {},
    ["process.send"] = { R("#1 to 'send' %(" .. no_dest .. "nil", nil, 1), R(no_dest .. "boolean", true, 1),
      R("{ name, node } must hold two strings", { "a" }, 1), R("#2 to 'send' %(a message cannot be nil", PID),
      R("#3 to 'send' %(number of milliseconds expected, got string", PID, 1, "x"), E("noproc", "nobody", 1),
      E("noproc", LONG, 1), E("noconnection", { "a", "b@c" }, 1), E("not_serialisable", PID, fn),
      E("not_serialisable", PID, { f = fn }) },
    ["process.receive"] = { R("#1 to 'receive' %(number of milliseconds expected, got table", {}),
      R("#1 to 'receive' %(milliseconds must be at least 0", -1), R("#2 to 'receive'", fn, "x"), E("timeout", 0),
      E("timeout", fn, 0) },
    ["process.exit"] = { R("reason: function", fn) },
    ["process.kill"] = { R("#1 to 'kill' %(pid expected, got nil", nil), R("pid expected, got string", "x", "kill"),
      E("not_serialisable", PID, fn) },
    ["process.link"] = { dests "link" }, ["process.unlink"] = { dests "unlink" },
    ["process.monitor"] = { R("#1 to 'monitor' %(" .. no_dest .. "nil", nil), R("must hold two strings", {}) },
    ["process.demonitor"] = { R("#1 to 'demonitor' %(ref expected, got nil", nil), R("ref expected, got table", {}) },
    ["process.trap_exit"] = { R("#1 to 'trap_exit' %(boolean expected, got nil", nil), R("boolean expected", 1) },
    ["process.sleep"] = { R("#1 to 'sleep' %(number of milliseconds expected, got nil", nil), R("got string", "1"),
      R("milliseconds must be at least 0", -1), R("milliseconds must be at least 0", 0 / 0) },
    ["process.wait_fd"] = { R("#1 to 'wait_fd' %(descriptor, or object .* expected, got nil", nil, "r"),
      R("#2 to 'wait_fd' %(string expected, got nil", 0, nil), R("#3 to 'wait_fd' %(number of mill", 0, "r", "x"),
      E("invalid_argument", 0, "x"), E("invalid_argument", -1, "r"), E("invalid_argument", 1 << 40, "r") },
    ["process.offload"] = { R("#1 to 'offload' %(string expected, got nil", nil, "f"),
      R("#2 to 'offload' %(string expected, got table", "m", {}), E("module_not_found", LONG, "f"),
      E("function_not_found", "string", "nothing"), E("not_serialisable", "string", "rep", fn) },
    ["os_process.spec"] = { R("#1 to 'spec' %(table expected, got nil", nil),
      K("invalid_child_spec", "cmd", { id = "a" }) },
    ["os_process.start_link"] = { R("#1 to 'start_link' %(table expected, got string", "x"),
      K("invalid_child_spec", "colour", { colour = 1 }), E("not_runnable", { id = "a", cmd = { "/no/such" } }) },
    ["os_process.signal"] = { R("#1 to 'signal' %(hub or its id expected, got nil", nil, "c", "HUP"),
      R("#2 to 'signal' %(string expected, got nil", "v", nil, "HUP"),
      R('#3 to \'signal\' %(name of a signal, as "HUP", expected, got nil', "v", "c"),
      E("not_alive", "nobody", "c", "HUP"), E("no_child", "v", "c", "HUP") },
    ["process.wrap"] = { R("#1 to 'wrap' %(function expected, got nil", nil) },
    ["process.send_after"] = { R("#1 to 'send_after' %(number of milliseconds expected, got nil", nil),
      R("#2 to 'send_after' %(" .. no_dest .. "nil", 1, nil, 1),
      R("#3 to 'send_after' %(a message cannot be nil", 1, PID),
      E("not_serialisable", 1, PID, fn) },
    ["process.cancel_timer"] = { R("#1 to 'cancel_timer' %(timer expected, got nil", nil), R("timer expected", {}) },
    ["process.register"] = { R("#1 to 'register' %(string expected, got nil", nil),
      R("a name has 1 to 255 bytes", ""), R("a name has 1 to 255 bytes", LONG),
      R("#2 to 'register' %(pid expected, got number", "a", 1) },
    ["process.unregister"] = { R("#1 to 'unregister' %(string expected, got nil", nil), E("noproc", "nobody") },
    ["process.whereis"] = { R("#1 to 'whereis' %(string expected, got nil", nil), G(nil, "nobody") },
    ["process.alive"] = { dests "alive", G(true, PID) },
    ["process.info"] = { dests "info" },

    ["gen_server.start"] = { R("#1 to 'start' %(table expected, got no value"), R("table expected, got string", "m"),
      R("the module has no function init", {}), R("#3 to 'start' %(table expected, got number", module, 1, 1),
      E("not_serialisable", module, fn), K("invalid_option", "x", module, 1, { x = 1 }),
      K("invalid_option", "name", module, 1, { name = 1 }) },
    ["gen_server.start_link"] = { R("#1 to 'start_link' %(table expected, got nil", nil),
      R("the module has no function init", {}), E("not_serialisable", module, { f = fn }) },
    ["gen_server.call"] = { R("#1 to 'call' %(.*expected, got nil", nil, 1), R("#1 to 'call' %(.*got number", 1, 1),
      R("#2 to 'call' %(a message cannot be nil", SERVER), R("#3 to 'call'", SERVER, 1, "x"),
      R("#1 to 'call' %({ hub, child } must hold", { hub = "v" }, 1), R("must hold", { hub = {}, child = "c" }, 1),
      E("noproc", "nobody", 1), E("noconnection", { "a", "b@c" }, 1),
      E("not_alive", { hub = "nobody", child = "c" }, 1), E("no_child", { hub = "v", child = "c" }, 1),
      E("no_child", { hub = "v", child = LONG }, 1), E("not_serialisable", SERVER, fn) },
    ["gen_server.cast"] = { R("#1 to 'cast' %(.*expected, got nil", nil, 1),
      R("#2 to 'cast' %(a message cannot be nil", SERVER), E("noproc", "nobody", 1),
      E("not_alive", { hub = "nobody", child = "c" }, 1), E("no_child", { hub = "v", child = "c" }, 1),
      E("not_serialisable", SERVER, fn) },
    ["gen_server.get_state"] = { R("#1 to 'get_state'", nil), R("#1 to 'get_state'", 1),
      R("#2 to 'get_state'", SERVER, "soon"), E("noproc", "nobody"), E("no_child", { hub = "v", child = "c" }),
      E("not_alive", { hub = "nobody", child = "c" }) },
    ["gen_server.reply"] = { R("#1 to 'reply' %(from .* expected, got nil", nil, 1), R("got number", 1, 1) },
    ["gen_server.stop"] = { R("#1 to 'stop' %(" .. no_dest .. "nil", nil), R(no_dest .. "number", 1),
      R("#1 to 'stop' %({ hub, child } must hold", { hub = "v" }), E("not_alive", { hub = "nobody", child = "c" }),
      E("no_child", { hub = "v", child = "c" }), E("no_child", { hub = "v", child = LONG }), E("noproc", "nobody"),
      E("not_serialisable", SERVER, fn) },
    ["gen_server.timer"] = { R("#1 to 'timer' %(string expected, got nil", nil, 1),
      R("#2 to 'timer' %(number of milliseconds expected, got no value", "a"),
      R("#2 to 'timer' %(milliseconds must be at least 0", "a", -1),
      R("#2 to 'timer' %(a timer with every = true needs at least 1 ms", "a", 0, { every = true }),
      R("#3 to 'timer' %(table expected, got number", "a", 1, 1),
      R("#3 to 'timer' %(unknown option x", "a", 1, { x = 1 }),
      R("#3 to 'timer' %(every must be true or false", "a", 1, { every = 1 }),
      R("only the callbacks of a gen_server", "a", 1) },
    ["gen_server.cancel_timer"] = { R("#1 to 'cancel_timer' %(string expected, got nil", nil),
      R("only the callbacks of a gen_server", "a") },
    ["gen_server.step"] = { R("#1 to 'step' %(function expected, got nil", nil) },
    ["gen_server.refusing"] = { R("#1 to 'refusing' %(a reason expected", nil) },
    ["gen_server.stopping"] = {}, -- takes any reason

    ["supervisor.start_link"] = { R("#1 to 'start_link' %(table expected, got nil", nil), R("table expected", "x"),
      K("invalid_config", "colour", { colour = 1 }), K("invalid_config", "strategy", { strategy = "x" }),
      K("invalid_config", "children", { children = { a = 1 } }), E("invalid_child_spec", { children = { {} } }) },
    ["supervisor.start_child"] = { R("#1 to 'start_child' %(" .. no_dest .. "nil", nil, {}),
      R("#2 to 'start_child' %(table expected, got nil", SERVER), E("invalid_child_spec", SERVER, {}),
      E("noproc", "nobody", children.spec "v") },
  }
  rows["topic.subscribe"] = { K("invalid_option", "colour", "t", { colour = 1 }),
    K("invalid_option", "limit", "t", { limit = 0 }), K("invalid_option", "limit", "t", { limit = 1.5 }),
    K("invalid_option", "presence", "t", { presence = 1 }),
    K("not_serialisable", "info", "t", { info = fn }), K("too_large", "info", "t", { info = ("x"):rep(2 ^ 16) }),
    R("#2 to 'subscribe' %(table expected, got number", "t", 1) }
  rows["topic.unsubscribe"] = { G(false, "t") }
  rows["topic.publish"] = { R("#2 to 'publish' %(a message cannot be nil", "t", nil), E("not_serialisable", "t", fn),
    G(true, "t", 1) }
  rows["topic.subscribers"] = { G({}, "t") }
  for row, list in pairs(rows) do
    local name = row:match "^topic%.(.*)$"
    for _, wrong in ipairs(name and { { "string expected, got nil", nil }, { "string expected, got number", 1 },
      { "1 to 255 bytes", "" }, { "1 to 255 bytes", ("x"):rep(256) } } or {}) do
      table.insert(list, R(("#1 to '%s' %%(.*%s"):format(name, wrong[1]), wrong[2]))
    end
  end
  for _, name in ipairs { "terminate_child", "restart_child", "delete_child" } do
    rows["supervisor." .. name] = { R(("#1 to '%s' %%(%snil"):format(name, no_dest), nil, "v"),
      R(("#2 to '%s' %%(string expected, got nil"):format(name), SERVER), E("noproc", "nobody", "v") }
  end
  for _, name in ipairs { "which_children", "count_children" } do
    rows["supervisor." .. name] = { R(("#1 to '%s' %%(%sno value"):format(name, no_dest)), E("noproc", "nobody") }
  end
  for name, more in pairs {
    new = {}, is = { G(false, nil), G(false, {}) },
    await = { E("invalid_argument", nil), E("invalid_argument", {}),
      E("timeout", nil, { code = "timeout", message = "m" }) },
    async = { R("#1 to 'async' %(function expected, got nil", nil), R("function expected, got string", "f") },
    resume = { R("#1 to '.*' %(thread expected, got nil", nil) },
    all = { R("#1 to 'all' %(list of futures expected, got nil", nil), R("#1 to 'all'", "x"),
      E("invalid_argument", { 1 }), G({}, {}), R("#2 to 'all' %(milliseconds expected.*got string", {}, "x"),
      R("#2 to 'all'.*got %-1", {}, -1) },
    any = { R("#1 to 'any' %(list of futures expected, got nil", nil), E("invalid_argument", { 1 }),
      E("invalid_argument", {}), R("#2 to 'any' %(milliseconds expected.*got string", {}, "x") },
  } do
    rows["future." .. name] = more
  end
  local f = phub.future.new()
  for name, more in pairs {
    await = { R("#1 to 'await' %(milliseconds expected.*got string", f, "x"), E("timeout", f, 0) },
    cancel = { R("only a future of future.async or node.async has work to cancel", f) },
    is_done = { G(false, f) },
    on_done = { R("#1 to 'on_done' %(function expected, got nil", f, nil) },
    resolve = {},
    reject = { R("#1 to 'reject' %(an error expected", f, nil) },
  } do
    table.insert(more, R(("#1 to '%s' %%(future expected, got nil"):format(name), nil))
    table.insert(more, R(("#1 to '%s' %%(future expected, got table"):format(name), {}))
    rows["future:" .. name] = more
  end
  for name, empty in pairs { format = {}, status = "ok", errors = {}, cids = {}, nodes = {}, pids = {},
    first = false, pid = false, node = false } do
    if empty == false then empty = nil end
    rows["start_result." .. name] = results(name, "start result", empty)
    if not name:find "^pid" and name ~= "node" then
      rows["stop_result." .. name] = results(name, "stop result", empty)
    end
  end
  for name, more in pairs {
    children_redist_init = { R("#2 to '.*string expected, got nil", HUB, nil, {}),
      R("#3 to '.*table expected", HUB, "n"), R("#4 to '.*table expected", HUB, "n", {}, 1),
      G("no_children_to_redistribute", HUB, "n", {}),
      E("children_not_list", HUB, "n", { a = 1 }), E("invalid_child_spec", HUB, "n", { 1 }) },
    children_terminate = { R("#2 to 'children_terminate' %(table expected, got nil", HUB, nil),
      R("#3 to 'children_terminate' %(table expected, got string", HUB, {}, "pubsub"),
      R("#4 to 'children_terminate' %(table expected, got number", HUB, {}, nil, 1), G({}, HUB, {}),
      E("children_not_list", HUB, { 1 }), E("children_not_list", HUB, { a = "v" }),
      K("invalid_option", "sync_strategy", HUB, {}, {}),
      G({ { id = LONG, result = "not_found", node = "nonode@nohost" } }, HUB, { LONG }) },
    default_init_opts = { R("#1 to 'default_init_opts' %(table expected, got string", "x") },
    init_children = { R("#2 to '.*table expected, got nil", HUB, nil), E("no_children", HUB, {}) },
    stop_children = { R("#2 to '.*table expected, got nil", HUB, nil), E("no_children", HUB, {}) },
    which_children_local = { R("#2 to 'which_children_local' %(table expected, got number", HUB, 1) },
    which_children_global = { R("#2 to 'which_children_global' %(table expected, got number", HUB, 1) },
  } do
    rows["distributor." .. name] = more
  end

  local function arguments(args)
    local own = { n = args.n }
    local stands = { [HUB] = hub, [PID] = pid, [SERVER] = server }
    for i = 1, args.n do own[i] = stands[args[i]] or args[i] end
    return own
  end

  local function public(name)
    local method = name:match "^future:(.*)$"
    if method then return phub.future.new()[method] end
    local of, field = name:match "^(.-)%.(.*)$"
    if of then return phub[of][field] end
    return phub[name]
  end

  local function check(name, row)
    local args = arguments(row.args)
    if row.raises then
      local call = name:find ":" and public(name) or by_name(name)
      local ok, err = pcall(call, table.unpack(args, 1, args.n))
      assert.is_false(ok)
      assert.matches(row.raises, tostring(err))
    elseif row.code then
      refused({ nil, nil, row.code, key = row.key }, public(name)(table.unpack(args, 1, args.n)))
    else
      local wanted = arguments(row.gives)
      assert.same(wanted[1], (public(name)(table.unpack(args, 1, args.n))))
    end
  end

  for name, list in pairs(rows) do
    if type(list) == "table" then
      for i, row in ipairs(list) do
        it(("%s, row %d: %s"):format(name, i, row.raises and "raises" or row.code or "answers"), function()
          check(name, row)
        end)
      end
    end
  end

  -- Sections 4 and 5 of the API, and Lua's functions for coroutines: apart from these nothing public is left out.
  local elsewhere = { strategy = true, hook = true, hook_manager = true, coroutine = true }

  local function functions(prefix, t, into)
    for name, value in pairs(t) do
      if type(value) == "function" and not name:find "^__" then into[prefix .. name] = true end
    end
  end

  it("each has a row, and each row its function", function()
    local all = {}
    functions("", phub, all)
    for name, value in pairs(phub) do
      if type(value) == "table" and not elsewhere[name] then functions(name .. ".", value, all) end
    end
    functions("future:", getmetatable(phub.future.new()), all)
    for name in pairs(all) do assert.is_truthy(rows[name], "no row for " .. name) end
    for name in pairs(rows) do assert.is_true(all[name] or false, "no function for the row " .. name) end
  end)

  it("each that takes a hub is its method too", function()
    local none = { start_link = true, child_spec = true, await = true, run = true, halt = true,
      handle_signals = true, log_to = true, metrics = true, fd = true, turn = true }
    for name, value in pairs(phub) do
      if type(value) == "function" then assert.equal(not none[name] and value or nil, hub[name], name) end
    end
  end)
end)
