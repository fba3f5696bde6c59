// Asks sizegate for its report again and again, and knows how old the latest one is.

/** @import { Report } from "./report.js" */

const POLL_SECONDS = 2;
const STALE_SECONDS = 10;
/** A stalled request is given up after this time, so that the next one can get through. */
const REQUEST_SECONDS = 15;
const NO_ANSWER = "sizegate does not answer.";

export const currentTime = () => Date.now() / 1000;

export class Feed {
  /** @type {Report | undefined} */
  report;
  answeredAt = 0;
  isPaused = false;
  #failure = "";
  #waitingSince = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #request = new AbortController();
  #onAnswer;

  /** @param {() => void} onAnswer is called after each request, also after a failed one */
  constructor(onAnswer) {
    this.#onAnswer = onAnswer;
  }

  get age() {
    return Math.max(0, currentTime() - this.answeredAt);
  }

  get isStale() {
    return this.age >= STALE_SECONDS;
  }

  /** Why no new report arrives; empty if all is well. */
  get failure() {
    if (this.isPaused || document.hidden) return "";
    return this.#failure || (currentTime() - this.#waitingSince >= STALE_SECONDS ? NO_ANSWER : "");
  }

  togglePause() {
    this.isPaused = !this.isPaused;
    this.restart();
  }

  /** Asks at once, or stops asking if the page is paused or hidden. */
  restart() {
    clearTimeout(this.#timer);
    this.#request.abort();
    this.#request = new AbortController();
    this.#waitingSince = currentTime();
    if (!this.isPaused && !document.hidden) void this.#poll();
  }

  async #poll() {
    const request = new AbortController();
    this.#request = request;
    const { report, failure } = await fetchReport("live.json?suggestion=no", request);
    if (request !== this.#request) return;
    this.#failure = failure ?? "";
    if (report) {
      this.report = report;
      this.answeredAt = currentTime();
      this.#waitingSince = this.answeredAt;
    }
    this.#timer = setTimeout(() => this.#poll(), POLL_SECONDS * 1000);
    this.#onAnswer();
  }
}

/** @type {(path: string, request?: AbortController) => Promise<{report?: Report, failure?: string}>} */
export async function fetchReport(path, request) {
  const { json, failure } = await fetchJson(path, "timeline", request);
  return { report: /** @type {Report | undefined} */ (json), failure };
}

/**
 * @param {string} path is relative, so that the page works below any path of a proxy
 * @param {string} key tells sizegate's answer from that of a proxy
 * @returns {Promise<{json?: unknown, failure?: string}>}
 */
export async function fetchJson(path, key, request = new AbortController()) {
  const timer = setTimeout(() => request.abort(), REQUEST_SECONDS * 1000);
  const foreign = { failure: "The answer is no report of this sizegate. If a proxy needs a login, reload the page." };
  try {
    // fetch refuses a URL with a password, which the page's own URL may have.
    const answer = await fetch(new URL(path, location.origin + location.pathname), { signal: request.signal });
    if (answer.status === 403) {
      return { failure: "The request was refused with HTTP 403. A proxy must send the header Host: localhost." };
    }
    if (!answer.ok) return { failure: `A proxy in front of sizegate answers with HTTP ${answer.status}.` };
    const json = await answer.json();
    return json?.[key] ? { json } : foreign;
  } catch (error) {
    return error instanceof SyntaxError ? foreign : { failure: NO_ANSWER };
  } finally {
    clearTimeout(timer);
  }
}
