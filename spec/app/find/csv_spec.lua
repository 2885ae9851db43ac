local csv = require "phub.app.command.base.csv"

describe("a cell of CSV", function()
  it("is marked if a spreadsheet could take it for another type", function()
    for _, text in ipairs {
      "007", "1e5", "1-2", "Jan 5", "May 2024", "5-Sept", "5 PM", "5 p.m.", "$5", "5 €", "CHF 5", "(123)", "50%",
      "2024-01-05T10:00:00", "Friday, January 5, 2024", "5. März 2024", "5 de mayo de 2024", "2024年1月5日", "１２", "TRUE",
      "1 1/2", "wahr ", "#N/A", "=A1", "＝A1", "@a", " 5", "'a",
    } do
      assert.equal("\"'" .. text .. '"', csv.cell(text))
    end
  end)

  it("is otherwise left alone", function()
    for _, text in ipairs { "", "Zoë", "May", "user42", "Room 12", "Marketing 2024", "a1@example.com", "a; b" } do
      assert.equal('"' .. text .. '"', csv.cell(text))
    end
    assert.same({ "", "-1.5", "true" }, { csv.cell(nil), csv.cell(-1.5), csv.cell(true) })
  end)

  it("has no formula after another separator", function()
    assert.equal([["x;'=1+1; ""'+2]] .. "\n'-a\t'=b\"", csv.cell 'x;=1+1; "+2\n-a\t=b')
  end)

  it("in the heading is treated likewise", function()
    assert.same({ "price", "\"'may2024\"", '"a b"' }, { csv.heading "price", csv.heading "may2024", csv.heading "a b" })
  end)
end)
