// node https_client.mjs URL: checks a proxy with TLS. The URL may have a prefix.
import assert from "node:assert/strict";
import { once } from "node:events";
import http2 from "node:http2";
import { connect } from "../../../lua/phub/app/gateway/client/client.js";

const url = process.argv[2], token = process.env.PHUB_GATEWAY_SECRET, name = "a/b//c?d%41 é";

for (const transport of ["http", "socket"]) {
  const client = connect(url, { transport, token, timeout: 30_000 });
  assert.equal((await client.probe(name).who()).name, name);
  await new Promise((resolve, reject) => client.probe(name).watch(resolve, reject));
  client.close();
}

// The streams of eight tabs and a call share one connection.
const { origin } = new URL(url), session = http2.connect(origin);
const request = (method, path) =>
  session.request({ ":method": method, ":path": url.slice(origin.length) + path, authorization: `Bearer ${token}` }).end();
for (let tab = 0; tab < 8; tab++) assert.match(String(await once(request("GET", "/_watch?actor=probe/a"), "data")), /^data: /);
let status = 502; // which a client repeats; Caddy 2.6 does not turn to the next node with a POST
while (status === 502) status = (await once(request("POST", "/probe/a/who"), "response"))[0][":status"];
assert.equal(status, 200);
process.exit();
