// demo/page/page.js – what both pages build their elements, numbers and words with. Text only ever becomes a text node:
// names and keys may hold anything.

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (value !== null && value !== false) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children);
  return element;
}
const make = (tag, attributes = {}, ...children) => build(document.createElement(tag), attributes, children);
const draw = (tag, attributes = {}, ...children) =>
  build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
const find = (id) => document.getElementById(id);

/// Sets text only where it changes, so that screen readers and selections are left alone.
function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/// Makes the children of `parent` those of `items`, one for each key, and keeps the elements that are there: focus stays.
function keep(parent, items, keyOf, create, update) {
  const old = new Map([...parent.children].map((child) => [child.dataset.key, child]));
  items.forEach((item, i) => {
    const key = keyOf(item);
    const child = old.get(key) ?? create(item);
    old.delete(key);
    child.dataset.key = key;
    if (parent.children[i] !== child) parent.insertBefore(child, parent.children[i] ?? null);
    update(child, item);
  });
  old.forEach((child) => child.remove());
}

/// The colour of the n-th region. Red is for faults.
const colorOf = (n) => `var(--region-${n % 8})`;

const trim = (number) => String(Number(number.toFixed(number < 10 ? 1 : 0)));
const counted = (count, one, many) => `${count.toLocaleString("en")} ${count === 1 ? one : many}`;
function inBytes(bytes) {
  const steps = ["B", "KB", "MB", "GB", "TB"];
  let step = 0;
  for (; bytes >= 1000 && step < steps.length - 1; ++step) bytes /= 1000;
  return `${step ? trim(bytes) : Math.round(bytes)} ${steps[step]}`;
}
function inTime(ms) {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 100_000) return `${trim(ms / 1000)} s`;
  return ms < 6_000_000 ? `${Math.round(ms / 60_000)} min` : `${trim(ms / 3_600_000)} h`;
}
const inMicroseconds = (us) => (us < 1000 ? `${trim(us)} µs` : inTime(us / 1000));
const inPercent = (share) => `${Math.floor(100 * share)} %`;
const listed = (names) => (names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`);
