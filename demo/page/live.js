// demo/page/live.js – the page of a cluster that runs. Every second it asks where it came from for /state: the views of one
// node, or in the demo those of all nodes, and then things can be done to them.

const shownFor = 120_000, every = 1000, behindMax = 3000;
const charts = {
  reads: new Chart(find("reads"), { title: "Time of a read", about: "", format: inMicroseconds, top: 5 }),
  hits: new Chart(find("hits"), { title: "Hit ratio", about: "Reads answered from local memory.", format: inPercent, isShare: true }),
  staleness: new Chart(find("staleness"), {
    title: "Staleness", about: "Writes older than this have all arrived.", format: inTime, top: 2000 }),
  bytes: new Chart(find("bytes"), { title: "Traffic", about: "Sent to other regions each second.", format: inBytes, top: 1000 }),
};
const isStill = matchMedia("(prefers-reduced-motion: reduce)");
const colors = new Map();
const past = { reads: new Map(), hits: new Map(), staleness: new Map(), bytes: new Map(), cuts: [] };
const sent = new Map();  // bytes by link, as last seen
let last = null;         // the last state,
let begun = null;        // and when the first was
let map = null;
let packets = [];
let bytesPerPacket = 1000;
let asked = "";          // the key that `why` is asked of

const region = (name) => colors.get(name) ?? colors.set(name, colorOf(colors.size)).get(name);

// -- Of the views, one picture ---------------------------------------------------------------------------------------

/// Returns the latest incarnation of every node that any view knows, by name: {name, region, isUp, view,
/// member}.
function nodesOf(state) {
  const nodes = new Map();
  for (const view of state.views) {
    for (const member of view.members) {
      const known = nodes.get(member.name);
      if (member.state === "left" || (known && known.member.since_ms > member.since_ms)) continue;
      const isUp = member.alive || (known?.isUp && known.member.since_ms === member.since_ms);
      nodes.set(member.name, { name: member.name, region: member.region, isUp, member });
    }
  }
  for (const view of state.views) Object.assign(nodes.get(view.name) ?? {}, { isUp: true, view });
  for (const down of state.demo?.down ?? []) nodes.set(down.name, { ...down, isUp: false });
  return [...nodes.values()].sort((a, b) => a.name.localeCompare(b.name));
}

/// Pairs of regions of which a view tells whether any connection stands between them.
function linksOf(state, names) {
  const links = new Map();
  for (const view of state.views) {
    for (const other of names) {
      if (other === view.region) continue;
      const [a, b] = [view.region, other].sort();
      const link = links.get(`${a}\n${b}`) ?? { a, b, isCut: true };
      if (view.members.some((member) => member.region === other && member.linked)) link.isCut = false;
      links.set(`${a}\n${b}`, link);
    }
  }
  return [...links.values()];
}

/// The regions that no link leads to. Of two that are cut from each other the demo knows which it cut.
function cutOf(state, links, names) {
  if (state.demo) return state.demo.cut;
  const own = state.views[0].region;
  return names.filter((name) => name !== own && links.some((link) => (link.a === name || link.b === name) && link.isCut));
}

function pictureOf(state) {
  const nodes = nodesOf(state);
  const names = [...new Set([...nodes.map((node) => node.region), ...state.views.flatMap((view) => Object.keys(view.staleness_ms))])].sort();
  const links = linksOf(state, names);
  const cut = cutOf(state, links, names);
  const regions = names.map((name) => ({
    name, color: region(name), isCut: cut.includes(name), nodes: nodes.filter((node) => node.region === name) }));
  const behind = Math.max(0, ...state.views.flatMap((view) => Object.values(view.staleness_ms)));
  return { at: state.views[0].at_ms, nodes, regions, links, cut, behind };
}

// -- Numbers over time -----------------------------------------------------------------------------------------------

function note(into, name, at, value) {
  const points = into.get(name) ?? into.set(name, []).get(name);
  points.push([at, value]);
  while (points[0][0] < at - shownFor - 2 * every) points.shift();
}

/// Bytes that went from region to region since the last state. A region without a view is seen from the other side.
function trafficOf(state) {
  const traffic = new Map(), viewed = new Set(state.views.map((view) => view.region));
  const add = (key, bytes, from, to) => {
    const before = sent.get(key);
    sent.set(key, bytes);
    if (before !== undefined) traffic.set(`${from}\n${to}`, (traffic.get(`${from}\n${to}`) ?? 0) + Math.max(0, bytes - before));
  };
  for (const view of state.views) {
    for (const link of view.links) {
      if (link.region === view.region || !link.region) continue;
      const key = `${view.stats.origin} ${link.link}`;
      add(`${key} out`, link.bytes_out, view.region, link.region);
      if (!viewed.has(link.region)) add(`${key} in`, link.bytes_in, link.region, view.region);
    }
  }
  return traffic;
}

/// Returns the median time in µs of these nodes' reads since the last state, or null if there were none.
/// Each node reports a running histogram, as pairs of nanoseconds and a count.
function medianRead(state, views) {
  const buckets = views.flatMap(({ name }) => {
    const before = new Map(last?.demo.reads[name]), now = state.demo.reads[name] ?? [];
    const added = now.map(([ns, count]) => [ns, count - (before.get(ns) ?? 0)]);
    return added.some(([, count]) => count < 0) ? now : added;  // A new replay counts from zero.
  }).sort(([a], [b]) => a - b);
  let rest = buckets.reduce((sum, [, count]) => sum + count, 0) / 2;
  return rest ? buckets.find(([, count]) => (rest -= count) <= 0)[0] / 1000 : null;
}

/// Shows the chart of reads, beside the shortest round trip between regions. Only the demo times its reads.
function showReads(state) {
  const trips = state.views.flatMap((view) => view.members.filter((member) => member.linked && member.region !== view.region))
    .map((member) => member.round_trip_ms).filter(Boolean);
  find("reads").hidden = false;
  say(find("reads").querySelector(".about"),
    `The median.${trips.length ? ` A round trip to another region takes ${inTime(Math.min(...trips))} or more.` : ""}`);
}

function record(state, picture, traffic) {
  const isAlone = !state.demo, { at } = picture;
  const before = new Map((last?.views ?? []).map((view) => [view.stats.origin, view.stats]));
  for (const { name } of picture.regions) {
    const views = state.views.filter((view) => view.region === name);
    if (state.demo) note(past.reads, name, at, medianRead(state, views));
    if (views.length) {
      let hits = 0, reads = 0;
      for (const { stats } of views) {
        const old = before.get(stats.origin);
        if (!old) continue;
        hits += stats.hits - old.hits;
        reads += stats.hits + stats.misses - old.hits - old.misses;
      }
      note(past.hits, name, at, reads ? hits / reads : null);
    }
    // A single node reports its staleness for each region. In the demo, each region reports its staleness for
    // all others.
    const ages = isAlone ? [state.views[0].staleness_ms[name]] : views.flatMap((view) => Object.values(view.staleness_ms));
    const known = ages.filter((age) => age !== undefined);
    if (known.length) note(past.staleness, name, at, Math.max(...known));
    const bytes = [...traffic].filter(([pair]) => pair.startsWith(`${name}\n`)).reduce((sum, [, sent]) => sum + sent, 0);
    const took = last ? at - last.views[0].at_ms : 0;
    if (took > 0) note(past.bytes, name, at, (bytes * 1000) / took);
  }
  const text = `${listed(picture.cut)} cut off`;
  const band = past.cuts.at(-1);
  if (picture.cut.length && band?.text === text && band.isOpen) band.to = at;
  else if (picture.cut.length) past.cuts.push({ from: at, to: at, text, isOpen: true });
  else if (band) band.isOpen = false;
}

function showCharts(at) {
  begun ??= at;
  const from = at - Math.min(Math.max(at - begun, shownFor / 4), shownFor);
  const ago = (time) => (time >= at ? "now" : `${inTime(at - time)} ago`);
  for (const [name, chart] of Object.entries(charts)) {
    chart.show({
      from, to: at, bands: past.cuts, label: ago,
      series: [...past[name]].map(([name, points]) => ({ name, color: region(name), points })),
    });
  }
}

// -- Words -----------------------------------------------------------------------------------------------------------

function headline({ cut, nodes, behind, regions }, state) {
  const down = nodes.filter((node) => !node.isUp).map((node) => node.name);
  const are = (names) => `${listed(names)} ${names.length === 1 ? "is" : "are"}`;
  if (cut.length) {
    return [true, `${are(cut)} cut off`, state.demo
      ? `All regions keep reading and writing. Writes of the last ${inTime(behind)} have yet to cross.${down.length ? ` ${are(down)} down.` : ""}`
      : `This node has no connection there. It serves on, and may lack what was written there in the last ${inTime(behind)}.`];
  }
  if (down.length) {
    return [true, `${are(down)} down`, "The other nodes serve on, and pass on what they have of its writes."];
  }
  if (behind > behindMax) return [false, "Catching up", `Only what changed travels. Writes of the last ${inTime(behind)} are on their way.`];
  if (regions.length < 2) return [false, "One region", "There is no other region that it could be behind."];
  return [false, "All regions agree", state.demo ? "Every node holds what the others wrote, but for the last moment."
    : "This node holds what the other regions wrote, but for the last moment."];
}

function showState(picture, state) {
  const [isFault, title, detail] = headline(picture, state);
  find("state").classList.toggle("fault", isFault);
  say(find("headline"), title);
  say(find("detail"), detail);
  say(find("source"), state.demo ? `${picture.regions.length} regions, ${picture.nodes.length} nodes on this machine, with realistic delays`
    : `As ${state.views[0].name} sees it`);
}

// -- Regions and nodes -----------------------------------------------------------------------------------------------

const button = (what, name) => make("button", { type: "button", onclick: (event) => act(event.currentTarget.dataset.what, name) }, what);

function label(element, what, name, isFault) {
  element.dataset.what = what;
  element.classList.toggle("fault", isFault);
  element.setAttribute("aria-label", `${{ cut: "Cut off", heal: "Heal", kill: "Kill", restart: "Restart" }[what]} ${name}`);
  say(element, { cut: "Cut off", heal: "Heal", kill: "Kill", restart: "Restart" }[what]);
}

/// The last words of a node's row.
function figure({ isUp, view, member }) {
  if (!isUp) return "down";
  if (view) return counted(view.stats.entries, "entry", "entries");
  if (!member.linked) return "no connection";
  return member.round_trip_ms ? `${inTime(member.round_trip_ms)} there and back` : "connected";
}

function showRegions(regions, canAct) {
  const row = (kind, name) => make("div", { class: `row ${kind}` }, make("i", { class: "chip" }), make("span", { class: "grow" }, name),
    make("span", { class: "value" }), ...(canAct ? [button("", name)] : []));
  keep(find("regions"), regions, (one) => one.name, (one) => make("li", {}, row("head", one.name), make("ul")), (item, one) => {
    const [head, nodes] = item.children;
    head.children[0].style.background = one.color;
    say(head.children[2], one.isCut ? "cut off" : "");
    head.children[2].classList.toggle("fault", one.isCut);
    if (canAct) label(head.children[3], one.isCut ? "heal" : "cut", one.name, one.isCut);
    keep(nodes, one.nodes, (node) => node.name, (node) => make("li", {}, row("node", node.name)), (child, node) => {
      const line = child.firstChild;
      line.classList.toggle("down", !node.isUp);
      line.children[0].style.background = one.color;
      say(line.children[2], figure(node));
      line.children[2].classList.toggle("fault", !node.isUp);
      if (canAct) label(line.children[3], node.isUp ? "kill" : "restart", node.name, !node.isUp);
    });
  });
}

// -- Packets ---------------------------------------------------------------------------------------------------------

/// A packet on the map stands for so many bytes that the busiest direction has no more than eight in a second.
function sendPackets(traffic) {
  const most = Math.max(0, ...traffic.values());
  while (most / bytesPerPacket > 8) bytesPerPacket *= 4;
  while (bytesPerPacket > 250 && most / bytesPerPacket < 2) bytesPerPacket /= 4;
  const now = performance.now();
  for (const [pair, bytes] of traffic) {
    const [from, to] = pair.split("\n");
    const count = Math.ceil(bytes / bytesPerPacket);
    for (let i = 0; i < count; ++i) packets.push({ from, to, color: region(from), leaves: now + ((i + Math.random()) * every) / count });
  }
  say(find("legend"), `${isStill.matches ? "" : `A moving dot is ${inBytes(bytesPerPacket)} on its way. `}`
    + `A broken red line is a network partition.${map.strangers ?? ""}`);
}

function movePackets(now) {
  const flight = 1100;
  packets = packets.filter((packet) => now < packet.leaves + flight);
  map?.showPackets(isStill.matches ? [] : packets.filter((packet) => now >= packet.leaves)
    .map((packet) => ({ ...packet, share: (now - packet.leaves) / flight })));
  requestAnimationFrame(movePackets);
}

// -- Keys ------------------------------------------------------------------------------------------------------------

function showWrites(state) {
  const viewer = find("viewer");
  viewer.hidden = !state.demo;
  say(find("seen"), state.demo ? "As they came to" : "As they came to this node.");
  keep(viewer, state.views, (view) => view.name, (view) => make("option", {}, view.name), () => {});
  const view = state.views.find((one) => one.name === viewer.value) ?? state.views[0];
  const writes = view.writes.slice(0, 7);
  keep(find("writes"), writes, (write) => `${write.key}\n${write.written_ms}`,
    (write) => make("li", {}, make("div", { class: "write" },
      make("button", { type: "button", class: "key", onclick: () => ask(write.key) }, write.key || "(empty)"), make("span", { class: "value" })),
    make("p", { class: "how" })),
    (item, write) => {
      say(item.firstChild.children[1], `${inTime(Math.max(0, view.at_ms - write.written_ms))} ago`);
      say(item.children[1], wayOf(write));
    });
}

/// How a write came to a node.
function wayOf({ came, came_after_ms, writer }) {
  if (came === "written" || came === "loaded") return `${came} here`;
  return `${came} after ${inTime(came_after_ms)}, written by ${writer || "a node that is gone"}`;
}

async function ask(key) {
  asked = key;
  find("key").value = key;
  await showAnswers();
}

async function showAnswers() {
  if (!asked) return;
  const key = asked;
  const { nodes } = await request(`why?${new URLSearchParams({ key })}`);
  if (key !== asked) return;
  const versions = new Set(nodes.map((node) => (node.origin ? `${node.origin} ${node.written_ms}` : "")));
  const verdict = find("verdict");
  verdict.classList.toggle("fault", versions.size > 1);
  const isNew = versions.size === 1 && versions.has("");
  say(verdict, nodes.length === 1 ? "" : versions.size > 1 ? `${versions.size} versions: the nodes disagree`
    : isNew ? "No node has heard of it" : `One version on all ${nodes.length} nodes`);
  keep(find("answers"), nodes, (node) => node.name ?? "", () => make("li", {}, make("div", { class: "answer" },
    make("span"), make("span", { class: "key" })), make("p", { class: "how" })), (item, node) => {
    say(item.firstChild.children[0], node.name ?? last.views[0].name);
    say(item.firstChild.children[1], node.value ?? "");
    say(item.children[1], node.served ? `${wayOf(node)}, ${inTime(Math.max(0, last.views[0].at_ms - node.written_ms))} ago` : node.why);
  });
}

// -- Tags ------------------------------------------------------------------------------------------------------------

/// Shows how many of the demo's tagged entries each live node serves.
function showTag({ name, entries, held }, picture) {
  const all = counted(entries, "entry", "entries");
  find("tag").hidden = false;
  say(find("tag-hint"), `Write ${all} with the tag “${name}”. One small write erases them in all regions, `
    + "and in a region that is cut off once it heals.");
  keep(find("tag-where"), picture.regions, (one) => one.name, (one) => make("option", {}, one.name), () => {});

  const nodes = picture.nodes.filter((node) => node.name in held);
  const holders = nodes.filter((node) => held[node.name] > 0).length;
  const differ = new Set(nodes.map((node) => held[node.name])).size > 1;
  find("tag-verdict").classList.toggle("fault", differ);
  say(find("tag-verdict"), !holders ? "No node serves a tagged entry"
    : differ || held[nodes[0].name] < entries ? `${holders} of ${nodes.length} nodes serve tagged entries` : `Every node serves all ${all}`);
  keep(find("tag-counts"), nodes, (node) => node.name,
    (node) => make("li", {}, make("span", {}, node.name), make("span", { class: "bar" }, make("i")), make("span")),
    (item, node) => {
      Object.assign(item.children[1].firstChild.style, { width: `${(100 * held[node.name]) / entries}%`, background: region(node.region) });
      say(item.children[2], held[node.name].toLocaleString("en"));
    });
}

// -- Asking and doing ------------------------------------------------------------------------------------------------

async function request(path, body) {
  const how = body && { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(path, { ...how, signal: AbortSignal.timeout(10_000) });
  const answer = await response.json();
  if (answer.error) throw new Error(answer.error);
  return answer;
}

async function act(what, name, more = {}) {
  try {
    await request("do", { what, name, ...more });
    await refresh();
  } catch (problem) {
    fail(problem);
  }
}

function fail(problem) {
  find("state").classList.add("fault");
  say(find("headline"), "No answer");
  say(find("detail"), `The page asks again every second. ${problem.message}`);
}

async function refresh() {
  const state = await request("state");
  const problem = state.views.find((view) => view.error);
  if (problem) throw new Error(problem.error);
  if (!state.views.length && !last) throw new Error("No node is up.");
  if (!state.views.length) state.views = [{ ...last.views[0], at_ms: Date.now(), members: [], staleness_ms: {}, links: [], writes: [] }];
  map ??= new WorldMap(find("map"), state.demo && act);
  if (state.demo && !last) asked = find("key").value = "greeting";
  const picture = pictureOf(state), traffic = trafficOf(state);
  record(state, picture, traffic);
  showState(picture, state);
  const cut = picture.cut.length ? ` ${listed(picture.cut)} cut off.` : "";
  map.show(picture.regions.map(({ name, color, isCut, nodes }) => ({ name, color, isCut, nodes: nodes.map(({ name, isUp }) => ({ name, isUp })) })),
    picture.links, `A map of the regions ${listed(picture.regions.map((one) => one.name))}.${cut}`);
  showRegions(picture.regions, Boolean(state.demo));
  sendPackets(traffic);
  showCharts(picture.at);
  showWrites(state);
  find("write").hidden = !state.demo;
  if (state.demo) {
    say(find("hint"), "Cut a region off, write the key on both sides, heal: the later write wins everywhere.");
    keep(find("where"), picture.regions, (one) => one.name, (one) => make("option", {}, one.name), () => {});
    showTag(state.demo.tag, picture);
    showReads(state);
  }
  last = state;
  await showAnswers();
}

async function run() {
  const hold = find("hold");
  for (;;) {
    const began = performance.now();
    if (hold.getAttribute("aria-pressed") === "false" && !document.hidden) await refresh().catch(fail);
    await new Promise((resume) => setTimeout(resume, Math.max(100, every - (performance.now() - began))));
  }
}

find("hold").addEventListener("click", ({ currentTarget: hold }) => {
  const isHeld = hold.getAttribute("aria-pressed") === "false";
  hold.setAttribute("aria-pressed", isHeld);
});
find("ask").addEventListener("submit", (event) => {
  event.preventDefault();
  ask(find("key").value).catch(fail);
});
find("write").addEventListener("submit", (event) => {
  event.preventDefault();
  asked = find("key").value;
  if (find("key").reportValidity()) act("write", find("where").value, { key: asked, value: find("value").value });
});
find("tag-actions").addEventListener("submit", (event) => {
  event.preventDefault();
  act(event.submitter.value, find("tag-where").value);
});
find("viewer").addEventListener("change", () => last && showWrites(last));
requestAnimationFrame(movePackets);
run();
