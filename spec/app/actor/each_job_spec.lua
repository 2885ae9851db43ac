-- The list and the file of `phub each` with many actors.
local folders = require "spec.support.folders"
local jobs = require "phub.app.command.each.job"
local lists = require "phub.app.command.each.list"
local phub = require "phub"

local PAGES, PAGE = 20, 1000

local function used_bytes() return collectgarbage() and collectgarbage "count" * 1024 end

-- All actors are done, except that the seventh has failed and the last was not tried.
local function interrupted_job(folder)
  local list <close> = lists.new(folder .. "/job")
  for page = 0, PAGES - 1 do
    local items = {}
    for i = 1, PAGE do items[i] = { id = "user:\255 " .. page * PAGE + i } end
    assert.is_nil(list:append(items))
  end
  assert.same({}, folders.names(folder))
  local job = jobs.new(folder .. "/job", "1", { "bill" }, list.count)
  job.cluster = { nodes = {} }
  assert.is_nil(jobs.create(job, list) or jobs.open(job))
  local _ <close> = job.file
  local file <close> = io.open(job.path)
  for item in jobs.open_items(job, file) do
    if item.number < list.count then jobs.record(job, item, item.number == 7 and "failed" or "done") end
  end
  return job.path
end

local function resume(path)
  local before = used_bytes()
  local file <close> = io.open(path)
  local job, failures = assert(jobs.read(path, file)), {}
  for item in jobs.open_items(job, file) do failures[item.id] = item.failures end
  assert.same({ ["user:\255 7"] = 1, ["user:\255 20000"] = 0 }, failures)
  assert.same({ 2, job.counts.total - 2 }, { job.counts.open, job.counts.done })
  return (used_bytes() - before) / job.counts.total
end

describe("a job of phub each", function()
  after_each(function() folders.remove() end)

  it("resumes without its ids in memory, and also after its list was edited", function()
    phub.run(function()
      local path = interrupted_job(folders.new())
      assert.is_true(resume(path) < 20)
      folders.write(path, (folders.read(path):gsub("(\nactor [^\n]*)(.-)\nactors", "%2%1\nactors", 1)))
      resume(path)
      folders.write(path, (folders.read(path):gsub("\nactor [^\n]*", "", 1):gsub("actors 20000", "actors 19999")))
      resume(path)
    end)
  end)

  it("names a folder that cannot take the list", function()
    local list <close> = lists.new(folders.new() .. "/absent/job")
    assert.matches("absent/job.*%-%-file", list:append { { id = "user:ann" } }.message)
  end)
end)
