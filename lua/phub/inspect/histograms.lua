-- Histograms of durations that Lua code counts.
local histograms = {}

local BOUNDS = { 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10 }

---@return phub.histogram
function histograms.new()
  local histogram = { bounds = BOUNDS, buckets = {}, count = 0, sum = 0 }
  for i = 1, #BOUNDS + 1 do histogram.buckets[i] = 0 end
  return histogram
end

---@param histogram phub.histogram
---@param ms number
function histograms.add(histogram, ms)
  local buckets, seconds, bucket = histogram.buckets, ms / 1000, 1
  while seconds > (BOUNDS[bucket] or seconds) do bucket = bucket + 1 end
  buckets[bucket], histogram.count, histogram.sum = buckets[bucket] + 1, histogram.count + 1, histogram.sum + seconds
end

return histograms
