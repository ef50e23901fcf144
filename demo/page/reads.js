// demo/page/reads.js – the charts of what a planned run's users got: over time, and by capacity in a sweep.

const inFinePercent = (share) => `${Number((100 * share).toPrecision(3))} %`;
const inFineTime = (ms) => (ms < 1000 ? `${Number(ms.toPrecision(2))} ms` : inTime(ms));
function inCapacity(bytes) {
  const step = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${trim(bytes / 1024 ** step)} ${["B", "KiB", "MiB", "GiB", "TiB"][step]}`;
}

/// Adds three charts to `parent`, in the order of the figures in the page's data.
function addReadCharts(parent, suffix) {
  parent.hidden = false;
  return [
    { title: "Hits", about: "Reads that needed no query.", format: inFinePercent, isShare: true },
    { title: "Read time", about: "The mean, with the database's time.", format: inFineTime, top: 1 },
    { title: "Stale reads", about: "Reads of an overwritten value.", format: inFinePercent, top: 0.01 },
  ].map((chart) => new Chart(parent.appendChild(make("section")), { ...chart, title: chart.title + suffix }));
}

/// Returns a pair of a chart and its series for each figure.
function readsOverTime(regions) {
  if (!regions.length) return [];
  return addReadCharts(find("reads"), "").map((chart, figure) => [chart, regions.map(({ name, points }, i) => ({
    name, color: colorOf(i), points: points.map((point) => [point[0], point[figure + 1]]) }))]);
}

/// The scale of the capacities is logarithmic, and the legends have the figures of the largest.
function showSweep(runs) {
  if (runs.length < 2) return;
  const [from, to] = [runs[0], runs.at(-1)].map(({ capacity }) => Math.log2(capacity));
  addReadCharts(find("sweep"), " by capacity").forEach((chart, figure) => chart.show({
    from, to, bands: [], hasDots: true, label: (at) => inCapacity(Math.round(2 ** at)),
    series: ["geolru", "separate", "central"].map((name, i) => ({
      name, color: colorOf(i), points: runs.map(({ capacity, caches }) => [Math.log2(capacity), caches[i][figure]]) })),
  }));
  find("sweep").after(make("p", { class: "about", id: "capacities" }, `The runs have ${listed(runs.map(({ capacity }) => inCapacity(capacity)))}`
    + " for each node. All other figures on this page are of the last."));
}
