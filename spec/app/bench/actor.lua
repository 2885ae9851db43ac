-- The CPU time of a local call of an actor, beside that of a durable gen_server. Both change their state.
return function(b)
  local c = b:cluster(0)
  local of_actor, of_server = b:on(c:add { hub = false }, "actor.costs", b.seconds)
  b:row { key = "actor_call", what = "a local call of an actor, no storage", nodes = 1, unit = "s", value = of_actor,
    limit = { what = "of a durable gen_server", value = of_server } }
  b:check("a call of an actor costs at most three times that of a durable gen_server", of_actor <= 3 * of_server,
    ("%.2f times"):format(of_actor / of_server))
  c:stop()
end
