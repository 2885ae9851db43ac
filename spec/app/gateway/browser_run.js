// The body of an async function in a page: calls sequence/ann with these `options` of the client, until 100 calls after
// `window.finish()`. By then a gap in the events must have been reported. `window.progress` says how far it is.
const { connect } = await import("/_client.js");
const client = connect(undefined, options), sequence = client.sequence("ann");
let sent = 0, last = Infinity, expected = 1, shown, problem, denied, hasMissed;
window.finish = () => (last = sent + 100);

async function until(condition) {
  while (!problem && !condition()) await new Promise((resolve) => setTimeout(resolve, 5));
  if (problem) throw problem;
}

client.sequence("bob").watch(() => {}, (error) => (denied = error.status));
await until(() => denied === 403);
sequence.watch((view) => (shown = view?.last ?? 0), (error) => (problem = error), {
  onEvent(name, number) {
    if (name !== "added" || number !== (expected ?? number)) problem = new Error("a gap that was not reported");
    expected = number + 1;
  },
  onMissed() {
    expected = undefined;
    hasMissed = true;
  },
});
await until(() => shown === 0);

async function add() {
  while (sent < last) {
    const number = ++sent;
    if ((await sequence.add({ number })) !== number) throw new Error("another call's result");
    if (number === 50) window.progress = "running";
  }
}
// Only a socket keeps the order of concurrent calls.
await Promise.all(Array.from({ length: options.transport === "socket" ? 10 : 1 }, add));
await until(() => hasMissed && shown === last && (expected ?? last + 1) === last + 1);
const refusal = await sequence.add({ number: 1 }).catch((error) => error);
if (refusal.details.last !== last || (await sequence.view()).last !== last) throw refusal;
client.close();
