-- The status page: one file, which loads nothing from elsewhere. It asks the paths of phub/inspect/status_data.lua. Whatever
-- names of nodes and children contain, it shows them as text: `make` is the only way in which it makes elements.
return [==[
<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>phub</title>
<style>
  :root { color-scheme: light dark; --line: #8884; --soft: #8882; --faint: #666; --good: #197a4f; --bad: #c33;
    --move: #27c; --again: #d80 }
  @media (prefers-color-scheme: dark) { :root { --faint: #aaa; --good: #3b8; --bad: #f66; --move: #6af } }
  * { box-sizing: border-box }
  body { font: 1rem/1.45 system-ui, sans-serif; max-width: 70rem; margin: 0 auto; padding: 1rem }
  h1 { font-size: 1.3rem; margin: 0 } h2 { font-size: 1rem; margin: 1.5rem 0 .5rem }
  h1, h2, p, td:first-child, li, .node, #summary { overflow-wrap: anywhere }
  #summary { margin: .2rem 0; color: var(--good) } #summary.bad { color: var(--bad); font-weight: 600 }
  .side { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(15rem, 100%), 1fr)); gap: .6rem }
  .node { border: 1px solid var(--line); border-radius: .4rem; padding: .5rem .7rem; font: inherit; color: inherit;
    background: none; text-align: left; cursor: pointer }
  .node[aria-pressed=true] { outline: 2px solid var(--move) }
  .node b, .node span { display: block } .node span, .faint { color: var(--faint); font-size: .85rem }
  .bar { height: .4rem; margin: .3rem 0; background: var(--soft) }
  .bar i { display: block; height: 100%; background: var(--good) }
  #away { border-top: 3px dashed var(--bad); margin-top: .8rem; padding-top: .6rem }
  #away .node { border: 1px dashed var(--bad); cursor: default }
  #summary a { color: inherit } #summary p { margin: .4rem 0 } #summary span { display: block; font-weight: 400 }
  .chart { display: grid; grid-template-columns: auto 1fr; column-gap: .4rem }
  .chart svg { width: 100%; height: 6rem; border: solid var(--faint); border-width: 0 0 1px 1px }
  .axis { display: flex; justify-content: space-between; line-height: 1 }
  #counts { flex-direction: column; text-align: right } #minutes { grid-column: 2; padding-top: .3rem }
  .move { fill: var(--move); color: var(--move) } .again { fill: var(--again); color: var(--again) }
  form { display: flex; flex-wrap: wrap; gap: .5rem } input, select, button { font: inherit; max-width: 100% }
  input { flex: 1 1 12rem }
  table { width: 100%; border-collapse: collapse; margin-top: .5rem }
  th { padding: .3rem .4rem; text-align: left; color: var(--faint); font-size: .85rem }
  .wide { overflow-x: auto } .numbers td:first-child { min-width: 7rem } .numbers td + td { white-space: nowrap }
  .numbers td + td, .numbers th + th { text-align: right; font-variant-numeric: tabular-nums }
  td { border-top: 1px solid var(--line); padding: .3rem .4rem } td + td { max-width: 35vw; overflow-wrap: break-word }
  td button { background: none; border: 0; padding: 0; color: var(--move); text-align: left; cursor: pointer;
    overflow-wrap: anywhere }
  .waits { color: var(--bad) }
  dialog form { justify-content: space-between; align-items: start } dialog form h2 { margin: 0 }
  dialog { width: min(56rem, 100%); max-height: 90vh; border: 1px solid var(--line); border-radius: .4rem }
  li { margin: .2rem 0 } ol { padding-left: 0; list-style: none } .log { font: .85rem/1.4 monospace }
</style>

<header><h1 id="title">phub</h1><div id="summary" role="status">...</div></header>
<h2>Nodes</h2>
<div id="nodes" class="side"></div>
<section id="away" hidden><p class="faint">not in view from here</p><div id="gone" class="side"></div></section>
<p id="left" class="faint"></p>
<section id="application" hidden>
  <h2>Actors</h2>
  <p id="streams" class="faint"></p>
  <div class="wide"><table class="numbers">
    <thead><tr><th scope="col">Type</th><th scope="col">Suspended</th><th scope="col">Tasks</th></tr></thead>
    <tbody id="types"></tbody>
  </table></div>
  <div class="wide"><table class="numbers">
    <thead><tr><th scope="col">Method</th><th scope="col">Runs/s</th><th scope="col">Refusals/s</th>
      <th scope="col">Errors/s</th><th scope="col">Median</th><th scope="col">99th percentile</th></tr></thead>
    <tbody id="methods"></tbody>
  </table></div>
  <p class="faint">in the last ten seconds, on all nodes, without the wait in the mailbox and for the commit</p>
</section>
<h2>Calls of children</h2>
<div class="wide"><table id="traffic" class="numbers">
  <thead><tr><th scope="col">From node</th><th scope="col">Calls/s</th><th scope="col">Errors/s</th>
    <th scope="col">Median</th><th scope="col">99th percentile</th></tr></thead>
  <tbody id="calls"></tbody>
</table></div>
<p class="faint">in the last ten seconds, as the caller sees them</p>
<h2>Children that moved <span class="move">&#9632;</span> and restarted <span class="again">&#9632;</span>
  in the last hour</h2>
<div class="chart">
  <div id="counts" class="axis faint"><span id="most"></span><span>0</span></div>
  <svg id="chart" viewBox="0 0 600 100" preserveAspectRatio="none" role="img"></svg>
  <div id="minutes" class="axis faint"><span>60 min ago</span><span>30 min ago</span><span>now</span></div>
</div>
<p id="scale" class="faint"></p>
<h2>Children</h2>
<form id="search">
  <input id="find" type="search" placeholder="part of an id" aria-label="part of an id" maxlength="1024">
  <select id="hub" aria-label="hub"><option value="">all hubs</option></select>
  <select id="waiting" aria-label="what children wait for"><option value="">running, asleep or waiting</option>
    <option value="asleep">asleep</option>
    <option value="backoff">waiting: backoff</option><option value="moving">waiting: moving</option>
    <option value="node_down">waiting: node_down</option><option value="partitioned">waiting: partitioned</option>
    <option value="state">waiting: state</option></select>
</form>
<table>
  <thead><tr><th scope="col">Child</th><th scope="col">Hub</th><th scope="col">Node</th></tr></thead>
  <tbody id="children"></tbody>
</table>
<p id="more" class="faint"></p>
<dialog id="child">
  <form method="dialog"><h2 id="name"></h2><button>Close</button></form>
  <p id="place"></p><p id="work" class="faint"></p>
  <h2>Its life, as far as this node remembers</h2><ol id="life"></ol>
  <h2>Log</h2><ol id="lines" class="log"></ol>
</dialog>

<script>
"use strict"
const byId = id => document.getElementById(id)
const number = new Intl.NumberFormat("en"), POLL_MS = 2000, WINDOW_MS = 10000
let before = {}, callSamples = {}, methodSamples = {}, chosenNode = "", open = null

// Strings become text, never HTML.
function make(kind, fields, ...content) {
  const element = document.createElement(kind)
  Object.assign(element, fields)
  element.append(...content)
  return element
}

const time = ms => new Date(ms).toLocaleTimeString()
const plural = (n, word, words) => `${number.format(n)} ${n === 1 ? word : words || word + "s"}`

async function ask(path, query) {
  const answer = await fetch(path + "?" + new URLSearchParams(query || {}), { signal: AbortSignal.timeout(10000) })
  if (!answer.ok) throw new Error(await answer.text())
  return answer.json()
}

// The nodes that are not in view, and whose last event is of this kind: "nodedown" or "nodeleft".
function away(state, kind) {
  const last = new Map()
  for (const event of state.events) if (!last.has(event.node)) last.set(event.node, event)
  return [...last.values()].filter(event => event.event === kind && !(event.node in state.nodes))
}

// Lists the children that wait for this reason, and opens the child if there is only one.
async function showWaiting(hub, why) {
  byId("find").value = chosenNode = ""
  byId("hub").value = hub
  byId("waiting").value = why
  const rows = await list()
  if (rows && rows.length === 1) await show(rows[0])
}

function problemItem(problem) {
  const link = (text, action) => make("a", { href: "#search", onclick: () => { action() } }, text)
  const { hub, child, waiting, text, nodes } = problem
  const at = problem.count > 1 ? text.lastIndexOf(child) : 0
  const parts = child ? [text.slice(0, at), link(child, () => show({ hub, id: child })), text.slice(at + child.length)]
    : [waiting ? link(text, () => showWaiting(hub, waiting)) : text]
  return make("p", {}, hub ? `hub ${hub}: ` : "", ...parts, nodes ? ` [${nodes.join(", ")}]` : "",
    make("span", { className: "faint" }, problem.advice))
}

function showSummary(state) {
  const children = state.hubs.reduce((sum, hub) => sum + hub.children, 0)
  const all = `${plural(Object.keys(state.nodes).length, "node")} in view, ${plural(children, "child", "children")}`
  const asleep = state.hubs.reduce((sum, hub) => sum + (hub.asleep || 0), 0)
  const summary = make("div", {}, all, asleep ? `, ${number.format(asleep)} of them asleep` : "",
    ...away(state, "nodedown").map(event => `; ${event.node} was lost`), ...state.problems.map(problemItem))
  byId("title").textContent = document.title = `phub on ${state.node}`
  byId("summary").className = state.problems.length ? "bad" : ""
  // A link that stays keeps the focus.
  if (summary.textContent !== byId("summary").textContent) byId("summary").replaceChildren(...summary.childNodes)
}

// How busy a node was since it was last asked, in % of a core.
function load(name, metrics) {
  const now = performance.now(), old = before[name]
  if (!old || metrics.cpu_seconds_total !== old.cpu) before[name] = { cpu: metrics.cpu_seconds_total, at: now }
  if (old && metrics.cpu_seconds_total > old.cpu)
    before[name].percent = Math.round(1e5 * (metrics.cpu_seconds_total - old.cpu) / (now - old.at))
  return before[name].percent
}

function nodeCard(name, node, running, most, drained) {
  const card = make("button", { className: "node", type: "button" }, make("b", {}, name))
  card.setAttribute("aria-pressed", name === chosenNode)
  card.onclick = () => { chosenNode = name === chosenNode ? "" : name; refresh(); list() }
  const bar = make("i")
  bar.style.width = `${most ? 100 * running / most : 0}%`
  card.append(make("span", {}, plural(running, "child", "children"), drained ? ", drained" : ""),
    make("div", { className: "bar" }, bar))
  if (node.error) return card.append(make("span", { className: "waits" }, `no answer: ${node.error}`)), card
  const percent = load(name, node.metrics), mib = Math.round(node.metrics.memory_bytes / 2 ** 20)
  card.append(make("span", {}, `${percent === undefined ? "" : percent + " % of a core, "}${number.format(mib)} MiB`))
  if (node.metrics.tasks) card.append(make("span", {}, plural(node.metrics.tasks, "task")))
  return card
}

function showNodes(state) {
  const running = {}
  for (const hub of state.hubs)
    for (const [name, n] of Object.entries(hub.running)) running[name] = (running[name] || 0) + n
  const most = Math.max(0, ...Object.values(running))
  const names = Object.keys(state.nodes).sort()
  const drained = state.hubs.flatMap(hub => hub.drained || [])
  byId("nodes").replaceChildren(...names.map(name =>
    nodeCard(name, state.nodes[name], running[name] || 0, most, drained.includes(name))))
  const lost = away(state, "nodedown")
  byId("gone").replaceChildren(...lost.map(it =>
    make("div", { className: "node" }, make("b", {}, it.node), make("span", {}, `lost at ${time(it.time)}`))))
  byId("away").hidden = lost.length === 0
  byId("left").textContent = away(state, "nodeleft").map(it => `${it.node} left at ${time(it.time)}`).join("; ")
}

// What a node's counters have gained in the last WINDOW_MS, or null if there is no earlier sample.
function recentCalls(name, calls) {
  let samples = callSamples[name] || []
  const last = samples[samples.length - 1]
  if (last && (calls.at < last.at || calls.buckets.some((n, i) => n < last.buckets[i]))) samples = [] // a restart
  samples = callSamples[name] = [...samples.filter(it => it === last || calls.at - it.at <= WINDOW_MS), calls]
  const first = samples[0], seconds = (calls.at - first.at) / 1000
  if (!seconds) return null
  const buckets = calls.buckets.map((n, i) => n - first.buckets[i]), count = buckets.reduce((a, b) => a + b)
  return { seconds, buckets, count, errors: Math.max(0, calls.errors - first.errors) }
}

const duration = seconds => seconds < 1 ? `${number.format(seconds * 1000)} ms` : `${seconds} s`

// The bound of the bucket that holds this quantile.
function quantile(recent, bounds, q) {
  let seen = 0
  const i = recent.buckets.findIndex(n => (seen += n) >= q * recent.count)
  return !recent.count ? "-" : i < bounds.length ? `\u2264 ${duration(bounds[i])}` : `> ${duration(bounds[i - 1])}`
}

const rate = (n, seconds) => number.format(Number((n / seconds).toPrecision(3)))
const tableRow = cells => make("tr", {}, ...cells.map(text => make("td", {}, text)))

// Adds a node's rates of the last WINDOW_MS to the sums, which are by type and method.
function addMethods(name, application, sums) {
  const now = { at: application.at, methods: new Map(application.methods.map(it => [`${it.type}:${it.method}`, it])) }
  const hasGrown = ([key, old]) => now.methods.has(key) && now.methods.get(key).durations.count >= old.durations.count
  let samples = methodSamples[name] || []
  const last = samples[samples.length - 1]
  if (last && (now.at < last.at || ![...last.methods].every(hasGrown))) samples = [] // a restart
  samples = methodSamples[name] = [...samples.filter(it => it === last || now.at - it.at <= WINDOW_MS), now]
  const seconds = (now.at - samples[0].at) / 1000
  for (const [key, { durations, outcomes }] of now.methods) {
    if (!sums.has(key)) sums.set(key, { count: 0, refusals: 0, errors: 0, bounds: durations.bounds, buckets: [] })
    if (!seconds) continue
    const sum = sums.get(key), old = samples[0].methods.get(key)
    const gain = outcome => Math.max(0, outcomes[outcome] - (old ? old.outcomes[outcome] : 0)) / seconds
    sum.refusals += gain("refused")
    sum.errors += gain("failed") + gain("suspended")
    sum.buckets = durations.buckets.map((n, i) =>
      (sum.buckets[i] || 0) + Math.max(0, n - (old ? old.durations.buckets[i] : 0)) / seconds)
    sum.count = sum.buckets.reduce((a, b) => a + b)
  }
}

function showApplication(state) {
  const methods = new Map(), types = new Map()
  let streams = 0
  for (const [name, { application }] of Object.entries(state.nodes)) {
    if (!application) continue
    addMethods(name, application, methods)
    streams += application.streams
    for (const [type, { suspended, tasks }] of Object.entries(application.types)) {
      const sum = types.get(type) || [0, 0]
      types.set(type, [sum[0] + suspended, sum[1] + tasks])
    }
  }
  byId("application").hidden = types.size === 0
  byId("streams").textContent = plural(streams, "open stream")
  byId("types").replaceChildren(...[...types.keys()].sort().map(type =>
    tableRow([type, ...types.get(type).map(n => number.format(n))])))
  byId("methods").replaceChildren(...[...methods.keys()].sort().map(key => {
    const sum = methods.get(key), rates = [sum.count, sum.refusals, sum.errors]
    return tableRow([key, ...rates.map(n => sum.buckets.length ? rate(n, 1) : "-"),
      ...[0.5, 0.99].map(q => quantile(sum, sum.bounds, q))])
  }))
}

function showCalls(state) {
  byId("calls").replaceChildren(...Object.keys(state.nodes).sort().map(name => {
    const calls = state.nodes[name].calls, recent = calls && recentCalls(name, calls)
    const cells = !recent ? ["-", "-", "-", "-"] : [rate(recent.count, recent.seconds),
      rate(recent.errors, recent.seconds), ...[0.5, 0.99].map(q => quantile(recent, calls.bounds, q))]
    return tableRow([name, ...cells])
  }))
}

function showChart(state) {
  const sum = (kind, i) => Object.values(state.nodes).reduce((n, node) => n + (node[kind] ? node[kind][i] : 0), 0)
  const minutes = Array.from({ length: 60 }, (_, i) => [sum("moves", 59 - i), sum("restarts", 59 - i)])
  const most = Math.max(1, ...minutes.map(([a, b]) => a + b))
  const chart = byId("chart")
  chart.replaceChildren()
  minutes.forEach((pair, i) => {
    let y = 100
    pair.forEach((n, kind) => {
      if (!n) return
      const height = Math.max(2, 98 * n / most), bar = document.createElementNS(chart.namespaceURI, "rect")
      y -= height
      for (const [key, value] of Object.entries({ x: i * 10 + 1, y, width: 8, height, class: kind ? "again" : "move" }))
        bar.setAttribute(key, value)
      chart.append(bar)
    })
  })
  const [moves, restarts] = [0, 1].map(kind => minutes.reduce((n, pair) => n + pair[kind], 0))
  byId("most").textContent = `${number.format(most)}/min`
  byId("scale").textContent = `${plural(moves, "move")}, ${plural(restarts, "restart")}`
  chart.setAttribute("aria-label", byId("scale").textContent)
}

function showHubs(state) {
  const select = byId("hub"), known = [...select.options].slice(1).map(option => option.value)
  if (JSON.stringify(known) === JSON.stringify(state.hubs.map(hub => hub.id))) return
  const chosen = select.value
  select.replaceChildren(select.options[0], ...state.hubs.map(hub => make("option", { value: hub.id }, hub.id)))
  select.value = state.hubs.some(hub => hub.id === chosen) ? chosen : ""
}

async function refresh() {
  try {
    const state = await ask("state")
    for (const show of [showSummary, showNodes, showApplication, showCalls, showChart, showHubs]) show(state)
  } catch (error) {
    byId("summary").className = "bad"
    byId("summary").textContent = `This node does not answer: ${error.message}`
  }
}

async function list() {
  const filter = () =>
    ({ find: byId("find").value, hub: byId("hub").value, waiting: byId("waiting").value, node: chosenNode })
  const query = filter(), { rows, more } = await ask("children", query)
  if (JSON.stringify(query) !== JSON.stringify(filter())) return // there is a later answer
  byId("children").replaceChildren(...rows.map(row => make("tr", {},
    make("td", {}, make("button", { type: "button", onclick: () => show(row) }, row.id)),
    make("td", { className: "faint" }, row.hub),
    row.waiting === "asleep" ? make("td", { className: "faint" }, "asleep")
      : make("td", { className: row.node ? "" : "waits" }, row.node || `waits: ${row.waiting}`))))
  byId("more").textContent = more ? `The first ${rows.length} found. There are more.` : rows.length ? "" : "none"
  return rows
}

async function show(row) {
  open = row
  const child = await ask("child", { hub: row.hub, id: row.id })
  if (open !== row) return
  byId("name").textContent = `${row.id}, of hub ${row.hub}`
  byId("place").textContent = child.gone ? "There is no such child any more." : `It ${child.text}.`
  byId("work").textContent = Object.values(child.processes).map(it => `${plural(it.received, "message")} so far; `
    + `busy for ${number.format(Math.round(it.busy))} ms; `
    + `about ${number.format(Math.ceil(it.memory / 1024))} KiB`).join("; ")
  byId("life").replaceChildren(...child.life.map(it => make("li", {}, `${time(it.time)} ${it.event} on ${it.node}`)))
  byId("lines").replaceChildren(...child.lines.map(line => make("li", {},
    `${time(line.time)} ${line.node}: ${line.message}`, line.repeated ? ` (repeated ${line.repeated} times)` : "")))
  if (!byId("child").open) byId("child").showModal()
}

let typed
byId("find").oninput = () => { clearTimeout(typed); typed = setTimeout(list, 200) }
byId("hub").onchange = byId("waiting").onchange = list
byId("search").onsubmit = event => { event.preventDefault(); list() }
byId("child").onclose = () => { open = null }
async function poll() {
  if (!document.hidden) {
    await refresh()
    await list().catch(() => {})
    if (open) await show(open).catch(() => {})
  }
  setTimeout(poll, POLL_MS)
}
poll()
</script>
</html>
]==]
