// tests/page/browser.mjs – claims about pages, each with its outcome, and the browser that they are tried in.
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";

export const top = new URL("../..", import.meta.url).pathname;
export const build = process.argv[2];
const pictures = process.argv[3] === "--pictures" ? process.argv[4] : null;
if (pictures) mkdirSync(pictures, { recursive: true });
const installed = createRequire(join(build, "page-tests/"));
const axe = readFileSync(installed.resolve("axe-core/axe.min.js"), "utf8");

const children = [];
let passed = 0, failed = 0;

export function expect(condition, message) {
  if (!condition) throw new Error(message);
}

/// Later claims go on from where this one left the page, so one that fails ends the run of its page.
export async function claim(text, run) {
  const began = performance.now();
  try {
    await run();
    ++passed;
    console.log(`ok      ${text} (${((performance.now() - began) / 1000).toFixed(1)} s)`);
  } catch (problem) {
    ++failed;
    console.log(`FAILED  ${text}\n        ${problem.message}`);
    throw problem;
  }
}

/// Starts a program, and resolves to it and the first match of `pattern` in a line that it prints.
export function start(program, words, pattern) {
  const child = spawn(program, words, { stdio: ["pipe", "pipe", "inherit"] });
  children.push(child);
  return new Promise((resolve, reject) => {
    createInterface({ input: child.stdout }).on("line", (line) => pattern.test(line) && resolve([child, line.match(pattern)[0]]));
    child.on("exit", (status) => reject(new Error(`${program} ended with ${status}`)));
    child.on("error", reject);
  });
}

export async function end(child) {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = new Promise((resolve) => child.on("exit", resolve));
  child.kill("SIGTERM");
  await gone;
}

export class Page {
  /// Every request of it has to go where it came from.
  static async open(browser, url) {
    const self = new Page();
    self.page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
    self.page.setDefaultTimeout(15_000);
    self.problems = [];
    self.page.on("pageerror", (error) => self.problems.push(error.message));
    self.page.on("console", (message) => message.type() === "error" && self.problems.push(message.text()));
    self.page.on("request", (request) => {
      if (!request.url().startsWith(url) && !request.url().startsWith("data:")) self.problems.push(`asks for ${request.url()}`);
    });
    await self.page.goto(url);
    return self;
  }

  text(selector) { return this.page.locator(selector).first().innerText(); }
  count(selector) { return this.page.locator(selector).count(); }

  async sees(selector, text, within = 15_000) {
    const found = this.page.locator(selector).filter({ hasText: text }).first();
    await found.waitFor({ timeout: within }).catch(async () => {
      const is = await this.page.locator(selector).allInnerTexts();
      throw new Error(`no '${text}' in ${selector} within ${within / 1000} s, but '${is.join(" | ")}'`);
    });
  }

  /// Wide and light, narrow and dark: it fits, and axe finds nothing.
  async looksRight(state) {
    for (const [width, colorScheme] of [[1280, "light"], [390, "dark"]]) {
      await this.page.setViewportSize({ width, height: 800 });
      await this.page.emulateMedia({ colorScheme });
      await this.page.waitForTimeout(100);
      // The map and the charts redraw in the frame after a resize, which a busy machine may delay.
      await this.page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
      if (pictures) await this.page.screenshot({ path: join(pictures, `${state}-${width}.png`), fullPage: true });
      const wide = await this.page.evaluate(() => document.documentElement.scrollWidth);
      expect(wide <= width, `${state}: ${wide} pixels wide on a screen of ${width}`);
      const violations = await this.page.evaluate(`${axe}; axe.run().then((found) => found.violations.map((one) =>
        one.id + ": " + one.nodes.map((node) => node.target.join(" ")).slice(0, 3).join(", ")))`);
      expect(!violations.length, `${state}, ${width} pixels, ${colorScheme}: ${violations.join("; ")}`);
    }
    await this.page.setViewportSize({ width: 1280, height: 800 });
    await this.page.emulateMedia({ colorScheme: "light" });
    expect(!this.problems.length, this.problems.join("; "));
  }

  /// The first screen, once there is something to see in its charts.
  async picture(name, height) {
    if (!pictures) return;
    await this.page.setViewportSize({ width: 1280, height });
    await this.page.evaluate("document.activeElement.blur(); scrollTo(0, 0)");
    await this.page.waitForTimeout(20_000);
    await this.page.screenshot({ path: join(pictures, `${name}.png`) });
    await this.page.setViewportSize({ width: 1280, height: 800 });
  }
}

/// Runs each of `stories` with a browser, and ends the process with the count.
export async function tell(stories) {
  const { chromium } = installed("playwright-core");
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-sandbox"] });
  for (const story of stories) {
    await story(browser).catch((problem) => {
      if (!failed) console.log(`FAILED  ${problem.stack}`);
      failed ||= 1;
    });
  }
  await browser.close();
  await Promise.all(children.map(end));
  console.log(`${passed} passed, ${failed} failed`);
  process.exit(failed ? 1 : 0);
}
