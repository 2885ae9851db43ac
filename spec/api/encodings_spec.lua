-- Files in other encodings than UTF-8.
local encoding = require "phub.internal.encoding"

describe("a file in UTF-16", function()
  it("becomes UTF-8, also beyond the first plane", function()
    assert.equal("a\u{1F600}", encoding.decode "\xFF\xFEa\0\x3D\xD8\x00\xDE")
    assert.equal("a\u{1F600}", encoding.decode "\xFE\xFF\0a\xD8\x3D\xDE\x00")
    assert.equal("", encoding.decode "\xFF\xFE")
  end)

  it("stays as it is if it only begins like one", function()
    for _, bytes in ipairs { "\xFF\xFEa", "\xFF\xFE\x3D\xD8a\0" } do
      assert.equal(bytes, encoding.decode(bytes))
      assert.is_nil(encoding.to_utf8(bytes))
    end
  end)
end)
