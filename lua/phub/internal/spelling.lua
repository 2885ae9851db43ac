-- Finds the word that a misspelt one was meant to be.
local spelling = {}

-- The Levenshtein distance.
local function distance(a, b)
  local row = {}
  for j = 0, #b do row[j] = j end
  for i = 1, #a do
    local diagonal = row[0]
    row[0] = i
    for j = 1, #b do
      local replaced = diagonal + (a:byte(i) == b:byte(j) and 0 or 1)
      diagonal, row[j] = row[j], math.min(replaced, row[j] + 1, row[j - 1] + 1)
    end
  end
  return row[#b]
end

--- The known word that is closest to `word`, ignoring case, if at most a quarter of its letters differ.
---@param word string
---@param known table<string, any>  lower-case words as keys
---@return string?
function spelling.closest(word, known)
  local best, least = nil, math.huge
  for candidate in pairs(known) do
    local most = #candidate // 4
    local d = math.abs(#word - #candidate) <= most and distance(word:lower(), candidate) or math.huge
    if d <= most and (d < least or d == least and candidate < best) then best, least = candidate, d end
  end
  return best
end

-- True if the words differ by at most one edit, or by two neighbouring letters that are swapped.
---@param a string
---@param b string
---@return boolean
local function is_one_edit(a, b)
  local at = 1
  while at <= #a and a:byte(at) == b:byte(at) do at = at + 1 end
  local is_swapped = a:sub(at, at + 1) == b:sub(at, at + 1):reverse() and a:sub(at + 2) == b:sub(at + 2)
  local is_replaced = a:sub(at + 1) == b:sub(at + 1)
  return is_swapped or is_replaced or a:sub(at + 1) == b:sub(at) or a:sub(at) == b:sub(at + 1)
end

--- True if `name` looks like a typing error for `meant`, and not like another name: each of its words is at most one edit
--- away. This is stricter than `closest`, for names that a program is free to choose.
---@param name string
---@param meant string  in lower case
---@return boolean
function spelling.is_slip(name, meant)
  name = name:lower()
  if is_one_edit((name:gsub("_", "")), (meant:gsub("_", ""))) then return true end
  local next_word = name:gmatch "[^_]+"
  for word in meant:gmatch "[^_]+" do
    local given = next_word()
    if not (given and is_one_edit(given, word)) then return false end
  end
  return next_word() == nil
end

return spelling
