-- What the results of a server's callbacks mean with exactly_once.

local fixture = assert(loadfile("spec/process/server_results_fixture.lua", "t", _ENV))()
local describe_kind = fixture.describe_kind

describe_kind "exactly_once"
