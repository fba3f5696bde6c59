// The same filters against the page and against `sizegate top`.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { connect } from "node:net";
import { broker, pageTest, reportWhen } from "./browser.mjs";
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
