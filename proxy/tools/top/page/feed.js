// Asks sizegate the page's question again and again, and knows how old the latest answer is.

/** @import { Answer } from "./answer.js" */
import { currentTime } from "./times.js";
import { question, tabQuestion, view } from "./view.js";

/** @typedef {{answer: Answer, question: string, at: number}} Answered `at` is in seconds since 1970. */

const POLL_SECONDS = 2;
export const STALE_SECONDS = 10;
/** A stalled request is given up after this time, so that the next one can get through. */
const REQUEST_SECONDS = 15;
const CHEAP_SECONDS = 0.05;
const TYPING_PAUSE_SECONDS = 0.4;
const NO_ANSWER = "sizegate does not answer.";

export class Feed {
  isPaused = false;
  /** @type {Answered | undefined} */
  #latest;
  /** @type {Answered | undefined} A paused page keeps it while details are opened. */
  #forTabs;
  /** @type {Answered | undefined} The answer at the moment of the pause. The reader can return to it. */
  #paused;
  /** The time that the latest answer took. */
  #costSeconds = 0;
  /** @type {string | undefined} The question of the latest request. */
  #asked;
  #isWaiting = false;
  #failure = "";
  #waitingSince = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #request = new AbortController();
  #onAnswer;

  /** @param {(isRefresh: boolean) => void} onAnswer is called after each request, also after a failed one */
  constructor(onAnswer) {
    this.#onAnswer = onAnswer;
  }

  /** The answer for the tabs. */
  get tabs() {
    return this.#paused?.question === tabQuestion() ? this.#paused : this.#forTabs;
  }

  /** The answer with the details that are open. */
  get details() {
    return view.details && this.#latest?.question === question() ? this.#latest : undefined;
  }

  /** Whether the reader's latest choice has no answer yet. */
  get isBehind() {
    return this.tabs?.question !== tabQuestion() || (view.details !== "" && !this.details);
  }

  get isBusy() {
    return this.isBehind && (this.#isWaiting || this.#asked !== question());
  }

  /** Why no new answer arrives; empty if all is well. */
  get failure() {
    if (document.hidden || (this.isPaused && !this.isBehind)) return "";
    return this.#failure || (currentTime() - this.#waitingSince >= STALE_SECONDS ? NO_ANSWER : "");
  }

  togglePause() {
    this.#forTabs = this.tabs;
    this.isPaused = !this.isPaused;
    this.#paused = this.isPaused ? this.#forTabs : undefined;
    this.restart();
  }

  /** Asks at once, or stops asking if the page is paused or hidden. */
  restart() {
    clearTimeout(this.#timer);
    this.#request.abort();
    this.#request = new AbortController();
    this.#isWaiting = false;
    this.#waitingSince = currentTime();
    this.#askIfDue();
  }

  /** Asks after another choice. While the reader types, a large site is asked only in a pause. */
  follow() {
    if (this.#isWaiting || !this.isBehind || this.#asked === question()) return;
    if (this.isPaused) this.#waitingSince = currentTime();

    const isTyping = document.activeElement?.id === "filter";
    if (!isTyping || this.#costSeconds < CHEAP_SECONDS) return this.#askIfDue();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#askIfDue(), TYPING_PAUSE_SECONDS * 1000);
  }

  #askIfDue() {
    clearTimeout(this.#timer);
    if (!document.hidden && (!this.isPaused || this.isBehind)) void this.#poll();
  }

  async #poll() {
    const request = new AbortController();
    const [asked, forTabs, began] = [question(), tabQuestion(), currentTime()];
    this.#request = request;
    this.#asked = asked;
    this.#isWaiting = true;
    const { json, failure } = await fetchJson(`page.json${asked}`, "overview", request);
    if (request !== this.#request) return;

    this.#isWaiting = false;
    this.#failure = failure ?? "";
    const isRefresh = !json || asked === this.#latest?.question;
    if (json) {
      this.#costSeconds = currentTime() - began;
      this.#waitingSince = currentTime();
      this.#latest = { answer: /** @type {Answer} */ (json), question: asked, at: currentTime() };
      if (!this.isPaused || this.#forTabs?.question !== forTabs) this.#forTabs = { ...this.#latest, question: forTabs };
    }
    this.#timer = setTimeout(() => this.#askIfDue(), POLL_SECONDS * 1000);
    this.#onAnswer(isRefresh);
  }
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
