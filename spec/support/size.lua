-- size(usual, long) is the size of a test: its seeds, rounds or data. PHUB_SPEC_FULL=1 selects the long form.
-- `.ci/select full` lists the files that require this module.
local IS_FULL = os.getenv "PHUB_SPEC_FULL" ~= nil

return function(usual, long)
  if IS_FULL then return long end
  return usual
end
