-- extra: needs Python
-- `phub shell` and the other tools that look into a node, with real processes, signals and a terminal.
local json = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local commands = require "spec.support.commands"
local http_client = require "spec.support.http_client"
local os_process = require "spec.support.os_process"

local MS = commands.MS

local function start_node(...)
  local name, port = commands.name() .. "@127.0.0.1", free_ports(1)[1]
  local process = commands.phub { "run", "spec/support/inspected_app.lua", "--name", name,
    "--status", "127.0.0.1:" .. port, "hall", ... }
  eventually(function() return commands.phub { "why", "hall", "--at", name }:wait(MS).code == 0 end, MS)
  return { name = name, process = process, status = http_client.at(port) }
end

describe("in a node with --shell,", function()
  local node
  setup(function() node = start_node "--shell" end)
  teardown(commands.finish)

  local function start(name, ...) return commands.phub { name, "--at", node.name, ... } end

  local function run(...)
    local process = start(...)
    return process:wait(MS).code, process.out, process.errors
  end

  local function evaluate(code)
    local status, text, errors = run("shell", "-e", code)
    assert(status == 0, errors)
    return text
  end

  it("an input may wait, prints readable tables, and keeps its variables in its shell", function()
    local _, text = run("shell", "-e", 'n = phub.call("rooms", "hall", { "add", 2 })',
      "-e", 'process.sleep(5) print("n", { n = n })',
      "-e", "n + 1, { 1, 2, { true } }", "-e", "rawget(_G, 'n')")
    assert.equal("n\t{ n = 2 }\n3\t{ 1, 2, { true } }\nnil\n", text)
    assert.equal("nil\n", evaluate "n")
    assert.equal("\\x1b[2J\n", evaluate 'print "\\27[2J"')
    assert.equal(300001, #evaluate 'print(("é"):rep(150000))')
  end)

  it("an error ends a script, but not the node", function()
    assert.same({ 1, "", "shell:1: boom\n" }, { run("shell", "-e", 'error "boom"', "-e", "print(1)") })
    assert.matches("near <eof>", (select(3, run("shell", "-e", "if true then"))))
    assert.matches("os.exit would end the node", (select(3, run("shell", "-e", "os.exit(1)"))))
    assert.matches("process has ended.*: gone", (select(3, run("shell", "-e", 'process.exit "gone"'))))
  end)

  --- Runs `phub shell` with a redirection of the system's shell.
  local function redirect(redirection, ...)
    local process = commands.own(os_process.start("sh", { args = { "-c", 'exec "$@" ' .. redirection, "sh",
      os_process.interpreter(), "lua/bin/phub", "shell", "--at", node.name, ... } }))
    return process:wait(MS).code, process.out, process.errors
  end

  it("a piped script is one chunk, however an editor has saved it", function()
    local function pipe(text)
      local path = folders.new() .. "/script.lua"
      folders.write(path, text)
      return { redirect("<" .. path) }
    end
    local SCRIPT = 'local n = 3\r\n- 1\r\nprint(n)\r\nif n then return end\r\nprint "late"\r\n'
    for _, text in ipairs { SCRIPT, "\xEF\xBB\xBF#!lua\n" .. SCRIPT, "\xFF\xFE" .. SCRIPT:gsub(".", "%0\0") } do
      assert.same({ 0, "2\n", "" }, pipe(text))
    end
    assert.same({ 0, "3\n", "" }, pipe '#"abc"')
    assert.same({ 1, "1\n", "shell:3: stop\n" }, pipe '#!lua\nprint(1)\nerror "stop"\nprint(3)\n')
    assert.same({ 1, "" }, { table.unpack(pipe "print(1)\nif then\n", 1, 2) })
    assert.matches("larger than max_message", (select(3, redirect "</dev/zero")))
  end)

  it("an input ends when its output cannot be written", function()
    for _, code in ipairs { 'print "short"', 'while true do print(("x"):rep(20000)) end' } do
      local status, _, errors = redirect(">/dev/full", "-e", code)
      assert.equal(1, status)
      assert.matches("cannot be written", errors)
    end
  end)

  it("an input cannot read the node's input, and finds a process by its printed pid", function()
    for _, code in ipairs { "io.read()", "io.lines()", "io.stdin:read()", "io.input():read()" } do
      assert.matches("would block the node", (select(3, run("shell", "-e", code))))
    end
    assert.equal("#!", evaluate 'io.lines("lua/bin/phub", 2)()':sub(1, 2))
    assert.equal("true\n", evaluate "to_pid(tostring(process.self())) == process.self()")
    assert.matches("no such process", (select(3, run("shell", "-e", 'to_pid(phub.node.self() .. ".999999")'))))
  end)

  it("a tail goes on after the node has dropped its connection", function()
    evaluate [[local tail = require "phub.inspect.tail"
      local answer = tail.answer
      function tail.answer(say, name, reader, ...)
        _G.reader = reader
        return answer(say, name, reader, ...)
      end]]
    local tail = start("tail", "hall")
    tail:expect_error("waiting for methods", MS)
    evaluate 'require "phub.core".node_disconnect(reader)'
    tail:expect_error("lines may be missing.*waiting for methods", MS)
    evaluate 'phub.call("rooms", "hall", { "add", 0 })'
    tail:expect("handle_call", MS)
  end)

  for _, signal in ipairs { "int", "kill" } do
    it(("the signal %s to the command ends an input that computes and prints"):format(signal), function()
      local shell = start("shell", "-e", 'process.register "spinner" while true do print "spins" end')
      shell:expect("spins", MS)
      shell:signal(signal)
      eventually(function() return evaluate 'process.whereis "spinner"' == "nil\n" end, MS)
      if signal == "int" then assert.equal(130, shell:wait(MS).code) end
    end)
  end

  it("a terminal has line editing and a history, and Ctrl-C returns to the prompt", function()
    local terminal = commands.own(os_process.start("python3", { env = { TERM = "xterm", LC_ALL = "C" },
      args = { "spec/support/terminal.py", os_process.interpreter(), "lua/bin/phub", "shell", "--at", node.name } }))
    local function type_keys(keys, expected)
      terminal.errors = ""
      terminal:write(json.encode(keys) .. "\n")
      terminal:expect_error(expected, MS)
    end
    terminal:expect_error("Ctrl%-D leaves.*> ", MS)
    type_keys("x = 4\r", "\n> ")
    type_keys("x * 1\27[D1\r", "\n44\r\n> ")
    type_keys("\27[A\r", "\n44\r\n> ")
    type_keys('#"é\t"\r', "\n3\r\n> ")
    type_keys('print "be" process.sleep(1e9)\r', "\nbe\r\n")
    type_keys("\3", "interrupted\r\n> ")
    type_keys("half", "half")
    type_keys("\3", "\n> ")
    type_keys("x\r", "\n4\r\n> ")
    terminal:write(json.encode "\4" .. "\n")
    assert.equal("exit 0 restored", terminal:line(MS))
  end)

  it("inspect and ps --busy show a process that computes", function()
    evaluate [[process.register("burner", process.spawn(require "spec.support.inspected".handle_cast, {}, { "spin" }))]]
    finally(function() evaluate 'process.kill(process.whereis "burner", "kill")' end)
    local report
    eventually(function()
      report = json.decode((select(2, run("inspect", "burner", "--json"))))[1]
      return report.activity.ms > 200
    end, MS)
    assert.equal("computing", report.activity.state)
    assert.matches("inspected.lua$", report.stack[1].file)
    assert.equal("burner", json.decode((select(2, run("ps", "--processes", "--busy", "--json"))))[1].name)
  end)

  it("the log names each use, and neither it nor the status address gets what the tools fetch", function()
    evaluate 'phub.call("rooms", "hall", { "set", { password = "s3cr" .. "et" } })'
    assert.matches("s3cret", evaluate 'gen_server.get_state { hub = "rooms", child = "hall" }')
    assert.matches("s3cret", (select(2, run("inspect", "hall"))))
    run("shell", "-e", 'error "s3cret"')
    node.process:expect_error("shell %d+ of [^\n]* is opened.*runs its input 1.*is closed", MS)
    local status, body = node.status:get "/metrics"
    assert.equal(200, status)
    assert.not_matches("s3cr", body)
    assert.not_matches("s3cr", node.process.errors)
  end)
end)

describe("a node without --shell", function()
  teardown(commands.finish)

  it("refuses a shell, and logs that", function()
    local node = start_node()
    local shell = commands.phub { "shell", "--at", node.name, "-e", "print(1)" }
    assert.same({ 1, "" }, { shell:wait(MS).code, shell.out })
    assert.matches("accepts no shell. Start it with the flag --shell", shell.errors, 1, true)
    node.process:expect_error("a shell is refused", MS)
  end)
end)
