--- The PEM file of the certificates that clients trust by default, if the environment names one.
---@return string?
return function()
  local path = os.getenv "SSL_CERT_FILE"
  return path ~= "" and path or nil
end
