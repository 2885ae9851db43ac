-- The `judge` of a bench.protocol for HTTP.
local VERDICTS = { ["200"] = "done", ["503"] = "again", ["504"] = "again" }

return function(response)
  local _, head_size = response:find("\r\n\r\n", 1, true)
  if not head_size then return nil end
  local _, length_at = response:find("Content-Length: ", 1, true)
  if #response < head_size + tonumber(response:match("%d+", (assert(length_at, response)))) then return nil end
  return VERDICTS[response:sub(10, 12)] or "failed"
end
