// The JavaScript client's side of clients.lua. Each line has the seconds of CPU time for an item, and the row's name.
const [path, url, token, size] = process.argv.slice(2);
const { connect } = await import(path);
const n = Number(size);

const all = (make) => Promise.all(Array.from({ length: n }, (_, i) => make(i)));

async function time(what, items, work) {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  console.log((user + system) / 1e6 / items, what);
}

const client = connect(url, { transport: "socket", token });

async function callInTurn(count) {
  for (let i = 0; i < count; i++) await client.lot("warm").offer({ price: i });
}

await callInTurn(300);
await time("calls of one actor at once", n, () => all((i) => client.lot("one").offer({ price: i })));
await time("calls of many actors at once", n, () => all((i) => client.lot(i).offer({ price: i })));
const stops = [];
await time("watch", n, () => all((i) => new Promise((seen) => stops.push(client.lot(i).watch(seen)))));
await time("a call beside the watches, a call", 200, () => callInTurn(200));
await time("the end of a watch", n, async () => {
  for (const stop of stops) stop();
  await callInTurn(1);
});
process.exit(0);
