-- The program of the directories in this folder, which simulated nodes of release 0.7.0 have written.
-- Do not change these files.
--
-- caches/    Three nodes. Two have the copies of booth:main, and the third has its standing cache.
-- horizons/  Five nodes. Nodes 4 and 5 have returned with damaged storages, and were killed while they had imports.
--            The others have stored the horizons of these two.
local testing = require "phub.testing"

local sample = {
  CACHE_THRESHOLD = 50000, -- instead of 4 MiB, so that the files are small
  REPLIES = 5,
  REPLY_BYTES = 32000,
  BOOTHS = 60,
}

local function serve(folder, size, threshold)
  local core = require "phub.core"
  core.set_cache_threshold(threshold)
  local storage = folder .. "/" .. core.node_self():match "%d+"
  require "spec.app.support.tickets".start({ cluster_size = size, storage = storage }, { sleep_after = 1000 })
end

--- A cluster of that size, none of whose nodes runs yet. Node n has the directory FOLDER/n.
function sample.cluster(folder, size)
  local threshold = sample.CACHE_THRESHOLD
  return testing.cluster { nodes = 0, seed = 1, delays = { network = 5, sync = 2 },
    setup = function() serve(folder, size, threshold) end }
end

return sample
