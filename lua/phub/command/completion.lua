local out = require "phub.command.base.print"
local written = require "phub.command.base.options".written

-- compgen offers the words that begin like the last one. Where none does, bash completes names of files.
local SCRIPT = [[
_phub() {
  local words
  case $COMP_CWORD in
    1) words='%s' ;;
    *) case ${COMP_WORDS[1]} in
%s
      esac ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _phub phub]]

return {
  summary = "prints a completion script for bash",
  notes = [[Add this line to ~/.bashrc: eval "$(phub completion)"]],
  asks = false,
  run = function()
    local command = require "phub.command"
    local cases = {}
    for i, name in ipairs(command.names) do
      local words = {}
      for option in pairs(command.load(name).options) do words[#words + 1] = written(option) end
      table.sort(words)
      cases[i] = ("        %s) words='%s' ;;"):format(name, table.concat(words, " "))
    end
    out.line(SCRIPT:format(table.concat(command.names, " "), table.concat(cases, "\n")))
  end,
}
