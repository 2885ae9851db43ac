-- The functions through which phub calls the program. A profile that finds one on a stack passes its first three arguments
-- to the function stored here, which names the method, view or route. So a call pays nothing for that name, and the name
-- survives the program's tail calls.

---@type table<function, fun(a: any, b: any, c: any): string?>
return {}
