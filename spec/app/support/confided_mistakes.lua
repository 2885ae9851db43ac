-- What spec/app/support/confided.lua can do wrong with a secret. `logs` is a text that the log has afterwards.
local actor = require "phub.actor"
local http = require "phub.http"
local json = require "phub.json"
local phub = require "phub"
local process = require "phub.process"
local sql = require "phub.sql"
local topic = require "phub.topic"

local function text_of(secret) return type(secret) == "string" and secret or assert(json.encode(secret)) end
local function word_of(secret) return text_of(secret):match "k?%d+" end
local function key_of(secret) return type(secret) == "table" and text_of(secret) or secret end

local function with(base, more)
  for name, mistake in pairs(base) do more[name] = mistake end
  return more
end

local ANYWHERE = {
  raises = { logs = "out of luck", run = function() error "out of luck" end },
  indexes_nil = { logs = "attempt to index", run = function(secret) return _G.absent[secret] end },
  encodes_function = { logs = "value.sessions[...]: function",
    run = function(secret) assert(json.encode { sessions = { [key_of(secret)] = print } }) end },
  decodes_garbage = { logs = "invalid_json",
    run = function(secret) assert(json.decode(('{"a" "%s"}'):format(word_of(secret)))) end },
  names_an_actor = { logs = "the name of an actor",
    run = function(secret) actor "witness"(type(secret) == "number" and secret + 0.5 or { secret }) end },
  gives_wrong_option = { logs = "option cast",
    run = function(secret) actor "witness"("w", { cast = secret }) end },
}

local WAITING = with(ANYWHERE, {
  database_refuses = { logs = "permission denied", run = function(secret)
    return sql.pool "host=db.test":read("select $1", text_of(secret))
  end },
  service_is_down = { logs = "GET down.test", run = function(secret)
    local word = word_of(secret)
    return http.request { url = ("https://me:%s@down.test/%s?%s"):format(word, word, word), retry_for = 0,
      headers = { Authorization = word } }
  end },
  sends_function = { logs = "not_serialisable",
    run = function(secret) assert(process.send(process.self(), { [key_of(secret)] = print })) end },
  publishes_function = { logs = "not_serialisable",
    run = function(secret) assert(topic.publish("news", { [key_of(secret)] = print })) end },
  calls_failing_method = { logs = "rejected", run = function(secret) assert(actor "witness" "w":reject(secret)) end },
  finds_wrong_value = { logs = "invalid_argument",
    run = function(secret) assert(actor "vault".find { where = { { "text", "=", { secret } } } }) end },
  finds_wrong_field = { logs = "invalid_argument",
    run = function(secret) assert(actor "vault".find { where = { { "k" .. word_of(secret), "=", {} } } }) end },
  finds_with_map = { logs = "invalid_argument",
    run = function(secret) assert(actor "vault".find { where = { text = secret, ["k" .. word_of(secret)] = 1 } }) end },
  finds_with_wrong_option = { logs = "invalid_argument",
    run = function(secret) assert(actor "vault".find { ["k" .. word_of(secret)] = true }) end },
  finds_in_wrong_order = { logs = "invalid_argument",
    run = function(secret) assert(actor "vault".find { order = "@" .. word_of(secret) }) end },
  finds_wrong_page = { logs = "invalid_argument",
    run = function(secret) assert(actor "vault".find { after = secret }) end },
  gives_wrong_timeout = { logs = "expected",
    run = function(secret) assert(phub.call("actors", "witness:w", "hello", { timeout = text_of(secret) })) end },
})

local METHODS = with(WAITING, {
  keeps_function = { logs = "sessions[...]: function",
    run = function(secret, self) self.sessions = { [key_of(secret)] = print } end },
  sets_wrong_timer = { logs = "milliseconds expected",
    run = function(secret) actor.after(text_of(secret), "keep") end },
  sets_wrong_schedule = { logs = "cron: minute",
    run = function(secret) actor.every({ cron = word_of(secret) .. " * * * *" }, "keep") end },
  sets_unknown_zone = { logs = "has no zone",
    run = function(secret) actor.every({ cron = "@daily", zone = "Z" .. word_of(secret) }, "keep") end },
  lists_wrongly = { logs = "list: ", run = function(secret) actor.rows "notes":list(text_of(secret)) end },
  changes_state_in_step = {
    run = function(secret, self) actor.step("change", function() self[key_of(secret)] = true end) end },
  changes_state_in_transaction = { logs = "of the state", run = function(secret, self)
    sql.pool "host=db.test":once(function() self[key_of(secret)] = true end)
  end },
  refuses = { run = function(secret) return nil, "no", secret end },
})

return { ANYWHERE = ANYWHERE, WAITING = WAITING, METHODS = METHODS }
