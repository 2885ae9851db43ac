-- The number that specs put into the names of their nodes.
-- Names decide where children run, so it is the seed: a run can be repeated with the same placement.
-- That needs the runtime directory that the runner gives each file. Without one, the names must be unique on this host.
local has_own_runtime_directory = os.getenv "PHUB_TEST_RUN" ~= nil

return has_own_runtime_directory and require "spec.support.seed" or require "luv".os_getpid()
