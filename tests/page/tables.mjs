// The filter, the order, the headings and the link.

import assert from "node:assert/strict";
import { LAPTOP, PHONE, VIEWS, pageTest } from "./browser.mjs";

pageTest("one filter serves all tables", async (visit, page) => {
  await visit.open();
  await page.keyboard.type("/SHop");
  assert.deepEqual(await visit.column("Busiest users", "User"), ["orders", "search"]);
  await visit.has("#attention", "45 refused", "The filter hides 3 entries");
  assert.deepEqual(await visit.texts("#slot dd"),
    ["search 3 MiB/s orders 96 KiB/s", "search › reindex 3 MiB/s orders › orders-0777 96 KiB/s"]);
  await visit.go("/traffic?filter=shop");
  await visit.has("main", "Total of these rows: 446.5 MiB sent in 72,000 messages");
  await page.fill("#filter", ".*");
  await visit.has("main", "Nothing here matches “.*”", "--debug-for");
  await page.click("#traffic-tab >> text=Clear the filter");
  assert.equal(await page.inputValue("#filter"), "");
});

pageTest("a client id finds a refusal that several clients of its user share", async (visit, page) => {
  Object.assign(visit.report.oversized[31], { name: "sensor", client: null, several_clients: true });
  await visit.open("/refusals?filter=sensor-0777");
  assert.deepEqual(await visit.column("Refusals", "Address"), ["roof/dump"]);
  assert.deepEqual(await visit.column("Refusals", "Client"), ["sensor (several clients)"]);
  await page.click("table[aria-label=Refusals] td[data-key=Client] a");
  await visit.has("#subject", "User sensor");
});

pageTest("the fragment keeps the tab and the filter", async (visit, page) => {
  await visit.open("/constructor?span=%&details=x&at=y");
  await visit.has("[aria-current]", "Overview");
  const filter = "a&b=#ü +%/";
  await page.fill("#filter", filter);
  await page.click("#tabs >> text=Refusals");
  await page.reload();
  await visit.shows("#refusals-tab", `Nothing here matches “${filter}”`);
  assert.equal(await page.inputValue("#filter"), filter);
  await page.goBack();
  await visit.shows("#tabs [aria-current]", "Overview");
});

pageTest("each column sorts both ways, and explains itself", async (visit, page) => {
  await visit.open();
  await page.click("th >> text='Largest'");
  await visit.refresh();
  assert.deepEqual(await visit.column("Busiest users", "Largest"), ["17.8 MB", "2 MiB", "1.5 MiB", "1.5 MiB", "4 KiB"]);
  await visit.has("[role=tooltip]", "The largest message (and its age)");
  await page.keyboard.press("Tab");
  await visit.has("[role=tooltip]", "as a share of its limit");

  for (const view of VIEWS) {
    await visit.go(view);
    const columns = await page.locator("th:visible").evaluateAll(headings => headings.map(heading => {
      const button = heading.getElementsByTagName("button")[0];
      const sort = () => {
        button.click();
        const cells = heading.closest("table")?.querySelectorAll(`td[data-key="${button.textContent}"]`) ?? [];
        return { order: heading.ariaSort, cells: [...cells].map(cell => cell.textContent) };
      };
      const meaning = document.getElementById(button.getAttribute("aria-describedby") ?? "")?.textContent;
      return { name: button.textContent, meaning, first: sort(), second: sort() };
    }));
    assert.ok(columns.length >= 6, view);
    for (const { name, meaning, first, second } of columns) {
      assert.match(meaning ?? "", /\w\.$|\)\.$/, name);
      assert.deepEqual([first.order, second.order].sort(), ["ascending", "descending"], name);
      if (new Set(first.cells).size > 1) assert.notEqual(first.cells[0], second.cells[0], `${view}: ${name}`);
    }
  }
});

pageTest("headings stay visible, and long names do not widen the page", async (visit, page) => {
  visit.report = JSON.parse(JSON.stringify(visit.report).replace(/orders|shop/g, name => name.repeat(30)));
  await visit.open();
  for (const size of [LAPTOP, { width: 1220, height: 700 }, PHONE]) {
    await page.setViewportSize(size);
    for (const view of VIEWS) {
      await visit.go(view);
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${view} at ${size.width}`);
    }
    await visit.go("/traffic?by=clients");
    await page.locator("tbody tr:visible a").nth(70).scrollIntoViewIfNeeded();
    const isOnTop = await page.locator("th:visible").first().evaluate(heading => {
      const { x, y } = heading.getBoundingClientRect();
      return heading.contains(document.elementFromPoint(x + 5, y + 5));
    });
    assert.ok(isOnTop, `at ${size.width}`);
  }
});
