-- The name under which phub.testing requires the format.
return (require "phub.backup.format.file")
