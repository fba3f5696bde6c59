// The program's answers to the page's questions about a made-up report. A unit test in `page/made_up.rs` makes them.

/** @import { Report } from "../../proxy/tools/top/page/report.js" */
import { createInterface } from "node:readline";
import { run } from "./processes.mjs";

const words = ["test", "--locked", "--workspace", "--quiet", "--lib", "page::made_up", "--", "--nocapture"];
const child = run("cargo", words, { SIZEGATE_TEST_ANSWER: "1" });
/** @type {PromiseWithResolvers<string>[]} */
const waiting = [];
let errors = "";
child.stderr.on("data", text => { errors += text; });
child.on("close", () => waiting.forEach(({ reject }) => reject(new Error(errors))));
createInterface(child.stdout).on("line", line => {
  if (line.startsWith("answer: ")) waiting.shift()?.resolve(line.slice("answer: ".length));
});

/** @type {(url: string, report: Report) => Promise<string>} */
export function answerTo(url, report) {
  const { pathname, search } = new URL(url);
  waiting.push(Promise.withResolvers());
  child.stdin.write(`${JSON.stringify([pathname + search, report])}\n`);
  return waiting[waiting.length - 1].promise;
}
