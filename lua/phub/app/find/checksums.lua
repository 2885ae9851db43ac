-- Decides whether the answers of one round prove that every actor of a group was read, once and from its latest owner.
local checksums = {}

--- A majority of one roster knows the highest claim of every actor. Without a roster, all members have to answer.
---@param answers phub.find.answer[]
---@param asked integer  how many members were asked
---@return boolean
function checksums.has_quorum(answers, asked)
  local votes, without_roster = {}, 0
  for _, answer in ipairs(answers) do
    if answer.roster_size == 0 then
      without_roster = without_roster + 1
    elseif answer.is_voter then
      votes[answer.roster] = (votes[answer.roster] or 0) + 1
      if 2 * votes[answer.roster] > answer.roster_size then return true end
    end
  end
  return asked > 0 and without_roster == asked
end

--- True if each node knows of exactly those actors that all nodes together have read.
---@param answers phub.find.answer[]
---@param kind "ids"|"epochs"
---@param group integer
---@return boolean
function checksums.agree(answers, kind, group)
  local read = 0
  for i = 1, #answers do read = read + answers[i][kind].read[group] end
  for i = 1, #answers do
    if answers[i][kind].known[group] ~= read then return false end
  end
  return true
end

return checksums
