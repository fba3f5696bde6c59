// Compares a filter with the terms of the report, as `tools/top/filter.rs` does.

import { AFTER_USER } from "./words.js";

/** `document.rs` inserts the kinds of selectors, as alternatives of a pattern. */
const KINDS = "/* KINDS */".toUpperCase();
/** The spaces of Rust, which differ from `\s` in two characters. */
const SPACE = String.raw`\p{White_Space}`;
const OUTER_SPACES = new RegExp(`^${SPACE}+|${SPACE}+$`, "gu");
const SELECTOR = new RegExp(`^${SPACE}*(${KINDS}):(.*)$`, "su");
const BEFORE_SELECTOR = new RegExp(`,(?=${SPACE}*(?:${KINDS}):)`, "u");

/** @param {string} text */
const trimmed = text => text.replace(OUTER_SPACES, "");

/**
 * The parts of a filter, in capitals. A row has to match all of them. A name may be copied from the page.
 * @type {(filter: string) => string[]}
 */
export function selectorsOf(filter) {
  const text = unquoted(trimmed(filter.replaceAll(AFTER_USER, " ")));
  return text ? text.toUpperCase().split(BEFORE_SELECTOR) : [];
}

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
 * @type {(selector: string, term: string) => boolean}
 */
export function matchesTerm(selector, term) {
  const kind = term.slice(0, term.indexOf(":")).toUpperCase();
  // A name may contain the separator that a filter has lost.
  const value = term.slice(kind.length + 1).replaceAll(AFTER_USER, " ").toUpperCase();
  const [, wanted, rest] = SELECTOR.exec(selector) ?? [];
  // A selector may also be a name such as `user:7`, or the start of a pasted rule.
  if (value.includes(selector) && (!wanted || kind !== "TEXT" || selector.includes("="))) return true;
  // It may be a pasted rule with its size.
  if (wanted && wanted !== kind) return value.endsWith(selector);

  const pattern = wanted ? trimmed(rest) : selector;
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
