// What each tab shows of a busy site.

import assert from "node:assert/strict";
import { LAPTOP, PHONE, pageTest } from "./browser.mjs";

pageTest("the first screen has the state, what needs attention, and the busiest users", async (visit, page) => {
  await visit.open();
  assert.deepEqual(await visit.texts("#state .card"), [
    "Limits Enforced 1 MiB by default, and 3 rules", "Clients 345 the broker's port is open",
    "Sent now 1 MiB/s 251 msg/s, 2 % from orders › orders-0777 23 % of the bytes from uploader › uploader-0777",
    "Refused in the last hour 46 of 973,836 messages sent",
  ]);
  assert.deepEqual(await visit.texts("#attention li"), [
    "45 refused orders, 3 min ago 1.5 MiB > 1 MiB (default) was the largest; the latest to events/order.0",
    "1 refused sensor, 38 min ago 2 MiB > 1 MiB (default); to roof/dump",
    "TLS failed 10.7.7.7, 20 s ago unknown certificate authority",
    "Near its limit uploader 17.8 MB of 20 MB (vhost:media=20MB)",
  ]);
  assert.deepEqual(await visit.column("Busiest users", "Of its limit"),
    ["38 % of 4 MiB", "89 % of 20 MB", "150 % of 1 MiB", "1 % of 1 MiB", "200 % of 1 MiB"]);
  const box = await page.locator("#busiest").boundingBox();
  assert.ok(box && box.y + box.height <= LAPTOP.height);
  await visit.has("footer", "Version 1.2.3 on 10.0.9.1:5672, up 3 days", "--no-advertise");

  Object.assign(visit.report, { broker_reachable: false, has_users: false });
  await visit.refresh();
  await visit.has("#state", "the broker is unreachable");
  assert.equal((await visit.column("Busiest clients", "Client")).length, 8);
  await page.click("text=Show all 94");
  assert.equal((await visit.column("Busiest clients", "Client")).length, 94);
});

pageTest("a chosen slot names its senders, also one that has left", async (visit, page) => {
  await visit.open();
  await visit.has("#slot", "14:00, 10 min ago: 4 MiB/s sent (the peak 1-minute average;", "Users search 3 MiB/s", "Clients search › reindex 3 MiB/s");
  await page.click("#slot >> text=search › reindex");
  await visit.has("dialog", "User search Vhost shop From 10.0.8.8", "has no row");
  await page.click("#close");

  await page.click("#slots .bar:has(.marker)");
  await visit.has("#slot", "14:07, 3 min ago: 991 KiB/s sent, 45 refused", "Users camera 610 KiB/s");
  await page.keyboard.press("ArrowLeft");
  await page.getByLabel("Earlier slot").click();
  visit.report.timeline.hour.shift();
  await visit.refresh();
  await visit.has("#slot", "14:05");
  await page.selectOption("#measure", "messages");
  await visit.has("#slot", "Users sensor 230 msg/s orders 12 msg/s");
  assert.equal((await visit.column("Busiest users", "User"))[0], "sensor");
  await visit.go("/overview?span=day");
  await visit.has("#slot", "10:40, 3 h ago", "peak 20-minute average", "search › reindex");
  await page.selectOption("#way", "received");
  await visit.has("#slot", "0 B/s received", "Clients none");
});

pageTest("traffic, refusals and problems have tabs", async (visit, page) => {
  visit.report.oversized[0].is_repeated = true;
  visit.report.by_user[3].sent.largest_is_earlier.hour = true;
  await visit.open();
  await page.click("#tabs >> text=Traffic");
  await visit.has("tr", "camera 2.1 GiB 3,600 610 KiB/s 1 2 1.5 MiB 38 % of 4 MiB 0 iot 30 clients", "8 16 4 KiB limit 1 MiB");
  await page.selectOption("#span", "day");
  await visit.has("tr", "camera 50.3 GiB 86,400 610 KiB/s 1 3");
  await page.click(".choices >> text=Clients");
  await visit.has("main", "Some clients that have left no longer have a row", "sensor › sensor-0800");
  await page.click(".choices >> text=Addresses");
  await visit.has("tr", "orders/data ≈ 340 MiB ≈ 43,000 1.5 MiB (2 h ago) 150 % of 1 MiB 45 --max-message-size orders shop");
  await page.click(".choices >> text=Largest messages");
  await visit.has("tr", "sensor › sensor-0777 2 MiB 1 MiB 38 min ago roof/dump send iot 10.0.4.1");
  await page.click("#tabs >> text=Refusals 46");
  await visit.has("main", "orders 45 refused 1.5 MiB 1 MiB 3 min ago", "14 more messages not listed",
    "orders › orders-0777 1.5 MiB 1 MiB 3 min ago 1 events/order.0 --max-message-size refused; same message again? shop 10.0.2.1");
  await page.click("#tabs >> text=Problems 3");
  await visit.has("tr", "client unresponsive 5 min ago 2 no answer to a probe sensor 10.0.4.1", "--rate 20msg/s; 2 KiB waiting");
});

pageTest("the rules have plain words, and limits keep their units", async visit => {
  await visit.open("/limits");
  await visit.has("#rules", "46 refused (70 MiB in total)", "20 MB 17.8 MB yes none a message came close to this limit", "20msg/s – yes 7 delayed");
  const limits = { "128 MB": 128e6, "64 kB": 64_000, "1.5 MiB": 1536 * 1024, "2.5 MB": 25e5, "1 GiB": 2 ** 30, "1,048,577 bytes": 2 ** 20 + 1, "none": 0 };
  visit.report.rules = Object.values(limits).map(limit => ({ ...visit.report.rules[0], limit, mark: "too low" }));
  visit.report.unlisted_rules = 3;
  await visit.refresh();
  assert.deepEqual(await visit.column("Rules", "Limit"), Object.keys(limits));
  await visit.has("#rules", "too low for a recent message", "3 more rules not listed");
});

pageTest("the limits have the histogram, its slider and the suggestion", async (visit, page) => {
  await visit.open("/limits");
  await visit.has("#effect", "A default limit of 1 MiB would refuse 46 of these messages: orders (45).");
  await page.press("#limit", "ArrowLeft");
  assert.equal(await page.locator("#histogram .over").count(), 2);
  await visit.shows("#suggestion", "--max-message-size 4Mi");
  Object.assign(visit.report, { exact_from: [2 ** 20, 0], reload_age_seconds: 120, suggestion: "--max-message-size 8Mi" });
  await visit.refresh();
  await visit.has("#effect", "512 KiB would refuse at most 146", "only since the reload 2 min ago");
  await page.press("#limit", "ArrowRight");
  await visit.has("#effect", "1 MiB would refuse at least 46");
  assert.deepEqual(await visit.requests(), ["/page.json", "/live.json", "/page.json"]);

  await page.click("#update");
  await visit.shows("#suggestion", "8Mi");
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.click("#copy");
  await visit.shows("#copy", "Copied");
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), visit.report.suggestion);
});

pageTest("a name opens its details, and Escape returns to it", async (visit, page) => {
  await visit.open("/overview?filter=sensor-0777");
  await page.click("#busiest >> text=sensor › sensor-0777");
  await visit.has("dialog", "Client id sensor-0777 Vhost iot From 10.0.4.1", "Sent Limit 1 MiB, set by --max-message-size",
    "2 MiB (2,097,152 bytes), 200 % of the limit, 3 min ago", "roof/dump --max-message-size refused", "complete since Dec 29, 14:10:00",
    "With MQTT 5.0 or AMQP 1.0", "may hold back", "client unresponsive");
  await page.click("dialog dd >> text='sensor'");
  await visit.has("dialog", "User sensor", "828,000 messages", "Show all 60");
  await visit.refresh();
  await page.keyboard.press("Escape");
  await page.locator("dialog").waitFor({ state: "hidden" });
  assert.deepEqual(await visit.texts(":focus"), ["sensor › sensor-0777"]);
  visit.report.by_user[0].sent.day.refused = 2;
  await visit.refresh();
  await visit.go("/overview?details=user&name=camera");
  await visit.has("dialog", "2 over the limit", "None is listed", "Some earlier messages were over their limit");
  await visit.go("/overview?details=address&name=camera/data");
  await visit.has("dialog", "Users camera", "Largest 1.5 MiB (1,572,864 bytes), 38 % of the limit, 2 h ago Limit 4 MiB");
  await page.click("dialog >> text=--limit user:camera=4Mi");
  await visit.has("dialog", "Applied yes", "Shares of this limit", "camera 1.5 MiB 38 % of 4 MiB");
});

pageTest("a block, an ended dry run and an incomplete figure are each called by their name", async (visit, page) => {
  const { report } = visit;
  const { senders } = report.timeline.hour[49];
  report.blocked_reason = "<b>low on disk";
  report.denied.sent.hour.messages = 1;
  report.by_user[2].sent.denied.hour.messages = 0;
  for (const client of senders.clients) Object.assign(client, { is_lower_bound: true });
  Object.assign(report.by_client[40], { logins: 900, is_lower_bound: { hour: true, day: true } });
  await visit.open();
  await visit.has("#state", "345 the broker blocks publishers: <b>low on disk", "Refused in the last hour 1 of");
  await visit.has("#slot", "Users search 3 MiB/s", "search › reindex ≥ 3 MiB/s");
  assert.deepEqual(await visit.column("Busiest users", "Refused"), ["0", "0", "0", "0", "1"]);

  await visit.go("/traffic?by=clients");
  await page.click("th >> text='Logins'");
  await visit.has("tbody tr:first-child", "sensor › sensor-0783 ≥ 840 KiB", "amqp091 1 900");
});

pageTest("a period that the start has cut names the start, and slots have sizegate's times", async (visit, page) => {
  const { report } = visit;
  const slots = report.timeline.hour.slice(-3);
  slots[0].began_at += 58;
  Object.assign(report, { uptime_seconds: 92, started_at: slots[0].began_at, attention: [] });
  report.timeline.hour = slots;
  await page.clock.setSystemTime("2030-01-01T14:17:00Z");
  await visit.open();
  await visit.has("main", "Refused since 14:08", "no oversized message since 14:08.", "sizegate started at 14:08");
  for (const [bar, minute] of ["14:08", "14:09", "14:10"].entries()) {
    await page.locator("#slots .bar").nth(bar).click();
    await visit.has("#slot strong", minute);
  }
  await visit.go("/refusals?details=user&name=orders");
  await visit.has("dialog", "2 logins since 14:08", "In all 337.5 MiB in 43,200 messages, 45 over the limit, peak 24 msg/s; since 14:08");
  assert.doesNotMatch(await page.innerText("dialog") + await page.innerText("main"), /last (hour|day)/i);
});

pageTest("addresses are sorted by their estimated load", async (visit, page) => {
  Object.assign(visit.report.by_address[1], { address: "cam/…", messages: undefined, bytes: undefined });
  await visit.open("/traffic?by=addresses");
  assert.deepEqual(await visit.column("Addresses", "Address"), ["camera/data", "orders/data", "search/data", "sensor/data", "cam/…"]);
  await page.click("th >> text=Messages");
  assert.deepEqual(await visit.column("Addresses", "Messages"), ["≈ 830,000", "≈ 43,000", "≈ 29,000", "≈ 3,600", "–"]);
  await page.click("td >> text=sensor/data");
  await visit.has("dialog", "Messages ≈ 830,000", "in the last hour are estimates");
});

pageTest("another default names only the messages in the vhost of the filter", async visit => {
  const { by_user: users, search } = visit.report;
  const orders = users[2];
  orders.by_vhost = ["east", "west"].map((vhost, at) => ({
    ...orders, vhosts: [vhost], found_by: [search.terms.push([`vhost:${vhost}`]) - 1],
    sent: { ...orders.sent, over_other_limits: { hour: Array(24).fill([5, 40][at]), day: [] } },
  }));
  await visit.open("/limits");
  await visit.has("#effect", "46 of these messages: orders (45).");
  await visit.go("/limits", "vhost:east");
  await visit.has("#effect", "46 of these messages of all clients, among them orders (5).");
  await visit.go("/limits", "vhost:iot");
  await visit.has("#effect", "46 of these messages of all clients.");

  // A sender may have lost its row.
  users.splice(2, 1);
  await visit.refresh();
  await visit.go("/limits", "user:orders");
  await visit.has("#effect", "among them orders (45).");
});

pageTest("an incident shows its clients, and marks what is outdated", async (visit, page) => {
  const { attention, oversized, problems } = visit.report;
  const problem = { client: null, peer: "10.0.4.9", count: 30, age_seconds: 2, recency: /** @type {const} */ ("now") };
  problems.push(
    { ...problem, kind: "broker refused login", claimed_name: "sensor", claimed_client: "<b>gw-hall", text: "as sensor: no" },
    { ...problem, kind: "client id shared", client: "sensor", client_id: "twin", text: "two take turns" },
    { ...problem, kind: "client denied", who: "6 addresses, 12 ids", text: "--deny user:sensor", outdated: "rule deleted" },
    { ...problem, kind: "client held", text: "--rate 1msg/s", hint: "this client is in debt" });
  Object.assign(attention[1], { recency: "ended", outdated: "ended" });
  attention[2].who = "gw-hall";
  Object.assign(oversized[attention[0].refusals?.[0] ?? 0], { rule: "--limit user:orders=2Mi", limit: 2 ** 21, outdated: "rule changed" });
  await visit.open();
  await visit.has("#attention", "1.5 MiB > 1 MiB; the latest exceeded user:orders=2Mi", "1 earlier; see Refusals.", "TLS failed gw-hall");
  assert.doesNotMatch(await page.innerText("#attention"), /hides|sensor|Nothing/);

  await visit.go("/problems");
  assert.deepEqual((await visit.column("Problems", "Client")).slice(3), ["sensor › <b>gw-hall", "sensor › twin", "6 addresses, 12 ids", ""]);
  await visit.has("main", "rule deleted; --deny user:sensor", "--rate 1msg/s; this client is in debt");
  await visit.go("/refusals");
  await visit.has("main", "--limit user:orders=2Mi refused; rule changed");
});

pageTest("the peak is the tallest bar, also if that is the current one", async (visit, page) => {
  const current = visit.report.timeline.hour[59];
  const heights = async () => Promise.all((await page.locator("#slots .stack").all()).map(async bar => (await bar.boundingBox())?.height ?? 0));
  current.senders.forwarded.bytes = 5 * 2 ** 20 * current.seconds;
  await visit.open();
  await visit.has("#slot", "14:10, 30 s ago: 5 MiB/s sent (the peak");

  // In its first seconds, one message would look like a flood.
  current.seconds = 2;
  current.senders.forwarded.bytes = 9 * 2 ** 20 * current.seconds;
  visit.report.timeline.hour[49].senders.forwarded.bytes *= 1.1;
  await visit.refresh();
  await visit.has("#slot", "14:00, 10 min ago: 4.4 MiB/s sent (the peak");
  const all = await heights();
  assert.equal(Math.max(...all), all[49]);
});

pageTest("the first screen counts refused deliveries too", async visit => {
  visit.report.denied.received.hour.messages = 5;
  await visit.open();
  await visit.has("#state", "Refused in the last hour 51 46 of 973,836 sent, 5 of 973,790 received");
});

pageTest("the title and the header name the listener", async (visit, page) => {
  await visit.open("/traffic");
  assert.equal(await page.title(), "10.0.9.1:5672 – Traffic – sizegate");
  await visit.has("h1", "sizegate 10.0.9.1:5672");
});

pageTest("the overview only counts what has ended, and its tabs still list that", async (visit, page) => {
  visit.report.attention = visit.report.attention.slice(0, 3).map(item => ({ ...item, recency: "ended", outdated: "ended" }));
  await visit.open();
  assert.deepEqual(await visit.texts("#attention"), ["Nothing needs attention now. 3 earlier; see Refusals and Problems."]);
  await page.click("#attention >> text=Refusals");
  await visit.has("main", "orders 45 refused");
});

pageTest("the current rate names a client only if the report does and the filter finds it", async visit => {
  const rate = async () => (await visit.texts("#state .card"))[2];
  await visit.open();
  await visit.go("/overview", "uploader › uploader-0777");
  assert.equal(await rate(), "Sent now 1 MiB/s 251 msg/s 23 % of the bytes from uploader › uploader-0777");
  await visit.go("/overview?way=received");
  assert.equal(await rate(), "Received now 2 KiB/s 3 msg/s");
});

pageTest("connections without an id are not taken for one client", async visit => {
  const busiest = visit.report.by_client[visit.report.busiest_now.sent.messages?.index ?? -1];
  Object.assign(busiest, { name: "orders", client: undefined, connections: 20 });
  await visit.open();
  await visit.has("#state", "2 % from orders (20 connections)");
});

pageTest("long names hide neither the size nor the limit of a refusal", async (visit, page) => {
  const address = "plant/hall/line/".repeat(15);
  const rule = `--limit address:${address}=1Mi`;
  Object.assign(visit.report.oversized[31], { address, rule });
  visit.report.attention[1].rule = rule;
  await visit.open();
  for (const size of [LAPTOP, PHONE]) {
    await page.setViewportSize(size);
    await visit.go("/overview", "sensor");
    for (const text of ["2 MiB", "> 1 MiB"]) assert.ok(await visit.isLegible("#attention li p", text), `${text} at ${size.width}`);
    for (const view of ["/refusals", "/refusals?details=user&name=sensor"]) {
      await visit.go(view, "sensor");
      const table = `table[aria-label="${view.includes("details") ? "Its refusals" : "Refusals"}"]`;
      assert.ok(await visit.isLegible(`${table} td[data-key=Size]`, "2 MiB"), `${view} at ${size.width}`);
      assert.ok(await visit.isLegible(`${table} td[data-key=Limit]`, "1 MiB"), `${view} at ${size.width}`);
    }
  }
});

pageTest("a phone shows the sizes of a dry run, each entry that needs attention, and the cure of a problem", async (visit, page) => {
  const { attention } = visit.report;
  Object.assign(attention[0], { kind: "dry run", summary: "1.2k deliveries over in dry run" });
  const detail = `${"/etc/sizegate/limits, line 7: the size is missing; ".repeat(3)}write 1Mi`;
  attention.push({ ...attention[2], summary: "limits not reloaded", detail });
  await page.setViewportSize(PHONE);
  await visit.open();
  assert.ok(await visit.isLegible("#attention li:last-child", "write 1Mi"));
  assert.ok(await page.locator("#attention ul").evaluate(list => list.scrollHeight <= list.clientHeight));
  await visit.go("/refusals");
  assert.ok(await visit.isLegible("table[aria-label='Refusals by sender'] tbody tr:first-child td[data-key=Limit]", "1 MiB"));
});

pageTest("a name in Arabic leaves the size behind it in its rule", async (visit, page) => {
  visit.report.rules = [{ ...visit.report.rules[0], rule: "--limit user:مستخدم=12Ki" }];
  await visit.open("/limits");
  assert.deepEqual(await visit.column("Rules", "Rule"), ["--limit user:مستخدم=12Ki"]);
  const isInOrder = await page.locator("#rules td .name").evaluate(rule => {
    const size = new Range();
    size.selectNode(rule.lastChild ?? rule);
    return size.getBoundingClientRect().left >= rule.children[0].getBoundingClientRect().right - 1;
  });
  assert.ok(isInOrder);
});

pageTest("after the details are closed, Back leads to the view before", async (visit, page) => {
  await visit.open("/problems");
  for (const close of [() => page.click("#close"), () => page.keyboard.press("Escape"), () => page.mouse.click(5, 300)]) {
    await page.click("#tabs >> text=Traffic");
    await page.click("#traffic-tab >> text=orders");
    await page.click("dialog >> text=orders › orders-0777 >> nth=0");
    await close();
    await page.locator("dialog").waitFor({ state: "hidden" });
    await visit.has("#tabs [aria-current]", "Traffic");
    await page.goBack();
    await visit.shows("#tabs [aria-current]", "Problems");
  }
});

pageTest("a long rule has its details", async (visit, page) => {
  visit.report.rules[1].rule = `--limit address:${"seg/".repeat(300)}#=4Mi`;
  await visit.open("/limits");
  await page.click("#rules >> text=seg/seg");
  await visit.has("dialog", "Limit 4 MiB", "Applied yes");
});
