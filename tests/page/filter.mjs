// The same filters against the page and against `sizegate top`.

/** @import { bestTable, findMatches, isExact } from "../../proxy/tools/top/page/filter.js" */
/** @import { Report } from "../../proxy/tools/top/page/report.js" */
/** @import { matchingRecords } from "../../proxy/tools/top/page/search.js" */
/** @import { View } from "../../proxy/tools/top/page/view.js" */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { broker, idle, pageTest, reportWhen } from "./browser.mjs";
import { publish } from "./mqtt.mjs";
import { PROGRAM, startSizegate } from "./processes.mjs";

/** @type {[user: string, client: string, topic: string, size: number][]} */
const SENDERS = [
  ["shop:app", "till", "orders/new", 1_000],
  ["media:app", "Tür", "video", 50_000],
  ["shop2:one", "pump", "flow/large", 900],
  ["shop2:one", "pump", "flow/small", 100],
  ["iot:sensor", "sensor-0701", "dump", 70_000],
  ["iot:sensor", "sensor-0702", "dump", 70_000],
  ["iot:sensor", "sensor-0800", "state/user:75", 100],
];
const FLAGS = [
  "--mqtt-vhost=username", "--max-message-size=64Ki", "--limit=vhost:shop=8Ki", "--rate=user:one=900msg/s", "--group=shop2/pumps=one",
];
/** Each table's title in `top`, its view and its label on the page, and the words that tell its rows apart. */
const TABLES = [
  ["USERS", "/traffic?by=users", "Users", "app media one sensor"],
  ["CLIENTS", "/traffic?by=clients", "Clients", "till Tür pump 0701 0702 0800"],
  ["ADDRESSES", "/traffic?by=addresses", "Addresses", "new video large small dump state"],
  ["LARGEST", "/traffic?by=largest", "Largest messages", ""],
  ["OVER THE LIMIT", "/refusals", "Refusals", "several"],
  ["RECORDS", "/refusals", "Records", ""],
  ["RULES", "/limits", "Rules", "limit rate"],
  ["PROBLEMS", "/problems", "Problems", "rejected"],
];
const EVERYTHING = TABLES.map(table => table[3]).filter(Boolean).join(" ");
const CASES = {
  "pump": "one pump large small rate",
  "one pump": "one pump large small rate",
  "group:shop2/pumps": "one pump large small rate",
  "TÜR": "app media Tür video",
  "shop": "app one till pump new large small limit rate",
  " Vhost: shop ": "app till new limit",
  "user:app, vhost:s*p": "app till new limit",
  "'user:app,vhost:shop'": "app till new limit",
  "\"vhost:shop\"": "app till new limit",
  "user:app": "app media till Tür new video limit",
  "vhost:shop=8Ki": "limit",
  "vhost:shop=": "limit",
  "user:7": "state",
  "sensor-07*": "sensor 0701 0702 dump several",
  "client:*-0*01": "sensor 0701 dump several",
  "0800": "sensor 0800 state",
  "address:+/new": "new limit",
  "address:dump/#": "dump several",
  "till shop": "app till new limit",
  "vhost:shop,till": "app till new limit",
  "rejected": "rejected",
  "peer:127.0.0.0/9": EVERYTHING,
  "peer:127.128.0.0/9": "",
  "peer:::/0": "",
  "client:app": "",
  "ensor*": "",
};

pageTest("a filter keeps the same rows on the page and in top", async visit => {
  const { url, listen } = await startSizegate(broker, ...FLAGS);
  for (const [user, client, topic, size] of SENDERS) await publish(listen, { user, client, topic, sizes: [size] });
  connect(Number(listen.split(":")[1]), "127.0.0.1").on("error", () => {}).resume().end("GET / HTTP/1.1\r\n\r\n");
  await reportWhen(url, report => report.sent.hour.messages === SENDERS.length && report.problems.length > 0);
  await visit.openReal(url);

  for (const [filter, expected] of Object.entries(CASES)) {
    const sections = execFileSync(PROGRAM, ["top", "--once", "--filter", filter, listen]).toString().split("\n\n");
    const found = [];
    for (const [title, view, label, words] of TABLES) {
      await visit.go(view, filter);
      const shown = await visit.texts(`table[aria-label="${label}"]:visible tbody tr`);
      const section = sections.find(text => text.startsWith(title)) ?? "";
      const printed = section.split("\n").slice(2).filter(line => !/^(Total|The records)/.test(line));
      /** @param {string[]} rows */
      const wordsIn = rows => words.split(" ").filter(word => word && rows.some(row => row.split(/[-\s/,()]/).includes(word)));
      assert.deepEqual([shown.length, wordsIn(shown)], [printed.length, wordsIn(printed)], `${filter} in ${label}`);
      found.push(...wordsIn(shown));
    }
    assert.equal(found.join(" "), expected, filter);
  }
});

pageTest("thousands of filters keep the same rows of one report on the page and in top", async (visit, page) => {
  const { report, filters, kept } = casesOfTop();
  // Drawing each table for each filter would take minutes, so the page's script hands out what the tables call.
  const html = await (await fetch(idle.url)).text();
  const body = html.replace("</script>", ";window.script = { view, findMatches, bestTable, isExact, matchingRecords };</script>");
  await page.route(idle.url, route => route.fulfill({ contentType: "text/html; charset=utf-8", body }));
  visit.report = report;
  await visit.open();

  // Playwright passes one text much faster than many small values.
  /** @type {Kept[]} */
  const shown = JSON.parse(await page.evaluate(keptOnPage, JSON.stringify({ report, filters })));
  assert.ok(filters.length >= 2000, `only ${filters.length} filters`);
  assert.deepEqual(Object.keys(shown[0]).sort(), Object.keys(kept[0]).sort());

  const differences = filters.flatMap((filter, at) => Object.keys(kept[at]).flatMap(table => {
    const [onPage, inTop] = [shown[at][table], kept[at][table]].map(rows => [...rows].sort().join(", "));
    return onPage === inTop ? [] : `${JSON.stringify(filter)} in ${table}: the page keeps [${onPage}], top keeps [${inTop}]`;
  }));
  assert.ok(!differences.length, `${differences.length} differences, such as:\n${differences.slice(0, 20).join("\n")}`);
});

/** @typedef {Record<string, string[]>} Kept The rows of each table, named as in `filter_cases.rs`. */

/** @returns {{report: Report, filters: string[], kept: Kept[]}} */
function casesOfTop() {
  const folder = mkdtempSync(`${tmpdir()}/sizegate-`);
  process.on("exit", () => rmSync(folder, { recursive: true }));
  const env = { ...process.env, SIZEGATE_TEST_FILTER_CASES: `${folder}/cases.json` };
  execFileSync("cargo", ["test", "--locked", "--workspace", "--quiet", "--lib", "page::filter_cases"], { env, encoding: "utf8" });
  return JSON.parse(readFileSync(env.SIZEGATE_TEST_FILTER_CASES, "utf8"));
}

/**
 * Runs in the page.
 * @param {string} json has a report and the filters
 */
function keptOnPage(json) {
  /** @type {{report: Report, filters: string[]}} */
  const { report, filters } = JSON.parse(json);
  /** @type {{view: View, findMatches: typeof findMatches, bestTable: typeof bestTable, isExact: typeof isExact}
   *   & {matchingRecords: typeof matchingRecords}} */
  const script = Reflect.get(window, "script");
  const paths = new Map();
  /** @type {(value: unknown, path: string) => void} */
  const addPaths = (value, path) => {
    if (typeof value !== "object" || value === null) return;
    paths.set(value, path.slice(1));
    for (const [key, inner] of Object.entries(value)) addPaths(inner, `${path}/${key}`);
  };
  addPaths(report, "");
  /** @param {object[]} rows */
  const pathsOf = rows => rows.map(row => paths.get(row));

  return JSON.stringify(filters.map(filter => {
    Object.assign(script.view, { filter, span: "day" });
    const matches = script.findMatches(report);
    const tables = /** @type {const} */ (["users", "clients", "addresses", "largest", "rules", "attention", "oversized", "problems"]);
    const lists = report.timeline.hour.flatMap(slot => [slot.senders, slot.receivers]).map(matches.inSlot);
    /** @param {View["way"]} way */
    const overOtherLimits = way => {
      script.view.way = way;
      return report[way].other_limits.flatMap((other, position) => other.day.clients.flatMap(sender => {
        const messages = matches.overOtherLimit(sender, position);
        return messages ? `${position} ${sender.name} ${messages}` : [];
      }));
    };
    return {
      ...Object.fromEntries(tables.map(table => [table, pathsOf(matches[table])])),
      timeline: pathsOf(lists.flatMap(({ users, clients }) => [...users, ...clients])),
      records: pathsOf(script.matchingRecords(report.records.records, filter)).map((path, rank) => `${rank} ${path}`),
      exact: pathsOf([...report.by_user, ...report.by_client, ...report.by_address].filter(script.isExact)),
      best_table: [script.bestTable(report, matches)],
      over_sent: overOtherLimits("sent"),
      over_received: overOtherLimits("received"),
    };
  }));
}
