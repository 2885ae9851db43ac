-- A running callback with exactly_once, when a linked child ends.

local fixture = assert(loadfile("spec/handover/links_fixture.lua", "t", _ENV))()
local describe_saver = fixture.describe_saver

describe_saver("a child with exactly_once", { durable = true, once = true })
describe_saver("a child with exactly_once and a journal", { durable = true, once = true, pause = "sleep" })
