std = "lua54"
cache = false
max_line_length = 120
max_comment_line_length = false -- a type annotation cannot be broken
exclude_files = { "build" }

files["spec"] = { std = "+busted" }
files["examples/devices/devices_spec.lua"] = { std = "+busted" }
files["examples/lobby/guess_spec.lua"] = { std = "+busted" }
files["examples/pollers/pollers_spec.lua"] = { std = "+busted" }
files["examples/shop/shop_spec.lua"] = { std = "+busted" }
files[".luacheckrc"] = { std = "luacheckrc" }
-- phub replaces these three (preemption passes through nested coroutines)
files["lua/phub"] = { globals = { "coroutine.resume", "coroutine.wrap", "coroutine.close" } }
-- these belong to the simulation in simulated nodes
files["lua/phub/testing"] = { globals = { "os.time", "os.date", "os.clock", "os.exit", "math.randomseed" } }
files["lua/phub/app/testing"] = files["lua/phub/testing"]
files["examples/prosody"] = { read_globals = { "module", "prosody" } }
files["lua/phub_client.lua"] = { std = "min" }
files["examples/clients"] = { std = "min" }
