// tests/page/simulated.mjs – the page of a simulated run: its time line, faults and transcript.
import { execFileSync } from "node:child_process";
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

import { build, claim, expect, Page } from "./browser.mjs";

const sim = join(build, "demo/geolru-sim");
const file = (name) => join(build, "page-tests", name);
const simulate = (...words) => execFileSync(sim, words, { stdio: ["ignore", "ignore", "inherit"] });

export async function runStory(browser) {
  // A key that would end the element that the data is in.
  writeFileSync(file("trace.txt"), Array.from({ length: 3000 }, (_, i) =>
    `</script><img/src=x/onerror=document.title=1>${i % 50} 10 5 ${i * 10}\n`).join(""));
  simulate("--trace", file("trace.txt"), "--cut", "ap-northeast:5s..15s", "--crash", "eu-west-2:20s", "--duration", "30s",
    "--html", file("run.html"));
  const url = pathToFileURL(file("run.html")).href;
  const page = await Page.open(browser, url);
  const slider = page.page.getByRole("slider", { name: "Time of the run" });

  await claim("the page of a run is one file, and ends with its verdict", async () => {
    await page.sees("#headline", "eu-west-2 is down");
    await page.sees("#outcome", "all nodes agreed");
    expect(await page.count("img") === 0, "a key became an element");
  });

  await claim("it charts the hits, the read time and the stale reads, with the faults behind them", async () => {
    for (const title of ["Hits", "Read time", "Stale reads"]) {
      const chart = page.page.getByRole("img", { name: new RegExp(`^${title}: eu-west \\d`) });
      expect(await chart.locator(".line").count() === 3 && await chart.locator(".band").count() === 2, `${title} lacks a part`);
    }
    await page.sees("#answer", "separate caches");
    expect(await page.count("#sweep svg") === 0, "a single run has a sweep");
  });

  await claim("scrubbed to the cut, it shows the region red, the fault and the transcript", async () => {
    await slider.fill("12");
    await page.sees("#headline", "ap-northeast is cut off");
    expect(await page.count(".map .region.cut") === 1 && await page.count(".map .link.cut") === 2, "the map shows no cut");
    await page.page.getByRole("button", { name: "ap-northeast is cut off, 10" }).waitFor();
    await page.page.getByRole("checkbox", { name: "Messages" }).uncheck();
    await page.sees("#lines", "ap-northeast");
    expect(!(await page.text("#lines")).includes(" -> "), "messages are shown all the same");
    const last = Number((await page.page.locator("#lines li span").last().innerText()));
    expect(last > 11 && last <= 12, `the transcript ends at ${last} s`);
    await page.looksRight("run");
  });

  await claim("a fault's band leads to it, and the arrow keys go on from there", async () => {
    await page.page.getByRole("button", { name: /^eu-west-2 is down/ }).press("Enter");
    await page.sees("#headline", "eu-west-2 is down");
    await slider.press("Home");
    await page.sees("#now", "0.0 s of");
    await page.page.getByRole("button", { name: "Play" }).click();
    await page.page.waitForFunction(() => Number(document.getElementById("time").value) > 0.5);
  });
  await page.page.close();

  await claim("a sweep is a curve with one dot for each capacity, and a region's name stays text", async () => {
    writeFileSync(file("trips.csv"), "<b>Köln</b>,São Paulo,190\n");
    simulate("--round-trips", file("trips.csv"), "--sweep-capacity", "1MiB,128KiB,256KiB", "--duration", "5s", "--rate", "50",
      "--html", file("sweep.html"));
    const sweep = await Page.open(browser, pathToFileURL(file("sweep.html")).href);
    await sweep.sees("#reads", "<b>Köln</b>");
    await sweep.sees("#sweep", "128 KiB");
    expect(await sweep.count("#sweep circle") === 3 * 3 * 3, "a dot is missing");
    await sweep.looksRight("sweep");
    await sweep.page.close();
  });

  await claim("a long run stays small", async () => {
    simulate("--rate", "40", "--duration", "3m", "--html", file("long.html"));
    const { size } = statSync(file("long.html"));
    expect(size < 2_000_000, `the page has ${size} bytes`);
  });
}
