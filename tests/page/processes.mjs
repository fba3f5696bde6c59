// The programs that the tests start. They end with the tests at the latest.

/** @import { ChildProcess, ChildProcessWithoutNullStreams } from "node:child_process" */
import { spawn } from "node:child_process";
import { resolve } from "node:path";

const BUILD = resolve(process.env.CARGO_TARGET_DIR ?? "target", "debug");
export const PROGRAM = process.env.SIZEGATE_TEST_PROGRAM ?? `${BUILD}/sizegate`;
export const DEMO = `${BUILD}/examples/demo`;

/** @type {ChildProcess[]} */
const children = [];
export const stopAll = () => children.forEach(child => child.kill());
process.on("exit", stopAll);

/** @type {(program: string, words: string[], env?: NodeJS.ProcessEnv) => ChildProcessWithoutNullStreams} */
export function run(program, words, env) {
  const child = spawn(program, words, { env: { ...process.env, ...env } });
  children.push(child);
  return child;
}

/**
 * Starts a program, and waits until its output matches.
 * @type {(program: string, words: string[], ready: RegExp) => Promise<{child: ChildProcess, match: string[]}>}
 */
export const start = (program, words, ready) => new Promise((done, fail) => {
  const child = run(program, words);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", text => {
      output += text;
      const match = ready.exec(output);
      if (match) done({ child, match });
    });
  }
  child.on("error", fail);
  child.on("close", () => fail(new Error(`${program} has ended: ${output}`)));
});

/**
 * @param {number} broker is a port
 * @param {string[]} flags
 */
export async function startSizegate(broker, ...flags) {
  const usual = ["--listen=127.0.0.1:0", "--live=127.0.0.1:0", "--admin=off", "--log-format=json"];
  if (!flags.some(flag => flag.startsWith("--drain-timeout"))) usual.push("--drain-timeout=0s");
  const { child, match } = await start(PROGRAM, [...usual, `--upstream=127.0.0.1:${broker}`, ...flags], /^.*"listening".*\n/m);
  /** @type {{listen: string, live: string}} */
  const { listen, live } = JSON.parse(match[0]);
  return { child, listen, live, url: `http://${live}/` };
}
