-- extra: a random suite
-- The spec of the lobby example passes. `make test` does not search that folder.
assert(loadfile("examples/lobby/guess_spec.lua", "t", _ENV))()
