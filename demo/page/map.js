// demo/page/map.js – the world as dots, regions with their nodes on it, links between them, and packets on their way.

/// Gall's stereographic projection, in units of one dot: `columns` wide, and `height` high.
const World = (() => {
  const columns = 144, middle = 11, north = 74, south = -52;
  const radians = Math.PI / 180, dot = (Math.PI * Math.SQRT2) / columns, spread = 1 + Math.SQRT1_2;
  const y = (lat) => spread * Math.tan((lat * radians) / 2);
  const rowHeight = Math.sqrt(3) / 2;  // of dots that lie as close as they can
  const height = (y(north) - y(south)) / dot;
  const wrap = (lon) => ((lon + 540) % 360) - 180;
  return {
    columns, height, rowHeight, rows: Math.floor(height / rowHeight),
    project: (lon, lat) => [columns / 2 + (wrap(lon - middle) * columns) / 360, (y(north) - y(lat)) / dot],
    unproject: (column, row) => [
      wrap(((column + 0.5) / columns - 0.5) * 360 + middle),
      (2 * Math.atan((y(north) - (row + 0.5) * rowHeight * dot) / spread)) / radians,
    ],
  };
})();

/// Longitude and latitude of the cities that clouds name their regions after. A longer name goes before its beginning.
const places = {
  "us-east": [-77.5, 39], "us-east-2": [-83, 40], "us-west": [-122, 37.4], "us-west-2": [-119.7, 45.8], "us-central": [-95.9, 41.3],
  "ca-central": [-73.6, 45.5], "mx-central": [-100.4, 20.6], "sa-east": [-46.6, -23.5], "eu-west": [-6.3, 53.3],
  "eu-west-2": [-0.1, 51.5], "eu-west-3": [2.4, 48.9], "eu-central": [8.7, 50.1], "eu-north": [18.1, 59.3],
  "eu-south": [9.2, 45.5], "af-south": [18.4, -33.9], "me-south": [50.6, 26.2], "me-central": [54.4, 24.5],
  "il-central": [34.8, 32.1], "ap-south": [72.9, 19.1], "ap-southeast": [103.8, 1.4], "ap-southeast-2": [151.2, -33.9],
  "ap-east": [114.2, 22.3], "ap-northeast": [139.7, 35.7], "ap-northeast-2": [127, 37.6], "ap-northeast-3": [135.5, 34.7],
  "cn-north": [116.4, 39.9],
};

function placeOf(region) {
  const name = region.toLowerCase().replace(/^europe/, "eu").replace(/^asia/, "ap").replace(/^southamerica/, "sa");
  const known = Object.keys(places).filter((place) => name.startsWith(place)).sort((a, b) => b.length - a.length);
  return known.length ? places[known[0]] : null;
}

/// Where regions lie, in dots. Regions whose names say no place stand on an ellipse, and there is no land if all do.
function layOut(regions) {
  const strangers = regions.filter((region) => !placeOf(region));
  const around = new Map(strangers.map((region, i) => {
    const angle = (i / strangers.length) * 2 * Math.PI + Math.PI;
    const far = strangers.length === 1 ? 0 : 1;
    return [region, [World.columns * (0.5 + 0.33 * far * Math.cos(angle)), World.height * (0.52 + 0.32 * far * Math.sin(angle))]];
  }));
  return {
    at: new Map(regions.map((region) => [region, around.get(region) ?? World.project(...placeOf(region))])),
    hasLand: strangers.length < regions.length,
    strangers,
  };
}

class WorldMap {
  /// `act(what, name)` is called when a region or a node is clicked; without it nothing can be clicked.
  constructor(parent, act) {
    this.act = act;
    this.land = draw("path", { class: "land" });
    [this.lines, this.dots, this.marks] = ["lines", "packets", "marks"].map((name) => draw("g", { class: name }));
    this.svg = draw("svg", { class: "map", role: "img" }, this.land, this.lines, this.dots, this.marks);
    parent.append(this.svg);
    this.regions = [];
    this.links = [];
    this.paths = new Map();
    new ResizeObserver(() => this.redraw()).observe(parent);
  }

  /// regions: {name, color, isCut, nodes: [{name, isUp}]}; links: {a, b, isCut}, of regions' names.
  show(regions, links, about) {
    this.svg.setAttribute("aria-label", about);
    const shown = JSON.stringify([regions, links]);
    if (shown === this.shown) return;
    this.shown = shown;
    [this.regions, this.links] = [regions, links];
    this.redraw();
  }

  redraw() {
    const width = this.svg.parentElement.clientWidth;
    if (!width) return;
    const scale = (this.scale = width / World.columns);
    const height = World.height * scale;
    for (const [name, value] of Object.entries({ width, height, viewBox: `0 0 ${width} ${height}` }))
      this.svg.setAttribute(name, value);
    const { at, hasLand } = layOut(this.regions.map((region) => region.name));
    this.at = new Map([...at].map(([name, [x, y]]) => [name, [x * scale, y * scale]]));
    this.drawLand(hasLand ? scale : 0);
    this.drawLines(width);
    this.drawMarks(width);
  }

  drawLand(scale) {
    if (scale === this.landScale) return;
    this.landScale = scale;
    let path = "";
    land.forEach((line, row) => {
      for (let column = 0; column < World.columns; ++column) {
        if (!((parseInt(line[column >> 2], 16) >> (3 - (column & 3))) & 1)) continue;
        path += `M${((column + 0.5 + (row % 2) / 2) * scale).toFixed(1)} ${((row + 0.5) * World.rowHeight * scale).toFixed(1)}h0`;
      }
    });
    this.land.setAttribute("d", scale ? path : "");
    this.land.style.strokeWidth = `${scale * 0.62}px`;
  }

  /// A link bows towards the north, the more the longer it is.
  drawLines(width) {
    this.paths.clear();
    this.lines.replaceChildren(...this.links.map(({ a, b, isCut }) => {
      const [[ax, ay], [bx, by]] = [this.at.get(a), this.at.get(b)];
      const far = Math.hypot(bx - ax, by - ay);
      const middle = (ay + by) / 2, bow = 0.55 * far * (far / width) ** 0.6;
      const bend = [(ax + bx) / 2, Math.max(middle - bow, 20 - middle)];  // within the map
      this.paths.set(`${a}\n${b}`, [[ax, ay], bend, [bx, by]]);
      this.paths.set(`${b}\n${a}`, [[bx, by], bend, [ax, ay]]);
      const line = draw("path", { d: `M${ax} ${ay}Q${bend} ${bx} ${by}`, class: isCut ? "link cut" : "link" });
      if (!isCut) return line;
      const [x, y] = this.along(a, b, 0.5);
      return draw("g", {}, line, draw("circle", { cx: x, cy: y, r: 9, class: "gap" }),
        draw("path", { d: `M${x - 4} ${y - 4}l8 8m0-8l-8 8`, class: "cross" }));
    }));
  }

  drawMarks(width) {
    const taken = [];
    const spans = this.regions.map(({ name, nodes }) => {
      const [x, y] = this.at.get(name);
      const half = 6 * Math.min(nodes.length, 6) + 4;
      const rows = Math.ceil(nodes.length / 6);
      return { x, y, half, high: rows * 6 + 4 };
    });
    spans.forEach(({ x, y, half, high }) => taken.push([x - half, y - high, x + half, y + high]));
    this.marks.replaceChildren();
    this.regions.forEach((region, i) => {
      const { x, y, half, high } = spans[i];
      const mark = draw("g", { class: region.isCut ? "region cut" : "region" });
      mark.style.setProperty("--of", region.color);
      const pill = draw("rect", { x: x - half, y: y - high, width: 2 * half, height: 2 * high, rx: 10 });
      this.clickable(pill, region.isCut ? "heal" : "cut", region.name);
      mark.append(pill, ...region.nodes.map((node, n) => {
        const inRow = Math.min(6, region.nodes.length - 6 * Math.floor(n / 6));
        const dot = draw("circle", {
          cx: x + 12 * ((n % 6) - (inRow - 1) / 2), cy: y - high + 10 + 12 * Math.floor(n / 6), r: 4,
          class: node.isUp ? "node" : "node down",
        });
        return this.clickable(dot, node.isUp ? "kill" : "restart", node.name);
      }));
      const label = draw("text", {}, region.name);
      mark.append(label);
      this.marks.append(mark);
      this.placeLabel(label, spans[i], taken, width);
    });
  }

  /// Places the label below the region, or wherever else it fits.
  placeLabel(label, { x, y, half, high }, taken, width) {
    const long = label.getComputedTextLength(), tall = 15;
    const spots = [[x - long / 2, y + high + 3], [x - long / 2, y - high - 3 - tall], [x + half + 5, y - tall / 2],
      [x - half - 5 - long, y - tall / 2]].map(([left, top]) => [Math.min(Math.max(left, 2), width - long - 2), top]);
    const isFree = ([left, top]) => taken.every(([l, t, r, b]) => left > r || left + long < l || top > b || top + tall < t);
    const [left, top] = spots.find(isFree) ?? spots[0];
    taken.push([left, top, left + long, top + tall]);
    label.setAttribute("x", left);
    label.setAttribute("y", top + 12);
  }

  clickable(element, what, name) {
    if (!this.act) return element;
    element.classList.add("clickable");
    element.append(draw("title", {}, `${{ cut: "Cut off", heal: "Heal", kill: "Kill", restart: "Restart" }[what]} ${name}`));
    element.addEventListener("click", () => this.act(what, name));
    return element;
  }

  /// The place at `share` of the way from one region to another; null: no link leads there.
  along(from, to, share) {
    const path = this.paths.get(`${from}\n${to}`);
    if (!path) return null;
    const rest = 1 - share;
    return [0, 1].map((i) => rest * rest * path[0][i] + 2 * rest * share * path[1][i] + share * share * path[2][i]);
  }

  /// packets: {from, to, share, color}. Those of one direction keep to its right.
  showPackets(packets) {
    while (this.dots.childElementCount < packets.length) this.dots.append(draw("circle", { r: 2.6 }));
    [...this.dots.children].forEach((dot, i) => {
      const at = packets[i] && this.along(packets[i].from, packets[i].to, packets[i].share);
      dot.style.display = at ? "" : "none";
      if (!at) return;
      const [ax, ay] = this.at.get(packets[i].from), [bx, by] = this.at.get(packets[i].to);
      const far = Math.hypot(bx - ax, by - ay) || 1;
      dot.setAttribute("cx", at[0] - (3 * (by - ay)) / far);
      dot.setAttribute("cy", at[1] + (3 * (bx - ax)) / far);
      dot.style.fill = packets[i].color;
    });
  }
}
