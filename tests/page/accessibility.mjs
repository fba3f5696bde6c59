// All rules of axe-core, on each kind of screen.

/** @import { AxeResults } from "axe-core" */
/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { LAPTOP, PHONE, idle, pageTest } from "./browser.mjs";
import { requireTool } from "./tools.mjs";

/** @param {Page} page */
async function expectNoViolation(page) {
  // axe-core waits for timers of no length, which the page's stopped clock would never fire.
  const withOwnTimers = `(setTimeout => { ${requireTool("axe-core").source} })((task, delay) => delay || queueMicrotask(task))`;
  if (!await page.evaluate("'axe' in window")) await page.evaluate(withOwnTimers);
  /** @type {AxeResults} */
  const { violations, passes } = await page.evaluate("axe.run({ resultTypes: ['violations'], preload: false })");
  assert.deepEqual(violations.flatMap(({ id, nodes }) => nodes.map(node => `${id}: ${node.html} ${node.failureSummary}`)), []);
  assert.ok(passes.some(rule => rule.id === "color-contrast"));
}

for (const [colorScheme, size] of /** @type {const} */ ([["light", LAPTOP], ["dark", PHONE]])) {
  pageTest(`axe-core finds no violation in ${colorScheme} colours at ${size.width} pixels`, async (visit, page) => {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(size);
    await visit.open();
    for (const view of ["/traffic", "/refusals?filter=iot", "/limits", "/problems", "/overview?details=user&name=sensor", "/overview"]) {
      await visit.go(view);
      await expectNoViolation(page);
    }
    visit.report = await (await fetch(`${idle.url}live.json`)).json();
    await visit.refresh();
    visit.fault = route => route.abort();
    await page.clock.runFor(2000);
    await visit.shows("#outage", "does not answer");
    await expectNoViolation(page);
  });
}
