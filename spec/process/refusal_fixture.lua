-- What refusal_spec.lua shares with its counterpart in spec/app.
local once = require "spec.support.once"
local phub = require "phub"

local function code()
  local gen_server = phub.gen_server
  local function count() once.node.runs = (once.node.runs or 0) + 1 end
  function once.code.refuse(state, reason, details)
    count()
    state.n = state.n + 1
    return gen_server.refusing(reason, details)
  end
  function once.code.deny() return gen_server.refusing "no_funds" end
  function once.code.forward(_, fields)
    count()
    local _, err = gen_server.call({ hub = "h", child = "nobody" }, 1)
    for name, value in pairs(fields) do err[name] = value end
    return gen_server.refusing(err)
  end
  function once.code.defer(state)
    state.from = once.node.from
    return gen_server.noreply
  end
  function once.code.refuse_deferred(state)
    local from = state.from
    state.from = nil
    return from ~= nil and gen_server.reply(from, gen_server.refusing "later")
  end
  function once.code.unsendable() return gen_server.refusing { callback = print } end
  function once.code.leave() return gen_server.stopping("normal", gen_server.refusing "closed") end
end

local function call(node, message, key)
  return node:run(function() return phub.call("h", "a", message, { key = key, timeout = 20000 }) end)
end

local function refusal(reply, err) return { reply, err.code, err.reason, err.details } end

local function runs(c) return c[2]:run(function() return once.node.runs end) end

local function describe_kind(kind)
  local function cluster() return once.placed(code, { a = 2 }, nil, kind.fields) end
  local function key(suffix) return kind.key and kind.key .. suffix end

  describe(kind.name, function()
    it("refuses calls from both nodes, and keeps its state", function()
      local c <close> = cluster()
      for i = 1, 2 do
        assert.same({ nil, "refused", "no_funds", { 5 } }, refusal(call(c[i], { "refuse", "no_funds", { 5 } }, key(i))))
      end
      assert.same({ nil, "refused", false }, refusal(call(c[1], { "refuse", false }, key(3))))
      assert.same({ id = "a", n = 3, log = {} }, c:state "a")
    end)

    it("forwards any error, and is not called again for it", function()
      local c <close> = cluster()
      local codes = { "noproc", "again", "no_child", "busy", "exit", "noconnection", "partitioned", "timeout" }
      for i, forwarded in ipairs(codes) do
        local _, err = c[i % 2 + 1]:run(function(fields, options)
          return phub.call("h", once.spec("a", kind.fields), { "forward", fields }, options)
        end, { code = forwarded, reason = "why", needs_spec = true, rolled_back = true }, { key = key(i) })
        assert.same({ forwarded, "why", true }, { err.code, err.reason, err.forwarded })
        assert.is_nil(err.needs_spec or err.rolled_back)
      end
      assert.equal(#codes, runs(c))
    end)

    it("refuses later, with gen_server.reply", function()
      local c <close> = cluster()
      local _, err = c[1]:run(function(options)
        local answer = phub.future.async(phub.call, "h", "a", { "defer" }, options)
        repeat until phub.call("h", "a", { "refuse_deferred" })
        return answer:await()
      end, { key = key "" })
      assert.equal("later", err.reason)
    end)

    it("refuses as it stops", function()
      local c <close> = cluster()
      assert.same({ nil, "refused", "closed" }, refusal(call(c[1], { "leave" }, key "")))
    end)

    it("says which part of a reason cannot be sent", function()
      local c <close> = cluster()
      assert.matches("not_serialisable: reply.*callback", tostring(select(2, call(c[1], { "unsendable" }, key ""))))
    end)

    if kind.key then
      it("repeats a stored refusal after a crash", function()
        local c <close> = cluster()
        call(c[1], { "refuse", "no_funds" }, "k")
        c:crash "a"
        assert.same({ nil, "refused", "no_funds" }, refusal(call(c[1], { "refuse", "no_funds" }, "k")))
        assert.equal(1, runs(c))
      end)
    end

    if not kind.fields or kind.fields.durable ~= false then
      it("holds a refusal until its state is committed", function()
        local c <close> = cluster()
        c[1]:pause()
        c[3]:pause()
        local _, err = c[2]:run(function(options) return phub.call("h", "a", { "refuse", "no_funds" }, options) end,
          { key = key "", timeout = 300 })
        c[1]:resume()
        c[3]:resume()
        assert.same({ "timeout", 1 }, { err.code, runs(c) })
      end)
    end
  end)
end

return { code = code, refusal = refusal, runs = runs, describe_kind = describe_kind }
