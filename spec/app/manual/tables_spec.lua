-- The manual's tables of problems, metrics, errors, commands, flags, limits and hooks agree with the code, in both
-- directions.
-- timeout: 400
local command = require "phub.command"
local failure = require "phub.app.gateway.base.failure"
local hook = require "phub.hook"
local limit_options = require "phub.app.gateway.base.limit_options"
local options = require "phub.command.base.options"
local problem_kinds = require "phub.inspect.problem_kinds"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local MONITORING, GATEWAY = "doc/operations/monitoring.md", "doc/api/gateway.md"
local ERRORS = "doc/api/errors.md"

local function section(path, heading)
  local text = folders.read(path) .. "\n## "
  return assert(text:match("\n## " .. heading .. "\n(.-)\n## "), heading)
end

-- Each table is a list of rows without the header, and each row a list of cells.
local function tables_in(text)
  local tables, rows = {}, nil
  for line in text:gmatch "([^\n]*)\n" do
    if line:find "^| %-%-%-" then
      rows = {}
      table.insert(tables, rows)
    elseif not line:find "^|" then
      rows = nil
    elseif rows then
      local cells = {}
      for cell in line:sub(2):gmatch " ?(.-) ?|" do table.insert(cells, cell) end
      table.insert(rows, cells)
    end
  end
  return tables
end

local function names_in(cell) return cell:gmatch "`([%w_.]+)[^`]*`" end

local function add_names(set, prefix, rows)
  for _, row in ipairs(rows) do
    for name in names_in(row[1]) do set[prefix .. name] = true end
  end
  return set
end

describe("the manual", function()
  after_each(gateway.finish)

  it("lists each problem with its severity, and with whether phub ready ignores it", function()
    local expected = { silent_node = { "warning", false } } -- no node reports this one about itself
    for _, kind in ipairs(problem_kinds) do expected[kind.name] = { kind.severity, kind.allows_stop == true } end
    local listed = {}
    for group, rows in ipairs(tables_in(section(MONITORING, "Problems"))) do
      for _, row in ipairs(rows) do listed[names_in(row[1])()] = { row[2], group == 2 } end
    end
    assert.same(expected, listed)
  end)

  it("lists the metrics that a node serves", function()
    local listed = {}
    local metrics = folders.read "doc/operations/metrics.md"
    local of_node, of_hubs, of_actors = table.unpack(tables_in(metrics))
    add_names(listed, "phub_", of_node)
    add_names(listed, "phub_hub_", of_hubs)
    add_names(listed, "phub_actor_", of_actors)
    local others = section("doc/api/limits.md", "Watching") .. section("doc/api/sql.md", "Operation")
    for name in (metrics .. others):gmatch "`(phub_[%w_]*%w)[`{]" do listed[name] = true end

    local file = folders.new() .. "/app.lua"
    folders.write(file, [[
      local actor = require "phub.actor"
      require "phub.sql"
      require "phub.meter".gauge "own"
      actor.limit("mail", { rate = 1 })
      local Lamp = actor("lamp", { public = { light = "" } })
      function Lamp:light() self.is_lit = true end
    ]])
    local args = { "--trust-local" }
    local collector = gateway.serve(file, { args = args })
    local node = gateway.serve(file, { args = args,
      within = { "env", "OTEL_EXPORTER_OTLP_ENDPOINT=" .. collector.url } })
    assert.equal(200, (node:await_ready():post("/lamp/a/light", "{}")))
    local served = {}
    for name in node:metrics():gmatch "# TYPE (phub_%S+)" do served[name] = true end
    assert.same(served, listed)
  end)

  it("lists the hooks", function()
    local expected = {}
    for name, key in pairs(hook) do
      if type(key) == "string" then expected[name] = true end
    end
    assert.same(expected, add_names({}, "", tables_in(section("doc/api/hooks.md", "List of hooks"))[1]))
  end)

  it("lists the gateway's limits with their defaults", function()
    local expected, listed = {}, {}
    for name, option in pairs(limit_options) do expected[name] = option.default end
    for _, row in ipairs(tables_in(section(GATEWAY, "Limits"))[1]) do
      local defaults = row[2]:gmatch "(%d+)([^,]*)"
      for name in names_in(row[1]) do
        local number, unit = defaults()
        if not name:find "^budgets%." then listed[name] = tonumber(number) << (unit == " MiB" and 20 or 0) end
      end
    end
    assert.same(expected, listed)
  end)
end)

describe("the page of errors", function()
  local function sources(paths)
    local result, out = os_process.sh("grep -rh --exclude-dir=test '\"' " .. paths)
    assert.equal(0, result.code)
    return out
  end

  local listed = {}
  for _, heading in ipairs { "Errors of calls", "Errors of the gateway", "Other codes" } do
    for _, rows in ipairs(tables_in(section(ERRORS, heading))) do add_names(listed, "", rows) end
  end

  it("lists each code of the core", function()
    local count = 0
    for code in folders.read "core/base/error.h":gmatch 'X%(%u+, %d+, "([%l_]+)"' do
      assert(listed[code], ERRORS .. " lacks " .. code)
      count = count + 1
    end
    assert.is_true(count > 60)
  end)

  it("lists only codes that exist", function()
    local text = sources "core/base/error.h lua"
    for code in pairs(listed) do
      local is_field = code:find "^err%."
      assert(is_field or text:find('"' .. code .. '"', 1, true), code)
    end
  end)

  it("has the status that the gateway gives to each error of a call", function()
    for _, row in ipairs(tables_in(section(ERRORS, "Errors of calls"))[1]) do
      local codes, field = row[1]:match "(.*) with `err%.([%l_]+)`"
      for code in names_in(row[2] ~= "" and (codes or row[1]) or "") do
        local err = { code = code }
        if field then err[field] = true end
        assert.equal(tonumber(row[2]), failure.of_call(err).status, row[1])
      end
    end
  end)

  it("quotes messages of the gateway for `busy`", function()
    local text = sources "lua/phub/app/gateway" .. sources "lua/phub/httpd"
    for _, row in ipairs(tables_in(section(ERRORS, "Why do I get 503 `busy`%?"))[1]) do
      for quoted in row[1]:gmatch "`(.-)`" do
        local phrase = quoted:match "^limit (.*)" or quoted:match "^budget (.*)" or quoted
        assert(text:find(phrase, 1, true), quoted)
      end
    end
  end)
end)

describe("the reference has a heading and an example with a result for each function", function()
  local PAGES = {
    phub = "doc/api/phub.md",
    ["phub.actor"] = "doc/api/actor.md",
    ["phub.distributor"] = "doc/api/phub.md",
    ["phub.future"] = "doc/api/results.md",
  }
  for module, path in pairs(PAGES) do
    it("of " .. module, function()
      local expected, described = {}, {}
      for name, value in pairs(require(module)) do
        if type(value) == "function" then expected[name] = true end
      end
      local page = folders.read(path)
      for name, start in page:gmatch("\n### " .. module:match "%l+$" .. "%.([%l_]+)()") do
        local example = page:sub(start, page:find("\n##", start, true) or -1):match "```lua\n(.-)```" or ""
        described[name] = example:find("[.:]" .. name .. "%f[^%w_]") ~= nil and example:find "%-%->" ~= nil
      end
      assert.same(expected, described)
    end)
  end
end)

describe("the manual's command lines", function()
  local pages = { ["README.md"] = folders.read "README.md", ["doc/guarantees.md"] = folders.read "doc/guarantees.md" }
  for _, folder in ipairs { "doc/guide/", "doc/operations/", "doc/api/", "doc/hubs/" } do
    for _, name in ipairs(folders.names(folder)) do pages[folder .. name] = folders.read(folder .. name) end
  end

  local flags_of, all_flags = {}, {}
  for _, name in ipairs(command.names) do
    flags_of[name] = {}
    for option in pairs(command.load(name).options) do
      flags_of[name][options.written(option)] = true
      all_flags[options.written(option)] = true
    end
  end

  local function flags_in(text) return text:gmatch "%f[%w-](%-%-?%l[%l-]*)" end

  it("name each command on the page about the command", function()
    for name in pairs(flags_of) do
      local pattern = "%f[%w-]" .. name:gsub("%-", "%%-") .. "%f[^%w-]"
      assert.is_truthy(pages["doc/operations/command.md"]:find(pattern), name)
    end
  end)

  it("give a command only flags that it has", function()
    local checked = 0
    for path, text in pairs(pages) do
      for name, rest in text:gsub("\\\n", ""):gmatch "%f[%w@/.-]phub ([%l-]+)([^\n`|#>]*)" do
        for flag in (flags_of[name] and rest or ""):gmatch " (%-%-%l[%l-]*)" do
          assert(flags_of[name][flag], ("%s: phub %s has no %s"):format(path, name, flag))
          checked = checked + 1
        end
      end
    end
    assert.is_true(checked > 100)
  end)

  it("have only flags of the right command in their tables", function()
    local command_of = {
      [GATEWAY] = "serve", ["doc/operations/console.md"] = "console", ["doc/api/observing.md"] = "tail",
      ["doc/operations/archive.md"] = "backup",
    }
    for path, text in pairs(pages) do
      local known = flags_of[command_of[path]] or all_flags
      for _, rows in ipairs(tables_in(text)) do
        for _, row in ipairs(rows) do
          for flag in flags_in(row[1]:match "^`%-%-.*" or "") do assert(known[flag], path .. ": no " .. flag) end
        end
      end
    end
  end)

  it("mention each flag", function()
    local missing = {}
    for flag in pairs(all_flags) do missing[flag] = true end
    for name in pairs(limit_options) do missing["--" .. name:gsub("_", "-")] = nil end -- listed as options
    for _, text in pairs(pages) do
      for flag in flags_in(text) do missing[flag] = nil end
    end
    assert.same({}, missing)
  end)
end)
