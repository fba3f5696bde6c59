// Compares a filter with the terms of the report, as `tools/report/wanted.rs` does.

/** @import { RefusalRecord } from "./search.js" */
import { SELECTOR_KINDS, WORDS } from "./vocabulary.js";

const KINDS = SELECTOR_KINDS.join("|").toUpperCase();
/** The spaces of Rust, which differ from `\s` in two characters. */
const SPACE = String.raw`\p{White_Space}`;
const OUTER_SPACES = new RegExp(`^${SPACE}+|${SPACE}+$`, "gu");
const SELECTOR = new RegExp(`^${SPACE}*(${KINDS}):(.*)$`, "su");
const BEFORE_SELECTOR = new RegExp(`,(?=${SPACE}*(?:${KINDS}):)`, "u");
const BETWEEN_WORDS = new RegExp(`,|${SPACE}`, "u");

/** How well a filter matches. A better match has a higher number. */
export const MATCH = { missing: 0, partial: 1, exact: 2 };

/** @typedef {{text: string, words: string[]}[]} Wanted The parts of a filter, in capitals. A row has to match all of them. */

/** @param {string} text */
const trimmed = text => text.replace(OUTER_SPACES, "");

/**
 * A name may be copied from the page.
 * @type {(filter: string) => Wanted}
 */
export function parseFilter(filter) {
  const whole = unquoted(trimmed(filter.replaceAll(WORDS.AFTER_USER, " ")));
  const parts = whole ? whole.toUpperCase().split(BEFORE_SELECTOR) : [];
  return parts.map(text => ({ text, words: text.split(BETWEEN_WORDS).filter(word => word && word !== text) }));
}

/**
 * How well a filter matches, given the best match of each text. A name may contain spaces and commas, so a part
 * matches either as one text, or with each of its words.
 * @type {(wanted: Wanted, best: (text: string) => number) => number}
 */
export const judge = (wanted, best) => Math.min(MATCH.exact, ...wanted.map(({ text, words }) =>
  Math.max(best(text), words.length ? Math.min(...words.map(best)) : MATCH.missing)));

/** @type {(text: string, terms: string[]) => number} */
export const bestMatch = (text, terms) => terms.reduce((best, term) => Math.max(best, compareTerm(text, term)), MATCH.missing);

/** @type {(wanted: Wanted, terms: string[]) => number} */
export const compareTerms = (wanted, terms) => judge(wanted, text => bestMatch(text, terms));

/** @type {(kind: string, ...names: (string | undefined)[]) => string[]} */
export const termsOf = (kind, ...names) => names.flatMap(name => name === undefined ? [] : `${kind}:${name}`);

/**
 * `terms_of` in `tools/report/records.rs` has the same ones.
 * @param {RefusalRecord} record
 */
export const recordTerms = record => [
  termsOf("text", record.message_id, record.correlation_id, record.claimed_name), termsOf("peer", ipOf(record)),
  ...(/** @type {const} */ (["user", "client", "vhost", "group", "address"])).map(kind => termsOf(kind, record[kind])),
].flat();

/**
 * The IP address of a record, without its port.
 * @param {RefusalRecord} record
 */
export const ipOf = record => record.peer.replace(/^\[|(%\d+)?\]?:\d+$/g, "");

/**
 * The details show a selector as a shell's word, and it is copied with its quotation marks.
 * @type {(text: string) => string}
 */
function unquoted(text) {
  const [, , inner] = /^(["'])(.+)\1$/s.exec(text) ?? [];
  return inner?.replaceAll(String.raw`'\''`, "'") ?? text;
}

/**
 * Plain text matches any part of a term. A selector or a pattern has to match all of it, as in a rule.
 * @type {(text: string, term: string) => number}
 */
function compareTerm(text, term) {
  const kind = term.slice(0, term.indexOf(":")).toUpperCase();
  // A name may contain the separator that a filter has lost.
  const value = term.slice(term.indexOf(":") + 1).replaceAll(WORDS.AFTER_USER, " ").toUpperCase();
  const [, wanted, rest] = SELECTOR.exec(text) ?? [];
  const fits = wanted ? wanted === kind && fitsValue(kind, trimmed(rest), value) : fitsValue(kind, text, value);
  if (fits || text === value) return MATCH.exact;

  // A selector may also be a name such as `user:7`, or a part of a pasted rule.
  const mayBeInside = !wanted || kind !== "TEXT" || text.includes("=");
  return value.endsWith(text) || (mayBeInside && value.includes(text)) ? MATCH.partial : MATCH.missing;
}

/** @type {(kind: string, pattern: string, value: string) => boolean} */
function fitsValue(kind, pattern, value) {
  if (kind === "PEER" && pattern.includes("/")) return pattern === value || isInNetwork(pattern, value);
  if (kind !== "ADDRESS" && kind !== "VHOST") return fitsPattern(pattern, value);

  const path = pattern.replaceAll("%2F", "/");
  return [path, path.replace(/[/.]#$/, "")].some(form => fitsPattern(form.replace(/[#+]/g, "*"), value.replaceAll("%2F", "/")));
}

/**
 * Whether a pattern matches a whole text. `*` stands for any characters.
 * @type {(pattern: string, text: string) => boolean}
 */
function fitsPattern(pattern, text) {
  const [start, ...pieces] = pattern.split("*");
  const end = pieces.pop();
  if (end === undefined) return text === start;

  let at = start.length;
  for (const piece of pieces) {
    if (!text.includes(piece, at)) return false;
    at = text.indexOf(piece, at) + piece.length;
  }
  return text.startsWith(start) && text.slice(at).endsWith(end);
}

/** @type {(network: string, address: string) => boolean} */
function isInNetwork(network, address) {
  const [, first = "", length = ""] = /^(.*)\/(\d+)$/.exec(network) ?? [];
  const [own, other] = [first, address].map(bitsOf);
  const isValid = own !== "" && Number(length) <= own.length && length.length <= String(own.length).length;
  return isValid && own.length === other.length && other.startsWith(own.slice(0, Number(length)));
}

/**
 * An IP address in binary digits; empty for any text that a rule would not accept as one.
 * @type {(address: string) => string}
 */
const bitsOf = address => address.includes(":") ? ipv6Bits(address) : ipv4Bits(address);

/** @param {string} address */
function ipv4Bits(address) {
  const numbers = address.split(".");
  const isValid = numbers.length === 4 && numbers.every(number => /^(0|[1-9]\d*)$/.test(number) && Number(number) < 256);
  return isValid ? numbers.map(number => Number(number).toString(2).padStart(8, "0")).join("") : "";
}

/** @param {string} address */
function ipv6Bits(address) {
  /** @param {string} group may be an IPv4 address, as in `::ffff:10.0.0.1` */
  const groupBits = group => /^[\dA-F]{1,4}$/.test(group) ? parseInt(group, 16).toString(2).padStart(16, "0") : ipv4Bits(group);
  const halves = address.split("::").map(half => half ? half.split(":").map(groupBits) : []);
  // An IPv4 address can only come last.
  if (halves.length > 2 || halves.flat().includes("") || /\..*:/.test(address)) return "";

  const [head, tail] = halves.map(groups => groups.join(""));
  if (tail === undefined) return head.length === 128 ? head : "";
  return head.length + tail.length < 128 ? head.padEnd(128 - tail.length, "0") + tail : "";
}
