-- How phub.app.once reports the callbacks that it runs to `phub tail`, which lies in a layer above it.

---@class phub.taps
---@field begin? fun(message: phub.once.input, value: any): phub.tail.callback?  set only while servers are tapped
return { begin = nil }
