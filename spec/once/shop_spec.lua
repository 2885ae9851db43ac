-- The spec of examples/shop, whose folder `make test` does not search.
assert(loadfile("examples/shop/shop_spec.lua", "t", _ENV))()
