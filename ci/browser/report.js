// Takes folders with an index.html of a run, and the Chromium to open them with (CHROMIUM).
// Leaves one line for each thing that is wrong and exit code 1, or 0; with SHOTS=DIR pictures too.
// It must never load anything but those files: the page needs no network, and none is allowed.
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { launch } from "puppeteer-core";

import { checkConformancePage } from "./conformance.test.js";
import { checkPrintedRehearsal, checkRehearsalPage, isRehearsalPage } from "./rehearsal.test.js";
import { checkServicePage, isServicePage } from "./service.test.js";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const LOOKS = [
  { name: "wide-light", width: 1280, scheme: "light" },
  { name: "wide-dark", width: 1280, scheme: "dark" },
  { name: "narrow-light", width: 390, scheme: "light" },
  { name: "narrow-dark", width: 390, scheme: "dark" },
];

const wrong = [];
const expect = (holds, what) => holds || wrong.push(what);

/** Opens a page as somebody with this screen, taste and browser would. */
async function visit(browser, address, { width, scheme }, script) {
  const page = await browser.newPage();
  await page.setViewport({ width, height: 900 });
  await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: scheme }]);
  await page.setJavaScriptEnabled(script);
  page.on("request", (own) => expect(own.url().startsWith("file:"), `${address} asks for ${own.url()}`));
  page.on("console", (line) => expect(line.type() !== "error", `${address}: ${line.text()}`));
  page.on("pageerror", (error) => wrong.push(`${address}: ${error}`));
  await page.goto(address);
  return page;
}

/** Everything that axe finds, with every section open. */
async function accessible(page, look) {
  await page.evaluate(() => document.querySelectorAll("details").forEach((own) => (own.open = true)));
  const inside = await page.evaluate(() => document.body.scrollWidth <= window.innerWidth);
  expect(inside, `${look}: the page is wider than the screen`);
  // In a world of its own: the page's policy forbids foreign scripts, and shall.
  const { violations } = await page.evaluate(`${axe}; axe.run(document, { resultTypes: ["violations"] })`);
  for (const { id, help, nodes } of violations) {
    wrong.push(`${look}: ${id}: ${help}: ${nodes.length} times, as ${nodes[0].html.slice(0, 200)}`);
  }
}

/** From the grid to the cell, and from its finding to the event in the timeline. */
async function follow(page, script) {
  const how = script ? "with JavaScript" : "without JavaScript";
  const expectHere = (holds, problem) => expect(holds, `${page.url()} ${how}: ${problem}`);
  if (await isRehearsalPage(page)) await checkRehearsalPage(page, expectHere);
  if (await isServicePage(page)) return checkServicePage(page, expectHere);
  const failure = await page.$(".grid a:has(.fail)");
  if (!failure) return false;
  const section = await failure.evaluate((link) => link.hash);
  await failure.click();
  const finding = await page.waitForSelector(`${section} .card a`, { visible: true, timeout: 5000 });
  const event = await finding.evaluate((link) => link.textContent);
  const moment = await finding.evaluate((link) => link.hash);
  await finding.click();
  const told = await page.waitForSelector(moment, { visible: true, timeout: 5000 });
  const { words, seen } = await told.evaluate((row) => {
    const { top, bottom } = row.getBoundingClientRect();
    return { words: row.textContent, seen: bottom > 0 && top < window.innerHeight };
  });
  expect(words.includes(event), `${how}: ${moment} does not tell of ${event}: ${words}`);
  expect(seen, `${how}: ${event} is not on the screen`);
  return true;
}

/** Each plot draws a line, and nothing outside its frame. */
async function plots(page, name) {
  const broken = await page.$$eval(".plot svg", (all) =>
    all.filter((svg) => {
      const [drawn, frame] = [svg.getBBox(), svg.viewBox.baseVal];
      const fits = drawn.x >= 0 && drawn.x + drawn.width <= frame.width && drawn.y + drawn.height <= frame.height;
      return !fits || svg.querySelector(".line0").getTotalLength() === 0;
    }).length,
  );
  expect(broken === 0, `${name}: ${broken} plots are empty or clipped`);
  if (SHOTS) await (await page.$(".cell:has(.plot)"))?.screenshot({ path: `${SHOTS}/${name}-plots.png` });
}

/** What does not contain the words is hidden, and comes back. */
async function filter(page) {
  const shown = () => page.$$eval("details.cell", (all) => all.filter((cell) => !cell.hidden).length);
  const before = await shown();
  const words = await page.$eval("details.cell:last-of-type h3", (title) => title.textContent);
  await page.type("#find", words);
  expect((await shown()) === 1, `${words}: ${await shown()} of ${before} cells are shown`);
  await page.$eval("#find", (field) => {
    field.value = "";
    field.dispatchEvent(new Event("input"));
  });
  expect((await shown()) === before, "an empty filter hides cells");
}

/** On paper nobody can open a section: every cell is there as a whole. */
async function print(page, name) {
  if (await isRehearsalPage(page)) {
    const pdf = await checkPrintedRehearsal(page, (holds, problem) => expect(holds, `${name}: ${problem}`));
    if (SHOTS) writeFileSync(`${SHOTS}/${name}.pdf`, pdf);
    return;
  }
  await page.emulateMediaType("print");
  const folded = await page.$$eval("details > :not(summary)", (all) => all.filter((own) => !own.checkVisibility()).length);
  expect(folded === 0, `${name}: ${folded} sections are missing on paper`);
  if (SHOTS) await page.pdf({ path: `${SHOTS}/${name}.pdf`, format: "A4" });
}

/** Checks conformance.html in each look, and once without JavaScript. */
async function conformance(browser, folder) {
  const address = pathToFileURL(resolve(folder, "conformance.html")).href;
  for (const [look, script] of [...LOOKS.map((look) => [look, true]), [LOOKS[0], false]]) {
    const page = await visit(browser, address, look, script);
    const name = `${basename(folder)}-conformance-${script ? look.name : "plain"}`;
    if (SHOTS) await page.screenshot({ path: `${SHOTS}/${name}.png`, fullPage: true });
    if (script) await accessible(page, name);
    await checkConformancePage(page, folder, (holds, problem) => expect(holds, `${name}: ${problem}`));
    await page.close();
  }
}

const { CHROMIUM, SHOTS } = process.env;
const browser = await launch({ executablePath: CHROMIUM, args: ["--no-sandbox"] });
let failures = 0;
for (const folder of process.argv.slice(2)) {
  const address = pathToFileURL(resolve(folder, "index.html")).href;
  expect(statSync(resolve(folder, "index.html")).size < 5e6, `${address} exceeds 5 MB`);
  for (const look of LOOKS) {
    const page = await visit(browser, address, look, true);
    const name = `${basename(folder)}-${look.name}`;
    if (SHOTS) await page.screenshot({ path: `${SHOTS}/${name}.png`, fullPage: true });
    if (look.width > 1000 && !(await isServicePage(page))) await filter(page);
    if (await follow(page, true)) failures += 1;
    await accessible(page, name);
    await plots(page, name);
    await page.close();
  }
  const plain = await visit(browser, address, LOOKS[0], false);
  await follow(plain, false);
  await plain.reload();
  await print(plain, `${basename(folder)}-paper`);
  await plain.close();
  if (existsSync(resolve(folder, "implementation.json"))) await conformance(browser, folder);
}
await browser.close();
expect(failures > 0, "no report has a failure to follow");
wrong.forEach((line) => console.log(line));
console.log(`${process.argv.length - 2} reports, ${wrong.length} things are wrong`);
process.exitCode = wrong.length > 0 ? 1 : 0;
