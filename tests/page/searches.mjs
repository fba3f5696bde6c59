// A search shows the figures that it asks for, and says so if the page has only others.

import assert from "node:assert/strict";
import { LAPTOP, PHONE, broker, pageTest, reportWhen } from "./browser.mjs";
import { messages, publish } from "./mqtt.mjs";
import { startSizegate } from "./processes.mjs";

pageTest("an id finds its own record on the first screen, before a later one that contains it", async (visit, page) => {
  const { records } = visit.report.records;
  Object.assign(records[0], { message_id: "order-47110", correlation_id: "<b>task", size: 9 * 2 ** 20, limit: 2 ** 22, hint: "split it" });
  Object.assign(records[9], { message_id: "flood-1", reason: "rate", size: undefined, limit: undefined, rule: "--rate 5msg/s" });
  Object.assign(records[5], { message_id: "order-4711", rule: "--limit vhost:shop=1Mi" });
  await visit.open();
  for (const filter of ["order-4711", "ORDER-4711 shop", "vhost:shop,order-4711", "order-4711,vhost:shop"]) {
    await page.fill("#filter", filter);
    assert.deepEqual(await visit.column("Matching records", "Message id"), ["order-4711", "order-47110 correlation id <b>task"], filter);
  }
  await page.click("#found summary >> nth=1");
  await visit.refresh();
  await visit.has("#found", "order-4711 1.5 MiB 1 MiB Jan 1, 14:07:25 orders › orders-0777 shop events/order.5 --limit vhost:shop=1Mi refused",
    "task 9 MiB 4 MiB", "hint: split it", "The records are complete since Dec 29, 14:10:00.");
  assert.doesNotMatch(await page.innerText("main"), /Nothing here matches|No record/);
  for (const size of [LAPTOP, PHONE]) {
    await page.setViewportSize(size);
    assert.ok(await visit.isLegible("#found tbody tr:first-child td[data-key=Limit]", "1 MiB"), `at ${size.width}`);
  }

  await page.fill("#filter", "flood-1");
  await visit.has("#found", "flood-1 – – Jan 1", "--rate 5msg/s refused (rate)");
  await page.fill("#filter", "order-471");
  await visit.has("#found", "No record has exactly “order-471”.");
  await page.fill("#filter", "order-9");
  await visit.has("#found", "sizegate has no such record.", "complete since");
});

pageTest("a device has only its own records, also behind a flood, and a search waits while sizegate is away", async (visit, page) => {
  const { url, listen } = await startSizegate(broker, "--max-message-size=1Ki");
  await publish(listen, { user: "sensor", client: "meter7", topic: "dump", sizes: [2000] });
  await reportWhen(url, report => report.records.matches === 1);
  await publish(listen, { user: "sensor", client: "meter12", topic: "dump", sizes: Array.from({ length: 50 }, (_, at) => 9000 + at) });
  const { records } = await reportWhen(url, report => report.records.matches === 51);
  assert.equal(records.records.length, 20);

  await visit.openReal(`${url}#/overview?filter=meter7`);
  await visit.shows("#found", "complete since");
  assert.deepEqual(await visit.column("Matching records", "Size"), ["2 KiB"]);
  await page.click("#found >> text=sensor › meter7");
  await visit.shows("dialog", "complete since");
  assert.deepEqual(await visit.column("Its records", "Size"), ["2 KiB"]);
  assert.doesNotMatch(await page.innerText("dialog"), /8\.\d KiB|meter12/);

  await page.route("**/*.json*", route => route.abort());
  await visit.go("/refusals", "meter");
  await visit.has("main", "sizegate does not answer", "not yet those for your latest choice", "51 refused");
  await page.unrouteAll({ behavior: "wait" });
  await visit.poll();
  await visit.shows("main", "Show all 51");
});

pageTest("the first screen names the latest topic of a device, and finds one of many refused devices", async visit => {
  const { url, listen } = await startSizegate(broker, "--max-message-size=1Ki");
  const first = await publish(listen, { user: "sensor", client: "first", topic: "roof", sizes: [2000] });
  first.write(messages("cellar", [2000]));
  await reportWhen(url, report => report.records.matches === 2);
  await visit.openReal(url);
  await visit.has("#attention", "2 refused sensor › first", "the latest to cellar");

  for (let at = 0; at < 40; at++) await publish(listen, { user: "sensor", client: `meter${at}`, topic: `t${at}`, sizes: [3000] });
  await reportWhen(url, report => report.records.matches === 42);
  await visit.poll();
  await visit.go("/overview", "first");
  await visit.shows("#found", "complete since");
  assert.deepEqual(await visit.column("Matching records", "Address"), ["cellar", "roof"]);
});

pageTest("a topic has its own figures or no row, and never those of its senders", async (visit, page) => {
  const { url, listen } = await startSizegate(broker);
  const gateway = await publish(listen, { user: "plant", client: "gw", topic: "line/busy", sizes: Array(50).fill(20_000) });
  gateway.write(messages("line/rare", [30_000]));
  await reportWhen(url, report => report.by_address.length === 2);
  await visit.openReal(`${url}#/traffic?filter=line/rare`);
  assert.deepEqual(await visit.column("Addresses", "Largest"), ["29.4 KiB"]);
  await visit.go("/traffic?by=users", "line/rare");
  await visit.has("main", "Nothing here matches");

  for (let at = 0; at < 300; at++) await publish(listen, { user: "camera", client: `cam${at}`, topic: `cam/${at}/img`, sizes: [10_000] });
  const { by_address: rows } = await reportWhen(url, report => report.sent.hour.messages === 351);
  const topic = Array.from({ length: 300 }, (_, at) => `cam/${299 - at}/img`).find(name => !rows.some(row => row.address === name));
  await visit.poll();
  for (const view of ["/overview", "/traffic"]) {
    await visit.go(view, topic);
    await visit.has("main", "The table of addresses is full, so a row may be missing");
    assert.doesNotMatch(await page.innerText("main"), /Total of/);
  }
});

pageTest("a client without a row is not taken for those with a longer name", async (visit, page) => {
  await visit.open();
  for (const view of ["/overview", "/traffic"]) {
    await visit.go(view, "sensor-078");
    await visit.has("main", "“sensor-078” has no row among the clients, whose table is full.", "sensor › sensor-0781");
    assert.doesNotMatch(await page.innerText("main"), /Total of/);
    await visit.go(view, "*sensor-078*");
    await visit.has("main", "Total of these rows: ≥ ");
  }

  const idle = visit.report.by_client.find(row => row.client === "sensor-0789");
  Object.assign(idle?.sent.hour ?? {}, { bytes: 1 });
  Object.assign(idle ?? {}, { name: "sensor sensor-078", client: "sensor-078" });
  await visit.refresh();
  await visit.go("/traffic", "sensor-078");
  assert.equal((await visit.column("Clients", "Client"))[0], "sensor › sensor-078");
  assert.doesNotMatch(await page.innerText("main"), /Total of|has no row/);
});
