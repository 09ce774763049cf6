// Checks the page for the decision about an upgrade: the answer is on the first screen, and the
// page prints on two sheets, which count what they leave out. report.js refuses network requests.

/* global document, window */

/** @typedef {import("puppeteer-core").Page} Page */
/** @typedef {(holds: boolean, problem: string) => void} Expect */

const MAX_SHEETS = 2;

/**
 * @param {Page} page
 * @returns {Promise<boolean>}
 */
export async function isRehearsalPage(page) {
  return (await page.$("#decision")) !== null;
}

/**
 * @param {Page} page
 * @param {Expect} expect
 */
export async function checkRehearsalPage(page, expect) {
  const headline = await page.$eval("h1", (heading) => heading.textContent);
  expect(/ → .*: (GO|NO GO|NO DECISION)$/.test(headline), `"${headline}" is no answer`);
  const isFirst = await page.$eval(
    "header dd",
    (rollback) => rollback.getBoundingClientRect().bottom < window.innerHeight,
  );
  expect(isFirst, "the rollback is not on the first screen");
  const plots = (await page.$$("#decision svg")).length;
  expect(plots <= 1, `the decision has ${plots} plots`);
}

/**
 * @param {Page} page
 * @param {Expect} expect
 * @returns {Promise<Uint8Array>} the PDF
 */
export async function checkPrintedRehearsal(page, expect) {
  await page.emulateMediaType("print");
  const { hidden, counted } = await page.evaluate(() => {
    const all = (selector) => [...document.querySelectorAll(selector)];
    const notes = all(".on-paper").filter((note) => note.checkVisibility());
    return {
      hidden: all("#decision li, #decision tr").filter((item) => !item.checkVisibility()).length,
      counted: notes.reduce((sum, note) => sum + Number(/\d+/.exec(note.textContent)), 0),
    };
  });
  expect(hidden === counted, `paper leaves out ${hidden} items, and counts ${counted}`);
  const pdf = await page.pdf({ format: "A4" });
  const sheets = new TextDecoder("latin1").decode(pdf).match(/\/Type\s*\/Page\b/g)?.length ?? 0;
  expect(sheets >= 1 && sheets <= MAX_SHEETS, `the page prints on ${sheets} sheets`);
  return pdf;
}
