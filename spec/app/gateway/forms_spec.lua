-- Charsets and uploads. routes_spec.lua sends plain and malformed forms to a node.
local gateway = require "phub.gateway"

local function encoded(body, charset)
  local kind = "application/x-www-form-urlencoded" .. (charset and "; charset=" .. charset or "")
  return { body = body, headers = { ["content-type"] = kind } }
end

-- Each part is the parameters of its disposition, its content, and maybe its type.
local function multipart(...)
  local body = ""
  for _, part in ipairs { ... } do
    local kind = part[3] and "\r\nContent-Type: " .. part[3] or ""
    body = ("%s--b\r\nContent-Disposition: form-data; %s%s\r\n\r\n%s\r\n"):format(body, part[1], kind, part[2])
  end
  return { body = body .. "--b--", headers = { ["content-type"] = "multipart/form-data; boundary=b" } }
end

describe("a form", function()
  it("is converted from the charset that it declares", function()
    assert.same({ ["é"] = "Zoë €" }, gateway.form(encoded("%E9=Zo%EB+%80", '"ISO-8859-1"')))
    assert.same({ a = "日本" }, gateway.form(encoded("a=%93%FA%96%7B", "Shift_JIS")))
    assert.same({ a = "a" }, gateway.form(encoded("a=a", "windows-1258")))
    assert.equal("Да", gateway.form(encoded "a=%C4%E0&_charset_=windows-1251").a)
    assert.equal("é", gateway.form(encoded "a=%E9&charset=windows-1252").a)
    assert.equal("é", gateway.form(encoded "a=%C3%A9&charset=windows-1252").a)
    assert.same({ a = "é", b = "Да", file = "\xE9", blob = "\xE9", _charset_ = "latin1" }, gateway.form(multipart(
      { "name=a", "\xE9" }, { "name=b", "\xC4\xE0", "text/plain; charset=cp1251" }, { "name=_charset_", "latin1" },
      { "name=file; filename=f", "\xE9", "text/plain; charset=latin1" }, { "name=blob", "\xE9", "image/png" })))
  end)

  it("is read as browsers write the East Asian charsets", function()
    for _, case in ipairs {
      { "EUC-JP", "a%AD%A1%A1%C1%8E%B1%F9%A1%A4%A2", "a①～ｱ纊あ" },
      { "EUC-JP", "%8F%AB%B1", "é" },
      { "ISO-2022-JP", "a%1B$B-!!Ay!%1B(J%5C%1B(B%5C", "a①～纊¥\\" },
      { "GBK", "%80%81%80", "€亐" },
      { "Big5", "%A4%40%A1%45", "一‧" },
      { "Big5", "%C6%E8", "あ" },
      { "EUC-JP", "%A4" }, { "EUC-JP", "%A4a" }, { "ISO-2022-JP", "%1B$B-" }, { "ISO-2022-JP", "%1B" },
    } do
      local form = gateway.form(encoded("a=" .. case[2], case[1]))
      assert.equal(case[3], form and form.a)
    end
  end)

  it("is refused if its escapes or its text are invalid", function()
    for _, request in ipairs {
      encoded "a=%E9", encoded("a=%E9", "utf-8"), encoded("a=%E9", "latin1//IGNORE"), encoded("a=50%", "latin1"),
      encoded("a=%93", "shift_jis"), multipart { 'name="\xE9"', "" },
    } do
      assert.equal("invalid_form", select(2, gateway.form(request)).code, request.body)
    end
  end)

  it("has an upload's content as its field, and the file's name and type separately", function()
    local request = multipart(
      { 'name="photo"; filename="C:\\fakepath\\Zoë %22a%22.png"', "\0\xFF", "image/png" }, { "name=title", "t" },
      { 'name="none"; filename=""', "", "application/octet-stream" },
      { 'name="more"; filename="../a"', "" }, { 'name="more"; filename="\xFF"', "2" })
    assert.same({ { photo = "\0\xFF", title = "t", none = "", more = "" } }, { gateway.form(request) })
    assert.same({
      photo = { filename = 'Zoë "a".png', content_type = "image/png", content = "\0\xFF" },
      more = {
        { filename = "a", content_type = "text/plain", content = "" },
        { filename = "\u{FFFD}", content_type = "text/plain", content = "2" },
      },
    }, gateway.uploads(request, { "more" }))
  end)

  it("has the file names that HTTP libraries send", function()
    for parameters, filename in pairs {
      [ [[filename="27\" screen \"b\""; name=a]] ] = '27" screen "b"',
      [ [[filename="folder\"; name=a]] ] = "", -- browsers escape no backslash
      ["name=a; filename*=utf-8''Zo%C3%AB+1.txt"] = "Zoë+1.txt",
      ["name=a; filename=other; filename*=ISO-8859-1'en'..%2F%E9"] = "é",
      ["name=a; filename=plain; filename*=broken"] = "plain",
    } do
      assert.equal(filename, gateway.uploads(multipart { parameters, "content" }).a.filename)
    end
  end)
end)
