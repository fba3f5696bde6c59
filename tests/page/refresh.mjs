// What a refresh keeps, when the page asks, and what it says without an answer.

/** @import { Route } from "playwright-core" */
import assert from "node:assert/strict";
import { answerTo } from "./answers.mjs";
import { LAPTOP, PHONE, pageTest } from "./browser.mjs";

pageTest("a refresh keeps the focus and the scroll position while rows move", async (visit, page) => {
  await visit.open("/traffic?by=clients");
  const scrolled = () => page.locator(".table:visible").evaluate(table => scrollY + table.scrollTop);
  for (const size of [LAPTOP, PHONE]) {
    await page.setViewportSize(size);
    const names = await visit.column("Clients", "Client");
    await page.focus(`td a:has-text("${names[70]}"):visible`);
    const before = await scrolled();
    assert.ok(before > 1000);
    for (const row of visit.report.by_client) row.sent.hour.bytes = names.indexOf(`${row.user} › ${row.client}`);
    await visit.refresh();
    assert.deepEqual(await visit.texts(":focus"), [names[70]]);
    assert.deepEqual(await visit.column("Clients", "Client"), names.reverse());
    assert.equal(await scrolled(), before);
  }
});

pageTest("a row with the focus stays in a shortened table", async (visit, page) => {
  visit.report.has_users = false;
  await visit.open();
  await page.focus("#busiest a:has-text('uploader-0777')");
  for (const row of visit.report.by_client.filter(client => client.user === "uploader")) row.sent.bytes_per_second = 0;
  await visit.refresh();
  await visit.has("tr:focus-within", "uploader-0777 0 B/s");
});

pageTest("a refresh keeps the selected text, and renews the rest", async (visit, page) => {
  await visit.open();
  const selected = () => page.evaluate(() => String(getSelection()));
  await page.locator("#busiest >> text=14 KiB/s").selectText();
  visit.report.by_user[4].sent.bytes_per_second = 2 ** 30;
  visit.report.by_user[0].sent.bytes_per_second = 0;
  await visit.refresh();
  assert.equal((await selected()).trim(), "14 KiB/s");
  assert.deepEqual(await visit.column("Busiest users", "Now"), ["14 KiB/s", "240 KiB/s", "96 KiB/s", "31 KiB/s", "0 B/s"]);
  await visit.has("#freshness", "selection paused");

  await page.locator("#busiest tbody").selectText();
  const rows = await selected();
  visit.report.by_user[3].sent.bytes_per_second = 2 ** 31;
  await visit.refresh();
  assert.equal(await selected(), rows);
  await page.click("h1");
  await visit.refresh();
  assert.deepEqual((await visit.column("Busiest users", "Now")).slice(0, 2), ["2 GiB/s", "1 GiB/s"]);
});

pageTest("selecting a name with the mouse does not open it", async (visit, page) => {
  await visit.open();
  const box = await page.locator("#busiest >> text=uploader").boundingBox();
  assert.ok(box);
  await page.mouse.move(box.x + 1, box.y + 8);
  await page.mouse.down();
  await page.mouse.move(box.x + box.width - 1, box.y + 8, { steps: 3 });
  await page.mouse.up();
  assert.equal(await page.evaluate(() => String(getSelection())), "uploader");
  assert.ok(await page.isHidden("dialog"));
});

pageTest("a paused or hidden page does not ask", async (visit, page) => {
  await visit.open();
  await page.click("text='Pause'");
  visit.report.connections = 678;
  await page.clock.runFor(20_000);
  assert.equal((await visit.requests()).length, 1);
  await visit.has("#freshness", "paused, 20 s old");
  assert.ok(await page.isHidden("#outage"));
  await page.click("text='Resume'");
  await visit.shows("#state", /678\s*the broker's port is open/);

  // A headless browser never hides a tab.
  const setHidden = (/** @type {boolean} */ isHidden) => page.evaluate(value => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  }, isHidden);
  await setHidden(true);
  await page.clock.runFor(20_000);
  assert.equal((await visit.requests()).length, 2);
  visit.fault = () => {};
  await setHidden(false);
  assert.equal((await visit.requests()).length, 3);
  await visit.has("#freshness", "20 s old");
  assert.ok(await page.isHidden("#outage"));
});

pageTest("after ten seconds without an answer, the page says how old it is, and recovers", async (visit, page) => {
  await visit.open();
  const stalled = new Promise(done => { visit.fault = done; });
  await page.clock.runFor(9000);
  await stalled;
  assert.ok(await page.isHidden("#outage"));
  await page.clock.runFor(1000);
  await visit.has("#outage", "sizegate does not answer. These figures are 10 s old, from 14:10:30.");
  await visit.has("#state", "345");
  await Promise.all([page.waitForEvent("requestfailed"), page.clock.runFor(7000)]);
  visit.fault = undefined;
  await visit.refresh();
  assert.ok(await page.isHidden("#outage"));
});

pageTest("a proxy's error gets plain words", async (visit, page) => {
  visit.fault = route => route.fulfill({ status: 502, body: "<h1>Bad Gateway</h1>" });
  await visit.open();
  await visit.has("#outage", "A proxy in front of sizegate answers with HTTP 502. The page keeps trying.");
  /** @type {[string, (route: Route) => unknown][]} */
  const faults = [
    ["no report", route => route.fulfill({ body: "<form>Log in</form>" })],
    ["Host: localhost", route => route.fulfill({ status: 403 })],
    ["no report", route => route.fulfill({ json: { error: "log in" } })],
    ["does not answer", route => route.abort()],
  ];
  for (const [words, fault] of faults) {
    visit.fault = fault;
    await page.clock.runFor(2000);
    await visit.shows("#outage", words);
  }
  visit.fault = undefined;
  await visit.refresh();
  await visit.has("#state", "345");
});

pageTest("open details show an outage, and their figures look stale", async (visit, page) => {
  await visit.open("/overview?details=user&name=orders");
  const look = () => page.locator("#facts").evaluate(facts => getComputedStyle(facts).filter);
  assert.equal(await look(), "none");
  visit.fault = route => route.abort();
  await page.clock.runFor(2000);
  await visit.shows("dialog", "These figures are 2 s old");
  for (const size of [LAPTOP, PHONE]) {
    await page.setViewportSize(size);
    assert.ok(await visit.isLegible("dialog .outage", "sizegate does not answer."));
  }
  assert.equal(await look(), "grayscale(1)");
  visit.fault = undefined;
  await visit.refresh();
  assert.equal(await look(), "none");
});

pageTest("a paused page keeps its figures while details are opened, and a filter loads new ones once", async (visit, page) => {
  await visit.open();
  await page.click("text='Pause'");
  visit.report.connections = 678;
  await page.clock.runFor(20_000);
  await page.click("#busiest >> text=orders");
  await visit.has("dialog", "User orders paused, 0 s old");
  await page.click("#close");
  await page.locator("dialog").waitFor({ state: "hidden" });
  await visit.has("body", "paused, 20 s old", "Clients 345");

  await page.fill("#filter", "shop");
  await visit.has("body", "paused, 0 s old", "Clients 678");
  await page.clock.runFor(20_000);
  await page.fill("#filter", "");
  await visit.has("body", "paused, 40 s old", "Clients 345");
  assert.deepEqual(await visit.requests(), ["/page.json", "/page.json?details=user&name=orders", "/page.json?filter=shop"]);
});

pageTest("a reader who types has one request at a time, and gets the answer to the last letter", async (visit, page) => {
  await visit.open();
  /** @type {PromiseWithResolvers<Route>} */
  const { promise: stalled, resolve } = Promise.withResolvers();
  visit.fault = resolve;
  await page.keyboard.type("/shop");
  assert.equal(await page.innerText("#freshness"), "loading");
  visit.fault = undefined;
  await (await stalled).abort();
  assert.deepEqual(await visit.column("Busiest users", "User"), ["orders", "search"]);
  assert.deepEqual(await visit.requests(), ["/page.json", "/page.json?filter=s", "/page.json?filter=shop"]);
});

pageTest("without sizegate, the tabs and their orders still work", async (visit, page) => {
  await visit.open();
  visit.fault = route => route.abort();
  await page.clock.runFor(2000);
  await visit.shows("#outage", "does not answer");
  await visit.go("/traffic?by=clients");
  await page.click("#traffic-tab th >> text='Largest'");
  assert.equal((await visit.column("Clients", "Client"))[0], "uploader › uploader-0777");
  assert.doesNotMatch(await page.innerText("#outage"), /latest choice/);
});

pageTest("a selection does not keep the figures of another direction", async (visit, page) => {
  await visit.open();
  await page.locator("#busiest >> text=14 KiB/s").selectText();
  await page.locator("#way").evaluate(way => Object.assign(way, { value: "received" }).dispatchEvent(new Event("input")));
  assert.deepEqual(new Set(await visit.column("Busiest users", "Now")), new Set(["0 B/s"]));
});

pageTest("a site whose answer is slow is asked only when the reader stops typing", async (visit, page) => {
  visit.fault = async route => {
    await page.clock.runFor(200);
    await route.fulfill({ body: await answerTo(route.request().url(), visit.report) });
  };
  await visit.open();
  visit.fault = undefined;
  await page.keyboard.press("/");
  for (const letter of "shop") {
    await page.keyboard.press(letter);
    await page.clock.runFor(300);
  }
  await page.clock.runFor(100);
  assert.deepEqual(await visit.column("Busiest users", "User"), ["orders", "search"]);
  assert.deepEqual(await visit.requests(), ["/page.json", "/page.json?filter=shop"]);
});
