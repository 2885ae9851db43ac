-- An actor type whose tasks collect streamed answers.
local actor = require "phub.actor"
local http = require "phub.http"

local Assistant = actor("assistant", { state = { answers = {} }, public = { ask = "url: string" } })

function Assistant:ask(url) self.task = actor.task("answer", url) end

function Assistant:interrupt() return actor.cancel_task(self.task) end

function Assistant:answered(text) table.insert(self.answers, text) end

function Assistant:get() return self.answers end

function Assistant.tasks.answer(assistant, url)
  local text = ""
  assert(http.request { url = url, body = "", timeout = 300000, on_line = function(line) text = text .. line end })
  assistant:answered(text)
end
