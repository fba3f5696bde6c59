// The page for each team, behind nginx with the manual's recipe.

/** @import { AddressInfo } from "node:net" */
/** @import { AxeResults } from "axe-core" */
/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";
import { LAPTOP, PHONE, Visit, broker, pageTest, reportWhen } from "./browser.mjs";
import { publish } from "./mqtt.mjs";
import { start, startSizegate } from "./processes.mjs";
import { requireTool } from "./tools.mjs";

/**
 * Starts nginx with the recipe, in a site that admits its own network without a login. Returns its port.
 * @param {string} live
 */
async function startNginx(live) {
  const folder = mkdtempSync(`${tmpdir()}/sizegate-`);
  process.on("exit", () => rmSync(folder, { recursive: true }));
  const recipe = readFileSync("docs/guide/team-pages.md", "utf8").replace("/etc/nginx", folder).replaceAll("127.0.0.1:8080", live);
  const [map, location] = [...recipe.matchAll(/```nginx\n(.*?)```/gs)].map(match => match[1]);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(kind => `${kind}_temp_path ${kind};`).join(" ");
  writeFileSync(`${folder}/htpasswd`, ["alice", "bob", "carol"].map(login => `${login}:{PLAIN}${login}-secret\n`).join(""));
  writeFileSync(`${folder}/nginx.conf`, `daemon off; master_process off; pid pid; error_log stderr notice; events {}
    http { access_log off; ${paths} ${map}
      server { listen unix:${folder}/socket; satisfy any; allow all; location / { return 200 "the site"; } ${location} } }`);
  await start("nginx", ["-e", "stderr", "-p", folder, "-c", "nginx.conf"], /nginx\/\d/);
  // nginx cannot choose a free port itself.
  const front = createServer(socket => pipeline(socket, connect(`${folder}/socket`), socket, () => {}));
  await once(front.listen(0, "127.0.0.1").unref(), "listening");
  return /** @type {AddressInfo} */ (front.address()).port;
}

/**
 * Starts a sizegate in which two teams have sent oversized messages.
 * @param {string[]} flags
 */
async function startSite(...flags) {
  const { url, live, listen } = await startSizegate(broker, "--max-message-size=1Ki", "--limit=vhost:shop=2Ki", "--mqtt-size=payload", ...flags);
  const senders = [
    { user: "shop:till", client: "till-1", topic: "orders/4711", sizes: [1500, 3000] },
    { user: "shop:till", client: "\"><img src=c>", topic: "orders/47110", sizes: [4000] },
    { user: "billing:clerk", client: "desk-9", topic: "invoices/17", sizes: [900, 77_777] },
  ];
  for (const [before, sender] of senders.entries()) {
    await publish(listen, sender);
    await reportWhen(url, report => report.oversized.length > before);
  }
  return { url, live };
}

/** @type {(page: Page, port: number, username: string) => Promise<Visit>} Opens the page in a browser with this login. */
async function logInAs(page, port, username) {
  const browser = page.context().browser();
  assert.ok(browser);
  const own = await browser.newPage({ httpCredentials: { username, password: `${username}-secret` } });
  await own.goto(`http://127.0.0.1:${port}/refusals/`);
  return new Visit(own);
}

/** @type {(port: number, auth: string, path: string) => Promise<string>} Unlike a browser, this sends the path as it is. */
async function answerTo(port, auth, path) {
  const [response] = await once(get({ host: "127.0.0.1", port, auth, path, agent: false }), "response");
  return `${response.statusCode} ${await text(response)}`;
}

const OF_BILLING = /billing|clerk|desk-9|invoices|77,?777/;

pageTest("with the manual's recipe for nginx, each of two teams finds only its own refusals", async (_, page) => {
  const port = await startNginx((await startSite()).live);
  const [alice, bob] = [await logInAs(page, port, "alice"), await logInAs(page, port, "bob")];

  await alice.has("h1", "vhost:shop");
  await alice.has("#refusals", "2 records", "had 3,000 bytes, and its limit was 2,048 bytes", "Make it smaller", "\"><img src=c>");
  await alice.has("#limits", "Send up to 2,048 bytes", "vhost:shop=2Ki", "fits 1,500 bytes to orders/4711", "over it 4,000 bytes");
  assert.equal(await alice.page.locator("img").count(), 0);
  assert.doesNotMatch(await alice.page.content(), OF_BILLING);
  await bob.has("main", "1 record", "Refused invoices/17", "Send up to 1,024 bytes", "fits 900 bytes");
  assert.doesNotMatch(await bob.page.content(), /shop|till|orders|2,048/);

  for (const visit of [alice, bob]) {
    await visit.page.getByRole("searchbox").fill("orders/4711");
    await visit.page.click("button");
    await visit.shows("#refusals h2", "for orders/4711");
  }
  assert.deepEqual(await alice.texts("#refusals h3"), ["Refused orders/4711", "Refused orders/47110"]);
  await bob.has("#refusals", "No record for orders/4711");
  await bob.page.click("text=Show all");
  await bob.shows("#refusals h2", "1 record");

  const [json] = await Promise.all([alice.page.waitForResponse(/refusals\.json/), alice.page.click("text=as JSON")]);
  const { team, records } = await json.json();
  assert.deepEqual([team, records.length, records[0].size], ["vhost:shop", 2, 3000]);
  await Promise.all([alice.page.close(), bob.page.close()]);
});

pageTest("behind that recipe, no path, query or name without its password leads to another team", async () => {
  const port = await startNginx((await startSite()).live);
  assert.match(await answerTo(port, "bob:bob-secret", "/refusals/refusals.json"), /^200 \{"team":"vhost:billing".*invoices/);
  assert.match(await answerTo(port, "bob:alice-secret", "/refusals/refusals.json"), /^401 .*401 Authorization Required/s);
  assert.match(await answerTo(port, "carol:carol-secret", "/refusals/"), /^404 your login has no team/);
  assert.equal(await answerTo(port, "", "/"), "200 the site");

  const ends = ["../vhost:billing/", "%2e%2e/vhost:billing/", "..%2Fvhost:billing%2F", "%252e%252e/vhost:billing/", "../../live.json",
    "/for/vhost:billing/", ",vhost:billing/", "refusals.json%0A", "refusals.json/../../vhost:billing/", "?/../../vhost:billing/",
    "refusals.json?team=vhost:billing", "refusals.json?filter=l"];
  for (const end of ends) assert.doesNotMatch(await answerTo(port, "alice:alice-secret", `/refusals/${end}`), OF_BILLING, end);
});

pageTest("a team's page says that the messages of a dry run were forwarded, and is legible on a phone", async (visit, page) => {
  const { url } = await startSite("--dry-run");
  await page.goto(`${url}for/vhost:shop/`);
  await visit.has("#refusals", "Forwarded orders/4711", "sizegate forwarded the message", "Once the limit is enforced");
  assert.doesNotMatch(await page.innerText("#refusals"), /Refused|sizegate refused|no error/);

  // axe-core waits for timers of no length, which the page's stopped clock would never fire.
  await page.evaluate(`(setTimeout => { ${requireTool("axe-core").source} })((task, delay) => delay || queueMicrotask(task))`);
  for (const [colorScheme, size] of /** @type {const} */ ([["light", LAPTOP], ["dark", PHONE]])) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(size);
    /** @type {AxeResults} */
    const { violations } = await page.evaluate("axe.run({ resultTypes: ['violations'], preload: false })");
    assert.deepEqual(violations.map(({ id }) => id), []);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  }
});
