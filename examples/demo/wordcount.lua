-- The demo's child: a gen_server that counts the words in one file and keeps the count.
--
-- A word is a sequence of bytes other than space, \t, \n, \v, \f and \r that contains a printable ASCII
-- byte.
local gen_server = require "phub.gen_server"
local node = require "phub.node"

local wordcount = {}

-- Matches once per word, from its first printable byte to its end. The empty capture returns a
-- position, which avoids creating a string.
local WORD = "()[!-~][^ \t\n\v\f\r]*"
local BLOCK = 1 << 20

---@param text string
---@return integer
function wordcount.words(text)
  local n = 0
  for _ in text:gmatch(WORD) do
    n = n + 1
  end
  return n
end

--- Reads whole lines, so that no word is split between two blocks.
---@param path string
---@return integer|nil words, string|nil err
function wordcount.words_of_file(path)
  local file <close>, err = io.open(path, "rb")
  if not file then return nil, err end
  local n = 0
  while true do
    local block, read_err = file:read(BLOCK)
    if read_err then return nil, read_err end
    if not block then return n end
    n = n + wordcount.words(block .. (file:read("L") or ""))
  end
end

--- The start function for the child spec.
---@param path string
function wordcount.start(path)
  return gen_server.start_link(wordcount, path)
end

function wordcount.init(path)
  local words, err = wordcount.words_of_file(path)
  if not words then return nil, { "unreadable", err } end
  return { words = words, counted_on = node.self() }
end

--- "count" returns the number of words and the node that read the file. Both are kept when the child moves.
function wordcount.handle_call(state, msg)
  if msg == "count" then return state end
  return nil
end

return wordcount
