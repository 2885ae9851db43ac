-- An actor type that makes HTTP requests, for a test's function to answer.
local actor = require "phub.actor"
local http = require "phub.http"

local Fetcher = actor("fetcher", {})

function Fetcher.fetch(_, options) return assert(http.request(options)).body end

function Fetcher:fail_after_login()
  self:fetch { url = "https://ann:hunter2@bank.test/hunter2?hunter2", headers = { Authorization = "hunter2" } }
  error "a bug"
end
