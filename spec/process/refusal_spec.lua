-- gen_server.refusing, in each kind of server and on each path of a reply.
local phub = require "phub"

local fixture = assert(loadfile("spec/process/refusal_fixture.lua", "t", _ENV))()
local refusal = fixture.refusal
local describe_kind = fixture.describe_kind

describe_kind { name = "a plain child", fields = { durable = false, exactly_once = false } }
describe_kind { name = "a durable child", fields = { exactly_once = false } }

describe("a process that is no server", function()
  it("refuses a call with gen_server.reply", function()
    local pid = phub.process.spawn(function()
      phub.gen_server.reply(phub.process.receive()[2], phub.gen_server.refusing "no")
    end)
    assert.same({ nil, "refused", "no" }, refusal(phub.gen_server.call(pid, 1)))
  end)
end)
