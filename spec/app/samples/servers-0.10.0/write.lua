-- Has written the sample in this folder, with the modules of the release.
--
--   lua5.4 spec/app/samples/servers-0.10.0/write.lua FOLDER
local folders = require "spec.support.folders"
local phub = require "phub"

local sample = dofile "spec/app/samples/servers-0.10.0/init.lua"
local target = assert(arg[1], "which folder?")
assert(phub._VERSION == "phub 0.10.0")

local folder = folders.new()
do
  local cluster <close> = sample.cluster(folder, sample.WRITTEN_AT, true)
  for _, id in ipairs { "closing", "shipping" } do assert(not sample.call(cluster[1], id, id, id)) end
  assert(assert(sample.call(cluster[1], "ledger", "get")).balance == 20)
  cluster[1]:stop()
end
folders.write(target .. "/hub.db", folders.read(folder .. "/hub.db"))
folders.remove()
