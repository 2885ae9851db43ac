-- A job that has finished stays ended, also if that takes a commit. A job may miss its order to finish.
local finishers = {}

function finishers.check(entries, fail)
  local has_finished = {}
  for _, finished in ipairs(entries.finished) do
    if has_finished[finished.job] then fail("job-again", finished, "%s finishes twice", finished.job) end
    has_finished[finished.job] = true
  end
  for _, final in ipairs(entries.final_job) do
    local has_survived = final.is_listed and has_finished[final.job]
    if has_survived then fail("job-listed", final, "%s has finished, and is still a child", final.job) end
    if not entries.finished[1] then fail("jobs-unfinished", final, "no job has finished") end
  end
end

return finishers
