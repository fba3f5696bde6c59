// The program's page in Chromium. The page's clock stands still until a test advances it.

/** @import { Page, Route } from "playwright-core" */
/** @import { Report } from "../../proxy/tools/top/page/report.js" */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { answerTo } from "./answers.mjs";
import { busySite } from "./busy-site.mjs";
import { startBroker } from "./mqtt.mjs";
import { startSizegate, stopAll } from "./processes.mjs";
import { requireTool } from "./tools.mjs";

/** Only a failing test waits so long. */
export const DEADLINE_MS = 180_000;
export const LAPTOP = { width: 1366, height: 768 };
export const PHONE = { width: 390, height: 800 };
/** A fragment for each table of the tabs. */
export const VIEWS = [
  "/overview", "/traffic", "/traffic?by=clients", "/traffic?by=addresses", "/traffic?by=largest",
  "/refusals", "/limits", "/problems",
];

/** @type {typeof import("playwright-core")} */
const { chromium } = requireTool("playwright-core");
const browser = await chromium.launch({
  executablePath: process.env.SIZEGATE_TEST_CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"]).toString().trim(),
  args: ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"],
});
export const { port: broker } = await startBroker();
/** A sizegate without limits and without clients. */
export const idle = await startSizegate(broker);
after(async () => {
  stopAll();
  await browser.close();
});

/** @type {Page | undefined} A new window costs more than most tests, so a test that has passed leaves its own to the next. */
let spare;

/**
 * A test that opens the page anew. It also fails on a script's error, or on a violation of the page's policy.
 * @param {string} name
 * @param {(visit: Visit, page: Page) => Promise<void>} body
 */
export function pageTest(name, body) {
  void test(name, { timeout: 3 * DEADLINE_MS }, async () => {
    const page = spare ?? await openWindow();
    spare = undefined;
    await page.setViewportSize(LAPTOP);
    await page.emulateMedia({ colorScheme: "light" });
    await page.mouse.move(0, 0);
    await page.clock.setSystemTime("2030-01-01T14:10:30Z");
    const fault = new Promise((_, fail) => {
      page.on("pageerror", fail);
      page.on("console", line => line.text().includes("Content Security Policy") && fail(new Error(line.text())));
    });
    await Promise.race([fault, body(new Visit(page), page)]);
    for (const event of ["pageerror", "console", "request"]) page.removeAllListeners(event);
    // Unlike about:blank, a page of the same site needs no new process.
    await page.goto(`${idle.url}missing`);
    await page.unrouteAll({ behavior: "ignoreErrors" });
    spare = page;
  });
}

async function openWindow() {
  const page = await browser.newPage({ timezoneId: "UTC" });
  page.setDefaultTimeout(DEADLINE_MS);
  await page.clock.install({ time: "2030-01-01T13:00:00Z" });
  await page.clock.pauseAt("2030-01-01T14:00:00Z");
  await page.addInitScript(recordRequests);
  return page;
}

/** Runs in the page, so that a test knows at once whether a request has begun. */
function recordRequests() {
  const original = fetch;
  /** @type {string[]} */
  const requests = [];
  Object.assign(window, { requests });
  window.fetch = (url, options) => {
    requests.push(String(url).replace(location.origin, ""));
    return original(url, options);
  };
}

const POLL_MS = 100;

/** @type {(url: string, isReady: (report: Report) => boolean) => Promise<Report>} */
export async function reportWhen(url, isReady) {
  const deadline = performance.now() + DEADLINE_MS;
  for (;;) {
    assert.ok(performance.now() < deadline, `no report satisfies ${isReady}`);
    const report = await (await fetch(`${url}live.json?suggestion=no`)).json();
    if (isReady(report)) return report;
    await setTimeout(POLL_MS);
  }
}

export class Visit {
  report = busySite();
  /** @type {((route: Route) => unknown) | undefined} Answers instead of the report. */
  fault;

  /** @param {Page} page */
  constructor(page) {
    this.page = page;
  }

  /** Opens the program's page with the made-up report. */
  async open(fragment = "") {
    await this.page.route("**/live.json*", route => this.fault ? this.fault(route) : route.fulfill({ json: this.report }));
    await this.page.route("**/page.json*", async route =>
      this.fault ? this.fault(route) : route.fulfill({ contentType: "application/json", body: await answerTo(route.request().url(), this.report) }));
    await this.openReal(`${idle.url}#${fragment}`);
  }

  /** @param {string} url */
  async openReal(url) {
    await this.page.goto(url);
    await this.shows("#freshness", /live|outage|no figures/);
  }

  /** @param {string} fragment */
  async go(fragment, filter = "") {
    if (filter) fragment += `${fragment.includes("?") ? "&" : "?"}${new URLSearchParams({ filter })}`;
    await this.page.evaluate(hash => location.hash === hash || new Promise(done => {
      addEventListener("hashchange", () => done(true), { once: true });
      location.hash = hash;
    }), `#${fragment}`);
    await this.settle();
  }

  /** Waits until the page has the answer to the latest choice, or knows that it gets none. */
  settle = () => this.page.locator("body[aria-busy=true]").waitFor({ state: "detached" });

  /** Waits until the page has drawn the made-up report anew. */
  async refresh() {
    this.report.version += "+";
    await this.page.clock.runFor(2000);
    await this.shows("footer", this.report.version);
  }

  /** Waits until the page has drawn a new report of the program. */
  async poll() {
    const before = await this.page.innerText("#freshness");
    await this.page.clock.runFor(2000);
    await this.page.locator("#freshness", { hasNotText: before }).waitFor();
  }

  /** @type {(selector: string, text: string | RegExp) => Promise<void>} Waits for a text. */
  shows = (selector, text) => this.page.locator(selector, { hasText: text }).waitFor();

  /** @type {(selector: string) => Promise<string[]>} */
  texts = async selector => {
    await this.settle();
    return (await this.page.locator(selector).allInnerTexts()).map(text => text.replace(/\s+/g, " ").trim());
  };

  /** @type {(selector: string, ...parts: string[]) => Promise<void>} Asserts that these texts are there now. */
  has = async (selector, ...parts) => {
    const text = (await this.texts(`${selector}:visible`)).join("\n");
    for (const part of parts) assert.ok(text.includes(part), `“${part}” is missing in: ${text}`);
  };

  /** @type {(selector: string, text: string) => Promise<boolean>} Whether nothing cuts or covers the end of a text. */
  isLegible = (selector, text) => this.page.locator(`${selector}:visible`).evaluate((element, wanted) => {
    element.scrollIntoView({ block: "center", inline: "nearest" });
    element.closest(".table")?.scrollTo({ left: 0 });
    const nodes = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
    while (nodes.nextNode()) {
      const end = (nodes.currentNode.nodeValue ?? "").indexOf(wanted) + wanted.length;
      if (end < wanted.length) continue;
      const last = new Range();
      last.setStart(nodes.currentNode, end - 1);
      last.setEnd(nodes.currentNode, end);
      const { x, y, width, height } = last.getBoundingClientRect();
      return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    }
    return false;
  }, text);

  /** @type {(table: string, heading: string) => Promise<string[]>} */
  column = (table, heading) => this.texts(`table[aria-label="${table}"]:visible td[data-key="${heading}"]`);

  /** @type {() => Promise<string[]>} */
  requests = () => this.page.evaluate("requests");
}
