-- Local calls: with a number beside a `pcall` of the same callback, and with a small table beside those with a number.
local TURNS = 15
local LEAST_NUMBER, LEAST_TABLE = 0.15, 0.7

---@param b bench
return function(b)
  local c = b:cluster(1)
  b:on(c[1], "messages.serve")
  local with_number, with_table, pcalls = b:on(c[1], "messages.local_calls", b.seconds, TURNS)
  c:stop()
  b.report:check_ratio(b:row { key = "call_local", what = "local calls with a number", nodes = 1, unit = "/s",
    value = with_number, limit = { what = "pcall callback", value = pcalls } }, LEAST_NUMBER)
  b.report:check_ratio(b:row { key = "call_table_local", what = "local calls with a small table", nodes = 1,
    unit = "/s", value = with_table, limit = { what = "with a number", value = with_number } }, LEAST_TABLE)
end
