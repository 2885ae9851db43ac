-- Prints phub(1). The commands and their options come from the table that `phub --help` shows.
local command = require "phub.command"
local written = require "phub.command.base.options".written

local HEAD = [[
.TH PHUB 1 "%s" "%s" "User Commands"
.nh
.ad l
.SH NAME
phub \- run, inspect and control a cluster of durable actors
.SH SYNOPSIS
.B phub
.I COMMAND
.RI [ OPTIONS "] [" ARGUMENTS ]
.br
.BR "phub \-\-help" " | " \-\-version
.SH DESCRIPTION
phub keeps stateful Lua code running across a cluster.
Begin with
.BR "phub new" ,
which writes a small application with a README.
Each command also takes
.BR \-\-help .
.SH COMMANDS]]

local TAIL = [[
.SH ENVIRONMENT
.TP
.BR PHUB_COOKIE ", " PHUB_COOKIE_FILE
The cluster's cookie, or a file with it.
Whoever has the cookie can run code on all nodes.
.TP
.BR PHUB_GATEWAY_SECRET ", " PHUB_GATEWAY_SECRET_FILE
The secret that signs the tokens of clients, or a file with it.
.TP
.B PHUB_NODE
The default of
.BR \-\-at .
.TP
.BR PHUB_TLS_CERT ", " PHUB_TLS_KEY ", " PHUB_TLS_CA
The files for certificates between nodes.
.TP
.B PHUB_TLS
With the value
.BR false ,
connections between hosts are not encrypted.
.SH FILES
.TP
.I /srv/NAME/app.lua
The program that the systemd unit
.B phub@NAME
serves.
.TP
.I /etc/phub/NAME.env
The environment of that unit.
.B PHUB_OPTIONS
in this file has further options for
.BR "phub serve" .
.TP
.I /var/lib/phub/NAME
Its storage, which is kept when the package is removed or purged.
.SH EXIT STATUS
.IP 0
Success.
.IP 1
The operation or check failed.
.IP 2
Invalid usage.
.IP 3
No node could be reached.
.SH SEE ALSO
The manual begins at
.IR /usr/share/doc/phub/README.md .]]

local ESCAPES = {
  ["\\"] = "\\e", ["-"] = "\\-", ["'"] = "\\(aq", ['"'] = "\\(dq", ["`"] = "\\(ga", ["~"] = "\\(ti", ["^"] = "\\(ha",
}

---@param text string  one line
---@return string
local function escape(text) return "\\&" .. text:gsub(".", ESCAPES) end

--- An indented line is an example.
---@param notes string
local function print_notes(notes)
  print ".PP"
  for line in notes:gmatch "[^\n]+" do
    local example = line:match "^%s+(.*)"
    print(example and (".RS 4\n%s\n.RE"):format(escape(example)) or escape(line))
  end
end

---@param options table<string, phub.command.option>
local function print_options(options)
  local names = {}
  for name in pairs(options) do
    if name ~= "help" then names[#names + 1] = name end
  end
  table.sort(names)
  for _, name in ipairs(names) do
    print ".TP"
    print(("\\fB%s\\fR \\fI%s\\fR"):format(escape(written(name)), escape(options[name].value or "")))
    print(escape(options[name].help))
  end
end

local date = os.date("!%Y-%m-%d", math.tointeger(os.getenv "SOURCE_DATE_EPOCH"))
print(HEAD:format(date, require "phub"._VERSION))
for _, name in ipairs(command.names) do
  local declared = command.load(name)
  print(".SS " .. escape(("phub %s %s"):format(name, declared.arguments or "")))
  print(escape(declared.summary:gsub("^%l", string.upper) .. "."))
  if declared.notes then print_notes(declared.notes) end
  print_options(declared.options)
end
print(TAIL)
