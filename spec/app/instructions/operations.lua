-- The requests whose instructions are counted. All but `http` run on simulated nodes.

---@type instructions.operation[]
return {
  { name = "cluster", counter = "request", count = 600 },
  { name = "tables", counter = "request", count = 200 },
  { name = "user", counter = "request", count = 600 },
  { name = "socket", counter = "request", count = 600 },
  { name = "order", counter = "request", count = 200 },
  { name = "reader", counter = "request", count = 600 },
  { name = "view", counter = "request", count = 600 },
  { name = "page", counter = "request", count = 100 },
  { name = "large_reply", counter = "request", count = 100 },
  { name = "http", counter = "http", count = 600, tolerance = 0.05 },
}
