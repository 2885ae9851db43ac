// node meeting_client.mjs MODULE TRANSPORT URL USER TOKEN: watches meeting/a, and obeys the lines of stdin, which
// networks_spec.lua describes. meeting_client.lua does the same with the Lua client.
import { createInterface } from "node:readline";

let [module, transport, url, user, token] = process.argv.slice(2);
const { connect } = await import(module);
const report = { outcomes: {}, faults: [], states: [], gaps: 0, pending: 0 };
const onState = (state) => report.states.push(state);
const meeting = connect(url, { transport, token: async () => token, attemptTimeout: 2000, onState }).meeting("a");

function onView(view) {
  if (view.user !== user) report.faults.push(`${user} got the view of ${view.user}`);
  if (view.total < report.view?.total) report.faults.push("a view went backwards");
  report.view = { user: view.user, total: view.total, letters: view.padding.split("€").length - 1 };
}
meeting.watch(onView, (error) => error.status === 0 || report.faults.push(error.code), { onMissed: () => report.gaps++ });

async function record(id, result) {
  report.pending++;
  report.outcomes[id] = await result.catch((error) => error.code);
  report.pending--;
}

const commands = {
  user: (...words) => ([user, token] = words),
  say: (id) => record(id, meeting.say({ id })),
  echo: (bytes) => record("echo", meeting.echo({ text: "x".repeat(bytes) }).then((text) => text.length)),
  pause: (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(ms)),
  report: () => console.log(JSON.stringify(report)),
};
createInterface({ input: process.stdin }).on("line", (line) => {
  const [name, ...words] = line.split(" ");
  commands[name](...words);
});
