// tests/page/live.mjs – the page of a cluster that runs: in the demo, where things can be done to it, and that of one node.
import { request } from "node:http";
import { join } from "node:path";

import { build, claim, end, expect, Page, start, top } from "./browser.mjs";

const hostile = `<img src=x onerror="document.title='run'">`;

/// The status of a request with these headers.
const statusOf = (url, headers, method = "GET") => new Promise((resolve, reject) =>
  request(url, { method, headers }, (answer) => resolve(answer.resume().statusCode)).on("error", reject).end());

async function write(page, region, key, value) {
  await page.page.fill("#key", key);
  await page.page.fill("#value", value);
  await page.page.selectOption("#where", region);
  await page.page.click("#write button");
}

export async function demoStory(browser) {
  const [demo, url] = await start(join(top, "demo/regions"), ["--page", "0", "--build", build], /http:\S+/);
  const page = await Page.open(browser, url);
  const press = async (name) => {
    await page.page.getByRole("button", { name, exact: true }).focus();
    await page.page.keyboard.press("Enter");
  };

  await claim("the demo's page shows three regions that agree, and packets between them", async () => {
    await page.sees("#headline", "All regions agree");
    expect(await page.count(".map .region") === 3, "not three regions on the map");
    expect(await page.count(".map .node:not(.down)") === 6, "not six nodes on the map");
    await page.page.locator(".map .packets circle").first().waitFor({ state: "attached" });
    await page.looksRight("agree");
  });

  await claim("it charts the time of a read in each region, beside the round trip of a delayed link", async () => {
    for (const region of ["eu-west", "us-east", "ap-northeast"])
      await page.sees("#reads .legend li", new RegExp(`${region}\\s*[\\d.]+ [µm]s`));
    await page.sees("#reads .about", /takes (([89]\d|\d{3}) ms|[\d.]+ s)/);
  });

  await claim("tagged entries that one region writes reach all nodes", async () => {
    await page.sees("#tag-verdict", "No node serves a tagged entry");
    await page.page.selectOption("#tag-where", "us-east");
    await press("Write the entries");
    await page.sees("#tag-verdict", "Every node serves all 1,000 entries");
  });

  await claim("a region that is cut off by keyboard turns red, with its links", async () => {
    await press("Cut off ap-northeast");
    await page.sees("#headline", "ap-northeast is cut off");
    await page.page.locator(".map .link.cut").nth(1).waitFor({ state: "attached" });
    expect(await page.count(".map .region.cut") === 1, "not one region is red");
    expect(await page.count(".map .link:not(.cut)") === 1, "the link of the others is not whole");
  });

  await claim("an erase of the tag removes the entries everywhere but behind the cut", async () => {
    await page.page.selectOption("#tag-where", "eu-west");
    await press("Erase the tag");
    await page.sees("#tag-verdict", "2 of 6 nodes serve tagged entries");
    for (const [node, count] of [["ap-northeast-1", "1,000"], ["us-east-2", "0"]])
      await page.sees("#tag-counts li", new RegExp(`${node}\\s*${count}$`));
  });

  await claim("both sides of the cut write one key, and each keeps its own", async () => {
    await write(page, "ap-northeast", "greeting", "from Tokyo");
    await page.sees("#answers li", "from Tokyo");
    await write(page, "eu-west", "greeting", "from Dublin");
    await page.sees("#verdict", "2 versions");
    for (const [node, value] of [["ap-northeast-2", "from Tokyo"], ["us-east-1", "from Dublin"]])
      await page.sees("#answers li", new RegExp(`${node}\\s*${value}`));
    await page.looksRight("cut");
    await page.picture("page", 904);
  });

  await claim("after a click on the map heals it, all nodes hold the later write", async () => {
    await page.page.locator(".map .region.cut rect").click({ position: { x: 3, y: 10 } });
    await page.sees("#headline", "All regions agree");
    await page.sees("#verdict", "One version on all 6 nodes");
    expect((await page.page.locator("#answers .key").allInnerTexts()).every((value) => value === "from Dublin"), "not the later write");
  });

  await claim("the erase of the tag reaches the healed region", () => page.sees("#tag-verdict", "No node serves a tagged entry"));

  await claim("a node is killed and started again", async () => {
    await press("Kill us-east-1");
    await page.sees("#headline", "us-east-1 is down");
    await page.looksRight("down");
    await press("Restart us-east-1");
    await page.sees("#headline", "All regions agree");
  });

  await claim("keys and values are shown as they are, whatever they hold", async () => {
    await write(page, "eu-west", hostile, hostile);
    await page.sees("#answers .key", hostile);
    expect(await page.count("img") === 0 && await page.page.title() === "geolru", "a key became an element");
  });

  await claim("foreign pages can do nothing to the demo", async () => {
    expect(await statusOf(url, { Host: "evil.example" }) === 403, "it answers to a foreign name");
    expect(await statusOf(`${url}do`, { "Content-Type": "text/plain" }, "POST") === 403, "it takes a form");
  });
  await page.page.close();
  await end(demo);
}

export async function aloneStory(browser) {
  const node = join(build, "demo/geolru-node");
  const [first, listening] = await start(node, ["--json", "--region", "eu-west", "--name", "b", "--listen", "127.0.0.1:0"], /"port":\d+/);
  const [second, url] = await start(node, ["--json", "--region", hostile, "--name", "a", "--listen", "127.0.0.1:0",
    "--seed", `127.0.0.1:${listening.slice(7)}`, "--page", "0"], /http:[^"]+/);
  const page = await Page.open(browser, url);

  await claim("one node serves a page of what it sees, which can only be read", async () => {
    await page.sees("#headline", "All regions agree");
    expect(await page.count("#regions button") === 0 && !(await page.page.locator("#write").isVisible()), "there are buttons");
    expect(!(await page.page.locator("#tag").isVisible()), "it offers to erase a tag");
    expect(!(await page.page.locator("#reads").isVisible()), "it charts reads that nobody times");
    expect(await page.count("img") === 0, "a region's name became an element");
    await page.looksRight("alone");
  });

  await claim("it shows a write, and why it is there", async () => {
    first.stdin.write('["set", "a key", "1"]\n');
    await page.page.getByRole("button", { name: "a key" }).click();
    await page.sees("#answers li", "streamed after");
  });

  await claim("a region that it does not reach is red", async () => {
    second.stdin.write("cut eu-west\n");
    await page.sees("#headline", "eu-west is cut off");
    await page.looksRight("alone-cut");
  });

  await claim("it answers this machine's browsers alone, and changes nothing", async () => {
    expect(await statusOf(url, { Host: "evil.example" }) === 403, "it answers to a foreign name");
    expect(await statusOf(url, {}, "POST") === 405, "it takes a POST");
  });
  await page.page.close();
  await end(second);
  await end(first);
}
