// Draws state.json once a second. Texts from the cluster enter the page as text nodes only, never as markup.
"use strict";

const UNKNOWN = "–";
const byId = (id) => document.getElementById(id);
const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const whole = (value) => (value == null ? UNKNOWN : value.toLocaleString("en"));
const rounded = (value) => value.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });

function duration(seconds) {
  if (seconds >= 7200) return `${Math.floor(seconds / 3600)} h`;
  if (seconds >= 120) return `${Math.floor(seconds / 60)} min`;
  return seconds >= 1 ? `${rounded(seconds)} s` : `${rounded(seconds * 1000)} ms`;
}

function element(name, className, ...children) {
  const made = document.createElement(name);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

function shape(name, attributes, text = "") {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  made.textContent = text;
  return made;
}

// Replaces only the children that differ, so that a selected text stays selected.
function update(parent, children) {
  children.forEach((child, i) => {
    const old = parent.children[i];
    if (!old) parent.append(child);
    else if (!old.isEqualNode(child)) old.replaceWith(child);
  });
  while (parent.children.length > children.length) parent.lastElementChild.remove();
}

// The cluster's texts have commands in backquotes.
const withCode = (text) => text.split("`").map((piece, i) => (i % 2 ? element("code", "", piece) : piece));

// A cause reads "what is wrong: what to do".
function causeItem({ severity, text }) {
  const [, fault, remedy] = /^(.*?)[:.] (.*)$/s.exec(text) ?? [text, text, ""];
  const tone = { fault: "bad", passing: "warn" }[severity] ?? "";
  return element("li", `card ${tone}`, element("strong", "", ...withCode(sentence(fault))),
    ...withCode(sentence(remedy)));
}

// A member that has a fault of its own is "bad". One that only waits for others is not.
const FAULTS = new Map(Object.entries({
  takes_no_part: ["Halted", "bad"], removed: ["Removed", "bad"], not_accepted: ["Not accepted", "bad"],
  disk_hangs: ["Disk hangs", "bad"], unheard: ["Not heard", "bad"], state_differs: ["State differs", "bad"],
  state_lost: ["State lost", "bad"], state_not_stored: ["No space for state", "bad"],
  stuck: ["Stuck", "bad"], no_leader: ["No leader", "warn"], nothing_committed: ["Cannot commit", "warn"],
  catching_up: ["Catching up", "warn"], writes_wait_for_snapshot: ["Writes wait", "warn"],
}));

function memberCard(member) {
  const role = member.role ? sentence(member.role) : UNKNOWN;
  const [badge, tone] = member.down ? ["No answer", "bad"]
    : member.fault ? FAULTS.get(member.fault) ?? ["Not healthy", "warn"]
      : [role, { leader: "first", follower: "", voter: "", learner: "" }[member.role] ?? "warn"];
  const lag = member.lag === 1 ? "1 entry" : `${whole(member.lag)} entries`;
  const facts = [
    ["Role", member.down ? UNKNOWN : role],
    ["Lag", member.lag == null ? UNKNOWN : lag],
    ["Applied", whole(member.applied)],
    ["Last heard", member.heard_ms == null ? UNKNOWN
      : member.heard_ms < 1000 ? "just now" : `${duration(Math.floor(member.heard_ms / 1000))} ago`],
    ["Version", member.version ?? UNKNOWN],
  ];
  return element("article", `card ${tone}`,
    element("div", "title", element("h2", "", `Node ${member.id}`),
      element("span", "badge", badge)),
    element("p", "address", member.address ?? ""),
    element("dl", "", ...facts.flatMap(([name, value]) => [element("dt", "", name), element("dd", "", value)])));
}

// Returns the smallest of 1, 2, 4, 6, 10, 20 and so on that is at least `value`.
function axisTop(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * [1, 2, 4, 6, 10, 20].find((step) => step * unit >= value);
}

// An axis has its ticks, and the share of the height at which a value lies.
function linearAxis(values) {
  const most = axisTop(Math.max(2, ...values));
  return { ticks: [0, most / 2, most], share: (value) => value / most };
}

// Spans whole decades, so that a stall of seconds does not flatten the usual latency.
function logarithmicAxis(values) {
  const powers = values.map((value) => Math.log10(Math.max(value, 1e-5)));
  const [low, high] = [Math.floor(Math.min(-4, ...powers)), Math.ceil(Math.max(-2, ...powers))];
  return {
    ticks: Array.from({ length: high - low + 1 }, (_, i) => 10 ** (low + i)),
    share: (value) => Math.max(Math.log10(value) - low, 0) / (high - low),
  };
}

// Draws the history. Times at which the cluster was not healthy are shaded.
function drawChart(figure, history, { series, format, axis, empty }) {
  const svg = figure.querySelector("svg");
  const { width, height } = svg.getBoundingClientRect();
  const [left, top, bottom] = [56, 8, height - 20];
  const span = [60, 120].find((seconds) => seconds >= (history[0]?.age ?? 0)) ?? 300;
  const points = history.filter((point) => point.age <= span);
  const values = points.flatMap((point) => series.map(({ key }) => point[key])).filter((value) => value != null);
  const { ticks, share } = axis(values);
  const x = (age) => width - 2 - (age / span) * (width - 2 - left);
  const y = (value) => bottom - share(value) * (bottom - top);
  const shapes = [];
  points.forEach((point, i) => {
    const from = Math.round(x(points[Math.max(i - 1, 0)].age));
    const to = Math.round(x(point.age));
    if (!point.healthy) shapes.push(shape("rect", { x: from, y: top, width: to - from, height: bottom - top }));
  });
  for (const value of ticks) {
    shapes.push(shape("line", { x1: left, x2: width, y1: y(value), y2: y(value) }),
      shape("text", { x: left - 8, y: y(value) + 4, "text-anchor": "end" }, value ? format(value) : "0"));
  }
  shapes.push(shape("text", { x: left, y: height - 3 }, `${span / 60} min ago`),
    shape("text", { x: width, y: height - 3, "text-anchor": "end" }, "now"));
  for (const { key, tone } of series) {
    const steps = points.map((point, i) => point[key] == null ? ""
      : `${points[i - 1]?.[key] == null ? "M" : "L"}${x(point.age).toFixed(1)} ${y(point[key]).toFixed(1)}h0`);
    shapes.push(shape("path", { class: tone, d: steps.join("") }));
  }
  svg.replaceChildren(...shapes);
  const last = history.at(-1) ?? {};
  figure.querySelector(".now").replaceChildren(...(last[series[0].key] == null
    ? [empty, ...series.filter(({ label }) => label).flatMap(({ tone, label }) => [element("b", tone, "–"), ` ${label}`])]
    : series.flatMap(({ key, tone, label }) => [element("b", tone, last[key] == null ? UNKNOWN : format(last[key])),
      `\u00a0${label} `])));
}

function showVerdict(text, tone) {
  if (byId("verdict").textContent !== text) byId("verdict").textContent = text;
  byId("verdict").className = `badge ${tone}`;
  document.title = [text, byId("cluster").textContent, "dgraft"].filter(Boolean).join(" · ");
}

let writesSince = 0;

function showWrites({ writes, writes_ms: lastedMs, node }) {
  const [text, tone] = {
    work: ["Writes work", "good"], stopped: ["Writes do not work", "bad"],
    store_full: ["Writes are refused: the store is full", "bad"],
  }[writes] ?? ["It is not known whether writes work", "warn"];
  if (Math.abs(Date.now() - lastedMs - writesSince) > 5000) writesSince = Date.now() - lastedMs; // a round's jitter
  const since = new Date(writesSince);
  const time = lastedMs < 43200000 ? since.toLocaleTimeString() : since.toLocaleString();
  const details = [
    writes !== "work" && `since ${time} (${duration(Math.max(Math.round(lastedMs / 1000), 1))})`,
    node && `as far as node ${node} can tell`,
  ];
  byId("writes").className = `card ${tone}`;
  update(byId("writes"), [element("strong", "", text), element("span", "", details.filter(Boolean).join(", "))]);
}

function showSlowest({ stage, text }) {
  const isKnown = stage !== "unknown" && stage !== "idle";
  byId("slowest").className = `card ${stage === "quick" ? "" : "warn"}`;
  update(byId("slowest"), isKnown ? [element("strong", "", "Slowest: "), element("span", "", ...withCode(text))] : []);
}

function draw(state) {
  const answering = state.members.filter((member) => !member.down).length;
  const leader = state.leader ? `Node ${state.leader} leads term ${state.term}` : "No leader is known";
  byId("cluster").textContent = state.cluster ?? "";
  byId("summary").textContent = state.node ? `${leader} · as seen by node ${state.node}`
    : state.members.length ? `${leader} · ${answering} of ${state.members.length} members answer` : leader;
  const healthy = state.node ? `Node ${state.node} is healthy` : "Healthy";
  showVerdict(state.healthy ? healthy : state.leader ? "Not healthy" : answering ? "No leader" : "No answer",
    state.healthy ? "good" : state.writes === "work" ? "warn" : "bad");
  showWrites(state);
  showSlowest(state.slow);
  update(byId("causes"), state.causes.map(causeItem));
  update(byId("members"), state.members.map(memberCard));
  drawChart(byId("rate"), state.history,
    { series: [{ key: "rate", tone: "first", label: "" }], format: rounded, axis: linearAxis, empty: UNKNOWN });
  drawChart(byId("latency"), state.history, {
    series: [{ key: "p50", tone: "first", label: "committed" }, { key: "p99", tone: "second", label: "p99" },
      { key: "applied", tone: "third", label: "applied" }],
    format: duration, axis: logarithmicAxis,
    empty: !state.measured ? "No metrics" : state.node && state.leader !== state.node ? "Measured by the leader"
      : "No commits",
  });
}

async function refresh() {
  try {
    const response = await fetch("state.json", { signal: AbortSignal.timeout(5000) });
    if (!response.ok) throw new Error(await response.text());
    draw(await response.json());
    document.body.classList.remove("stale");
  } catch (error) {
    document.body.classList.add("stale");
    showVerdict("Not connected", "");
    update(byId("writes"), []);
    update(byId("slowest"), []);
    update(byId("causes"), [causeItem({ text: `this page is not up to date: ${error.message}` })]);
  }
  setTimeout(refresh, 1000);
}

refresh();
