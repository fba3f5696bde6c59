// What the page claims while something happens to a real sizegate, its broker or its clients.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { VIEWS, broker, pageTest, reportWhen } from "./browser.mjs";
import { logIn, messages, publish, startBroker } from "./mqtt.mjs";
import { startSizegate } from "./processes.mjs";

/**
 * Starts a sizegate with a limits file. Its `reload` returns when another text is in force.
 * @param {string} limits
 */
async function startWithFile(limits) {
  const folder = mkdtempSync(`${tmpdir()}/sizegate-`);
  process.on("exit", () => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/limits`, limits);
  const sizegate = await startSizegate(broker, `--limits-file=${folder}/limits`);
  /** @param {string} rule is added to the first limits */
  const reload = async rule => {
    writeFileSync(`${folder}/limits`, `${limits}\n${rule}\n`);
    sizegate.child.kill("SIGHUP");
    await reportWhen(sizegate.url, report => report.rules.some(row => row.rule === rule));
  };
  return { ...sizegate, reload, file: `${folder}/limits` };
}

/** @type {(id: string) => string} The details of a client of the user `sensor`. */
const sensorDetails = id => `/overview?${new URLSearchParams({ details: "client", name: `sensor ${id}`, user: "sensor", id })}`;

for (const mode of ["wait", "refuse"]) {
  pageTest(`a stopped broker is an outage although no client tries again, with --on-broker-down ${mode}`, async (visit, page) => {
    const own = await startBroker();
    const { url, listen } = await startSizegate(own.port, `--on-broker-down=${mode}`);
    await publish(listen, { client: "cam", topic: "t", sizes: [1] });
    await visit.openReal(url);
    await visit.has("main", "Nothing needs attention");

    own.closePort();
    await reportWhen(url, report => !report.broker_reachable);
    await visit.poll();
    await visit.has("#state", "the broker is unreachable");
    await visit.has("#attention", "Broker unreachable");
    assert.doesNotMatch(await page.innerText("main"), /Nothing needs attention/);

    await reportWhen(url, report => report.problems.some(problem => problem.kind === "broker unreachable" && problem.age_seconds > 0));
    await visit.poll();
    for (const view of VIEWS) {
      await visit.go(view);
      assert.match(await page.innerText("main"), /^Broker unreachable for [1-9]\d* s: 127\.0\.0\.1/, view);
      await visit.has("#freshness .alarm", "outage");
    }

    await own.openPort();
    await reportWhen(url, report => report.problems.length > 0 && report.problems.every(problem => problem.recency === "ended"));
    await visit.poll();
    await visit.has("#freshness", "live");
    assert.match(await page.innerText("main"), /broker was unreachable.*for \d+s/s);
    assert.deepEqual(await visit.texts("#tabs a:has(.badge.quiet)"), ["Problems 1"]);
  });
}

pageTest("a frozen broker needs attention, and the logins that wait for it are no clients", async visit => {
  const own = await startBroker();
  const { url, listen } = await startSizegate(own.port, "--deny=client:banned", "--connect-timeout=1h");
  await publish(listen, { client: "cam", topic: "t", sizes: [1] });
  own.isFrozen = true;
  for (const client of ["late", "later", "banned"]) logIn(listen, { client });
  await reportWhen(url, report => report.connections + report.waiting_logins === 4 && report.problems.some(({ kind }) => kind === "logins get no answer"));
  await visit.openReal(url);
  assert.equal((await visit.texts("#state .card"))[1], "Clients 1 and 3 not logged in; logins get no answer");
  await visit.has("#attention", "Logins get no answer, for ");
  await visit.go("/traffic");
  await visit.has("#broker", "Logins get no answer for ", "it may be frozen");
});

pageTest("a shutdown is shown while the clients leave", async (visit, page) => {
  const { child, url, listen } = await startSizegate(broker, "--max-message-size=1Mi", "--drain-timeout=1h");
  try {
    for (const client of ["first", "last"]) await publish(listen, { client, topic: "t", sizes: [1] });
    await visit.openReal(url);
    child.kill("SIGTERM");
    await reportWhen(url, report => report.shutting_down && report.connections === 1);
    await visit.poll();
    await visit.has("#freshness", "shutting down");
    await visit.has("#state", "sizegate Shutting down", "Clients 1");
    await visit.has("#attention", "Shutdown requested");
    assert.doesNotMatch(await page.innerText("body"), /live|Enforced|Nothing needs attention/);
  } finally {
    child.kill("SIGKILL");
  }
});

pageTest("the details of a denied device show its denial, and those of its neighbour do not", async visit => {
  const { url, listen, reload } = await startWithFile("--max-message-size 1Mi");
  for (const client of ["meter7", "meter8"]) await publish(listen, { user: "sensor", client, topic: "t", sizes: [1] });
  await reportWhen(url, report => report.by_client.length === 2);
  await reload("--deny client:meter7");
  await reportWhen(url, report => report.problems.length > 0);
  await visit.openReal(`${url}#${sensorDetails("meter7")}`);
  await visit.has("dialog", "Denied by --deny client:meter7", "client denied");
  await visit.go("/overview?details=user&name=sensor");
  await visit.has("dialog", "client denied");
  await visit.go(sensorDetails("meter8"));
  await visit.has("dialog", "Problems None is listed.");
  assert.doesNotMatch((await visit.texts("dialog")).join(), /den(y|ied) (by|client)/i);
});

pageTest("a delay belongs to the devices that have had it", async (visit, page) => {
  const { url, listen } = await startSizegate(broker, "--rate=client:meter2*=100B/1h");
  for (const client of ["meter8", "meter20"]) await publish(listen, { user: "sensor", client, topic: "t", sizes: [1] });
  for (const [earlier, client] of ["meter24", "meter25"].entries()) {
    await publish(listen, { user: "sensor", client, topic: "t", sizes: Array(20).fill(200) });
    await reportWhen(url, report => report.by_client.length === 3 + earlier
      && report.problems.some(problem => problem.count > earlier && problem.waiting_bytes));
    await page.goto("about:blank");
    await visit.openReal(`${url}#${sensorDetails(client)}`);
    await visit.has("dialog", "client delayed");
    for (const bystander of ["meter8", "meter20"]) {
      await visit.go(sensorDetails(bystander));
      await visit.has("dialog", "Problems None is listed.");
      await visit.go("/problems", bystander);
      await visit.has("main", "Nothing here matches");
      await visit.go("/overview", bystander);
      assert.deepEqual(await visit.texts("#attention li"), []);
    }
  }

  await visit.go("/overview");
  assert.match(await page.innerText("#attention"), /\d KiB waiting/);
  await visit.go("/limits");
  assert.ok((await visit.column("Rules", "Limit")).includes("100B/h"));
});

pageTest("the suggestion follows a reload, and a copy fits the limits in force", async (visit, page) => {
  const { url, reload } = await startWithFile("--max-message-size 1Mi");
  await visit.openReal(`${url}#/limits`);
  await visit.shows("#suggestion", "--max-message-size 1Mi");
  await page.focus("#copy");
  await reload("--deny client:meter7");
  await visit.poll();
  await visit.shows("#suggestion", "--deny client:meter7");
  assert.deepEqual(await visit.texts(":focus"), ["Copy"]);

  // The page has not asked since this reload.
  await reload("--deny client:meter8");
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.click("#copy");
  await visit.shows("#copy", "Copied");
  assert.match(await page.evaluate(() => navigator.clipboard.readText()), /--deny client:meter8/);
});

pageTest("the warnings of a suggestion stand beside its button", async (visit, page) => {
  const { url, listen, file } = await startWithFile("# no limits");
  await publish(listen, { client: "cam", topic: "t", sizes: [20_000] });
  await reportWhen(url, report => report.by_address.length > 0);
  await visit.openReal(`${url}#/limits`);
  await visit.shows("#warnings", "WARNING: this file sets a first limit, but sizegate has watched for only");

  writeFileSync(file, "--deny client:meter7\n");
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.click("#copy");
  await visit.shows("#copy", "Copied");
  assert.ok(await visit.isLegible("#warnings", "this file would overwrite that edit"));
});

pageTest("a denial alone is enforced", async visit => {
  await visit.openReal((await startSizegate(broker, "--deny=client:meter7")).url);
  await visit.has("#state", "Limits Enforced no default, and 1 rule");
});

pageTest("a suggestion that has failed is loaded when sizegate returns", async (visit, page) => {
  await visit.open();
  visit.fault = route => route.abort();
  await visit.go("/limits");
  await visit.shows("#suggested", "sizegate does not answer.");
  assert.equal(await page.innerText("#suggestion"), "");
  visit.fault = undefined;
  await visit.refresh();
  await visit.shows("#suggestion", "--max-message-size 4Mi");
  await visit.has("#suggested", "from 14:10");
});

pageTest("a rare topic beside a busy one has no figure that looks exact", async (visit, page) => {
  const { url, listen } = await startSizegate(broker);
  const gateway = await publish(listen, { client: "gw", topic: "gw/busy", sizes: [9000] });
  const busy = messages("gw/busy", Array(3000).fill(2000));
  gateway.write(Buffer.concat([800, 400, 1200, 600, 1000].flatMap(size => [messages("gw/door", [size]), busy])));
  await reportWhen(url, report => report.sent.hour.messages === 15_006);
  await publish(listen, { client: "bell", topic: "gw/bell", sizes: [100] });
  await reportWhen(url, report => report.by_address.some(row => row.address === "gw/bell"));

  await visit.openReal(`${url}#/traffic?by=addresses&filter=gw/door`);
  assert.match((await visit.column("Addresses", "Largest")).join(), /^≥ /);
  await visit.go("/overview?details=address&name=gw/door");
  await visit.has("dialog", "Largest ≥ ");
  await visit.go("/traffic?by=addresses", "gw/busy");
  assert.deepEqual(await visit.column("Addresses", "Largest"), ["8.9 KiB"]);
  await visit.go("/traffic?by=addresses");
  assert.doesNotMatch(await page.innerText("main"), /≈ 0/);
  await visit.has("tr", "gw/bell < 1 % < 1 %", "gw/busy ≈");

  for (const view of ["/traffic?by=addresses&filter=gw/lock", "/overview?filter=gw/lock", "/overview?details=address&name=gw/lock"]) {
    await visit.go(view);
    await visit.has(view.includes("details") ? "dialog" : "main", "only sampled, so a rare address may have no row");
  }
});

pageTest("the first screen answers a search for a topic with its row and its senders", async visit => {
  const { url, listen } = await startSizegate(broker);
  for (const [client, topic] of [["meter1", "site/power"], ["meter2", "site/door"], ["meter3", "site/door"]]) {
    const socket = await publish(listen, { user: "sensor", client, topic, sizes: [9000] });
    socket.write(messages(`site/log/${client}`, [20_000]));
  }
  await reportWhen(url, report => report.sent.hour.messages === 6);
  await visit.openReal(`${url}#/overview?filter=site/door`);
  assert.deepEqual(await visit.texts("#busiest h2"), ["Matching addresses"]);
  assert.deepEqual(await visit.column("Matching addresses", "Address"), ["site/door"]);
  assert.deepEqual(await visit.column("Matching addresses", "Known senders"), ["sensor › meter2, sensor › meter3"]);
  await visit.go("/overview", "meter2");
  assert.deepEqual(await visit.texts("#busiest h2"), ["Busiest clients"]);
  await visit.go("/overview", "sensor");
  assert.deepEqual(await visit.texts("#busiest h2"), ["Busiest users"]);
});

pageTest("a long topic does not fill the table of addresses", async (visit, page) => {
  const { url, listen } = await startSizegate(broker);
  await publish(listen, { client: "cam", topic: "long/".repeat(60), sizes: [1] });
  await reportWhen(url, report => report.by_address.length > 0);
  await visit.openReal(`${url}#/traffic?by=addresses`);
  await visit.has("main", "long/l…");
  assert.doesNotMatch(await page.innerText("main"), /full/);
});

pageTest("refusals of two devices on different topics are those of several clients", async visit => {
  const { url, listen } = await startSizegate(broker, "--max-message-size=1Ki");
  for (const client of ["meter1", "meter2"]) await publish(listen, { user: "sensor", client, topic: client, sizes: [2000] });
  await reportWhen(url, report => report.attention[0]?.count === 2);
  await visit.openReal(url);
  await visit.has("#attention", "2 refused sensor (several clients)");
});
