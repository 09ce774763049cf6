// Checks the page of a service: a reader gets from a finding or from the fault matrix to the step
// that differs, and meets no internal terms on the way.

/* global document, window */

/** @typedef {import("puppeteer-core").Page} Page */
/** @typedef {(holds: boolean, problem: string) => void} Expect */

const INTERNAL_TERMS = /die_before|die_after|system-breaking|\+rdkafka|\brdkafka \d|attested|worker rust|\bcells?\b/;

/**
 * @param {Page} page
 * @returns {Promise<boolean>}
 */
export async function isServicePage(page) {
  return (await page.$("#scenarios")) !== null;
}

/**
 * @param {Page} page
 * @param {Expect} expect
 */
async function checkContent(page, expect) {
  const term = INTERNAL_TERMS.exec(await page.$eval("main", (main) => main.textContent));
  expect(term === null, `the page says "${term}"`);
  const broken = await page.$$eval("a", (links) =>
    links.filter((link) => !document.getElementById(link.hash.slice(1))).map((link) => link.text),
  );
  expect(broken.length === 0, `these links lead nowhere: ${broken}`);
  if (await page.$("#matrix")) {
    const linked = await page.$$eval(
      ".matrix a, .others a",
      (links) => new Set(links.map((link) => link.hash)).size,
    );
    const scenarios = (await page.$$("details.cell")).length;
    expect(linked === scenarios, `the matrix links to ${linked} of ${scenarios} scenarios`);
  }
}

/**
 * Clicks a link, and returns the selector of the section that it has opened.
 * @param {Page} page
 * @param {string} link
 * @param {Expect} expect
 * @returns {Promise<string>}
 */
async function follow(page, link, expect) {
  const section = await page.$eval(link, (element) => element.hash);
  // The first column of a matrix stays in place, and can cover the link.
  await page.$eval(link, (element) => element.scrollIntoView({ inline: "end" }));
  await page.click(link);
  const isShown = await page.$eval(section, (element) => {
    const { top } = element.getBoundingClientRect();
    return element.checkVisibility() && top >= 0 && top < window.innerHeight;
  });
  expect(isShown, `${link} does not show ${section}`);
  return section;
}

/**
 * Returns whether it has followed a failure to its first difference.
 * @param {Page} page
 * @param {Expect} expect
 * @returns {Promise<boolean>}
 */
export async function checkServicePage(page, expect) {
  await checkContent(page, expect);
  if (!(await page.$(".timeline-link"))) return false;
  const isFirst = await page.$eval(
    ".card h3",
    (heading) => heading.getBoundingClientRect().bottom < window.innerHeight,
  );
  // A rehearsal starts with its decision.
  expect(isFirst || (await page.$("#decision")) !== null, "no finding is on the first screen");
  for (const link of [".matrix a:has(.pass)", ".matrix a:has(.fail)"]) {
    if (await page.$(link)) await follow(page, link, expect);
  }

  const section = await follow(page, ".timeline-link", expect);
  if (!(await page.$(`${section} .changed`))) return false;
  const marks = await page.$$eval(`${section} .first strong`, (tags) =>
    tags.filter((tag) => tag.checkVisibility()).length,
  );
  expect(marks === 1, `${section} marks ${marks} first differences`);
  const isBeside = await page.$eval(`${section} .first`, (row) => {
    const [faultFree, , scenario] = [...row.cells].map((cell) => cell.getBoundingClientRect());
    return faultFree.width > 0 && faultFree.right <= scenario.left;
  });
  const isWide = page.viewport().width > 1000;
  expect(isBeside === isWide, `${section} needs two timelines if wide, and one if narrow`);
  return true;
}
