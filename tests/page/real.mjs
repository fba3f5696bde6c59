// The page with the program's own reports.

/** @import { AddressInfo } from "node:net" */
/** @import { Report } from "../../proxy/tools/top/page/report.js" */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { pipeline } from "node:stream";
import { VIEWS, broker, idle, pageTest, reportWhen } from "./browser.mjs";
import { publish } from "./mqtt.mjs";
import { DEMO, PROGRAM, start, startSizegate } from "./processes.mjs";

/** @type {(report: Report, client: string) => boolean} */
const isInTimeline = (report, client) => report.timeline.hour.some(slot => slot.senders.clients.some(busy => busy.name.includes(client)));

/** @type {(value: unknown, path?: string) => string[]} The path and the type of each value. */
function fieldsOf(value, path = "") {
  if (value === null || value === undefined) return [];
  if (typeof value !== "object") return [`${path}: ${typeof value}`];
  return Object.entries(value).flatMap(([key, inner]) => fieldsOf(inner, Array.isArray(value) ? path : `${path}.${key}`));
}

pageTest("without traffic, the page says what to do next", async (visit, page) => {
  await visit.openReal(idle.url);
  await visit.has("main", "No limits", "No messages yet", `Point a client at ${idle.listen} instead of the broker`, "sizegate verify");
  for (const view of VIEWS) {
    await visit.go(view);
    assert.match(await page.innerText("main"), /No messages yet|no such message|No problems|would refuse 0/, view);
  }
});

pageTest("names with markup stay text, and the page asks for nothing but its figures", async (visit, page) => {
  const { url, listen } = await startSizegate(broker, "--max-message-size=1Ki");
  const sender = { user: "<img src=u>", client: "\"><img src=c>&amp;", topic: "</script><img src=t>" };
  await publish(listen, { ...sender, sizes: [100, 70_000] });
  await reportWhen(url, report => report.oversized.length > 0 && isInTimeline(report, sender.client));
  const paths = new Set();
  page.on("request", request => paths.add(request.url().replace(/\?.*/, "")));
  await visit.openReal(url);
  for (const part of ["#series", "#slot", "#attention", "#busiest"]) await visit.has(part, sender.user);
  for (const view of VIEWS.filter(it => it !== "/problems")) {
    await visit.go(view, "<img");
    await visit.has("main", sender.user);
  }
  await visit.go("/refusals");
  await page.click("td[data-key=Client] a:visible >> nth=0");
  await visit.has("dialog", `Client id ${sender.client}`, sender.topic);
  assert.equal(await page.locator("img").count(), 0);
  assert.deepEqual([...paths], [url, `${url}page.json`, `${url}live.json`]);
  assert.match((await fetch(url)).headers.get("content-security-policy") ?? "",
    /^default-src 'none'; script-src 'sha256-[^' ]+'; style-src 'sha256-[^' ]+'; connect-src 'self';/);
});

pageTest("the busiest client is one click from its own selector", async (visit, page) => {
  const { url, listen } = await startSizegate(broker);
  // The first two have the same name in the report.
  for (const [user, client, size] of /** @type {const} */ ([["a b", "it's  c", 9000], ["a", "b it's  c", 10], ["a", "cam*", 10]])) {
    await publish(listen, { user, client, topic: "t", sizes: Array(client.startsWith("b") ? 98 : 1).fill(size) });
  }
  visit.report = await reportWhen(url, report => report.sent.hour.messages === 100 && report.by_client.length === 3);
  await visit.open();
  await visit.has("#state", "% from a › b it's c", "% of the bytes from a b › it's c");

  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  for (const [at, selector] of [String.raw`'user:a,client:b it'\''s  c'`, String.raw`'user:a b,client:it'\''s  c'`].entries()) {
    await page.locator("#state .name").nth(at).click();
    await visit.has("dialog", "for --limit SELECTOR=SIZE, --rate SELECTOR=RATE or --deny SELECTOR");
    await page.click("dialog >> text='Copy'");
    await visit.shows("dialog button", "Copied");
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), selector);
    assert.equal(await page.innerText("#selector"), selector);
    await page.click("#close");
  }
  await visit.go("/overview?details=client&name=a+cam*&user=a&id=cam*");
  await visit.has("dialog", "Client a › cam*", "Selector None. Its client id has a wildcard", "check the rule with sizegate plan");
});

pageTest("an entry leads to the selector of its only client", async (visit, page) => {
  const { url, listen } = await startSizegate(broker, "--max-message-size=10Ki");
  const clients = /** @type {const} */ ([["sensor", "meter3", 30_000], ["sensor", "meter7", 10], ["camera", "cam1", 9500], ["camera", "cam2", 10]]);
  for (const [user, client, size] of clients) await publish(listen, { user, client, topic: `site/${client}`, sizes: [size] });
  await reportWhen(url, report => report.by_client.length === 4 && report.attention.length === 2);
  await visit.openReal(url);
  await visit.has("#attention", "1 refused sensor › meter3", "Near its limit camera › cam1");
  for (const [user, client] of [clients[0], clients[2]]) {
    await page.click(`#attention >> text=${user} › ${client}`);
    await visit.has("dialog", `Selector user:${user},client:${client}`, ` ago, to site/${client}`);
    await page.click("#close");
  }
});

pageTest("a dry run never says that a message was refused", async (visit, page) => {
  const { url, listen } = await startSizegate(broker, "--max-message-size=1Ki", "--rate=client:cam7=1msg/1h", "--dry-run");
  await publish(listen, { client: "cam7", topic: "image", sizes: [100, 65_537] });
  await reportWhen(url, report => report.problems.length > 0 && report.sent.hour.messages === 2
    && report.oversized.length > 0 && isInTimeline(report, "cam7"));
  await visit.openReal(url);
  await visit.has("main", "Dry run", "Busiest clients", "64.1 KiB");
  assert.match((await visit.texts("#state")).join(), /Over the limit since \d\d:\d\d 1 /);
  await visit.go("/refusals");
  await visit.has("main", "forwarded in dry run");
  await visit.go("/limits");
  await visit.shows("#suggestion", "--max-message-size 1Mi");
  await visit.has("#rules", "1 in dry run", "1 would be delayed");
  assert.deepEqual(await visit.texts("#tabs a:has(.badge.warning)"), ["Over limit 1"]);
  assert.equal(await page.getAttribute(".bar:has(.over)", "title"), "up to 128 KiB: 1 message");
  assert.equal(await page.locator("[title='up to 128 bytes: 1 message']").count(), 1);
  for (const view of VIEWS) {
    await visit.go(view);
    assert.doesNotMatch(await page.title() + await page.innerText("body"), /refused|refusal|would-/i, view);
  }
});

pageTest("the live demo serves the page and top, with the fields of the made-up report", async visit => {
  const { child, match: [, url, listen] } = await start(DEMO, ["--live"], /(http:\S+)\n.*cargo run -- top (\S+)\n/);
  const demo = await reportWhen(url, report => report.oversized.length >= 2 && isInTimeline(report, "uploader")
    && report.busiest_now.sent.bytes !== undefined
    && ["orders", "sensor", "uploader"].every(name => report.attention.some(item => item.name === name && item.row)));
  await visit.openReal(url);
  await visit.has("main", "refused orders", "Near its limit uploader", "% of 2 MB");
  assert.match(execFileSync(PROGRAM, ["top", "--once", listen]).toString(), /sensor-0777/);
  child.kill("SIGINT");
  assert.deepEqual(await once(child, "exit"), [0, null]);

  // The demo has no problems and no rates.
  const other = await startSizegate(broker, "--rate=user:chatty=1msg/s");
  await publish(other.listen, { user: "chatty", client: "b", topic: "t", sizes: Array(300).fill(1) });
  const troubled = await reportWhen(other.url, report =>
    [report.by_user, report.by_client].every(rows => rows[0]?.problems) && report.rules.some(rule => rule.throttled.delayed));
  assert.equal(troubled.attention[0].who, "chatty › b");
  await visit.openReal(`${other.url}#/problems`);
  await visit.has("td[data-key=Client]", "chatty › b");
  const real = new Set(fieldsOf([demo, troubled]));
  assert.deepEqual([...new Set(fieldsOf({ ...visit.report, full_tables: [] }))].filter(field => !real.has(field)), []);
});

pageTest("the manual's lines for nginx serve the page below a path, behind a login", async (visit, page) => {
  const folder = mkdtempSync(`${tmpdir()}/sizegate-`);
  process.on("exit", () => rmSync(folder, { recursive: true }));
  const [, lines] = /```nginx\n(.*?)```/s.exec(readFileSync("docs/reference/top.md", "utf8")) ?? [];
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(kind => `${kind}_temp_path ${kind};`).join(" ");
  writeFileSync(`${folder}/sizegate.htpasswd`, "operator:{PLAIN}secret\n");
  // Without the manual's header, the name of an upstream block would be the host.
  writeFileSync(`${folder}/nginx.conf`, `daemon off; master_process off; pid pid; error_log stderr notice; events {}
    http { access_log off; ${paths} upstream page { server ${idle.live}; }
      server { listen unix:${folder}/socket; ${lines.replace("127.0.0.1:8080", "page").replace("/etc/nginx", folder)} } }`);
  await start("nginx", ["-e", "stderr", "-p", folder, "-c", "nginx.conf"], /nginx\/\d/);
  // nginx cannot choose a free port itself.
  const front = createServer(socket => pipeline(socket, connect(`${folder}/socket`), socket, () => {}));
  await once(front.listen(0, "127.0.0.1").unref(), "listening");
  const address = `127.0.0.1:${/** @type {AddressInfo} */ (front.address()).port}/sizegate/`;
  assert.equal((await page.request.get(`http://${address}live.json`)).status(), 401);
  await visit.openReal(`http://operator:secret@${address}`);
  await page.fill("#filter", "a");
  await page.click("#tabs >> text=Limits");
  await visit.shows("#suggestion", "No messages seen yet");
});
