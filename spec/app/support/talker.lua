-- An actor type that collects streamed answers.
local actor = require "phub.actor"
local http = require "phub.http"

local Talker = actor("talker", { state = { answers = {} } })

function Talker:ask(url)
  local text = ""
  assert(http.request { url = url, json = actor.name(), timeout = 300000, on_line = function(line)
    text, self.lines = text .. line, (self.lines or 0) + 1
  end })
  table.insert(self.answers, text)
end

function Talker:get() return self end
