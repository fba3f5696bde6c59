// Finds records of refusals. A report has only the newest ones, so sizegate searches the others.

/** @import { FoundRecords, Report } from "./report.js" */
import { keepingSelection } from "./dom.js";
import { fetchJson } from "./feed.js";
import { MATCH, compareTerms, parseFilter, recordTerms } from "./terms.js";
import { redraw } from "./view.js";

/**
 * The fields of the log line `message refused`. A record may have further ones.
 * @typedef {{timestamp: string, messages: number, connection: number, peer: string, direction: string, verdict: string}
 *   & {size?: number, size_is_lower_bound?: boolean, limit?: number, rule: string, reason?: string}
 *   & Partial<Record<"vhost" | "user" | "group" | "client" | "claimed_name" | "address" | "message_id" | "correlation_id", string>>
 * } RefusalRecord
 */

/** @typedef {{records: RefusalRecord[], answer?: FoundRecords}} KnownRecords `answer` is missing until all records have been searched. */

export class RecordSearch {
  /** @type {FoundRecords | undefined} */
  #found;
  /** @type {{filter: string, report: Report} | undefined} */
  #asked;
  #isWaiting = false;

  /**
   * The matches that the page has now. If sizegate may have more, it asks, and the page is drawn again.
   * @type {(report: Report, filter: string) => KnownRecords}
   */
  find(report, filter) {
    const newest = report.records;
    if (!filter || newest.matches === newest.records.length) return { records: matchingRecords(newest.records, filter), answer: newest };

    // One request at a time is enough for a reader who is still typing.
    if (!this.#isWaiting && (this.#asked?.filter !== filter || this.#asked.report !== report)) void this.#ask(report, filter);
    if (this.#found?.filter === filter) return { records: matchingRecords(this.#found.records, filter), answer: this.#found };

    const all = /** @type {RefusalRecord[]} */ ([...this.#found?.records ?? [], ...newest.records]);
    const distinct = [...new Map(all.map(record => [JSON.stringify(recordKey(record)), record])).values()];
    distinct.sort((one, other) => Date.parse(other.timestamp) - Date.parse(one.timestamp));
    return { records: matchingRecords(distinct, filter) };
  }

  /** @type {(report: Report, filter: string) => Promise<void>} */
  async #ask(report, filter) {
    this.#asked = { filter, report };
    this.#isWaiting = true;
    const { json } = await fetchJson(`records.json?${new URLSearchParams({ filter })}`, "complete_since");
    this.#isWaiting = false;
    this.#found = /** @type {FoundRecords | undefined} */ (json) ?? this.#found;
    keepingSelection(redraw);
  }
}

/**
 * The count of the latest record can still grow.
 * @param {RefusalRecord} record
 */
export const recordKey = record => [record.timestamp, record.connection, record.address, record.message_id, record.correlation_id, record.size];

/**
 * Exact matches come first, and otherwise the order stays.
 * @type {(records: object[], filter: string) => RefusalRecord[]}
 */
export function matchingRecords(records, filter) {
  const wanted = parseFilter(filter);
  return /** @type {RefusalRecord[]} */ (records).map(record => ({ record, quality: compareTerms(wanted, recordTerms(record)) }))
    .filter(({ quality }) => quality !== MATCH.missing)
    .sort((one, other) => other.quality - one.quality)
    .map(({ record }) => record);
}
