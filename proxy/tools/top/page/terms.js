// Compares a filter with the terms of the report, as `tools/top/filter.rs` does.

import { AFTER_USER } from "./words.js";

/** `document.rs` inserts the kinds of selectors, as alternatives of a pattern. */
const KINDS = "/* KINDS */".toUpperCase();
const SELECTOR = new RegExp(`^\\s*(${KINDS}):(.*)$`, "s");

/**
 * The parts of a filter, in capitals. A row has to match all of them. A name may be copied from the page.
 * @type {(filter: string) => string[]}
 */
export function selectorsOf(filter) {
  const text = unquoted(filter.trim()).replaceAll(AFTER_USER, " ");
  return text ? text.toUpperCase().split(new RegExp(`,(?=\\s*(?:${KINDS}):)`)) : [];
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
  const value = term.slice(kind.length + 1).toUpperCase();
  const [, wanted, rest] = SELECTOR.exec(selector) ?? [];
  // A selector may also be a name such as `user:7`, or the start of a pasted rule.
  if (value.includes(selector) && (!wanted || kind !== "TEXT" || selector.includes("="))) return true;
  // It may be a pasted rule with its size.
  if (wanted && wanted !== kind) return value.endsWith(selector);

  const pattern = wanted ? rest.trim() : selector;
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
  const [, first = "", length] = /^(.*)\/(\d+)$/.exec(network) ?? [];
  const [own, other] = [first, address].map(bitsOf);
  return own !== "" && own.length === other.length && Number(length) <= own.length && other.startsWith(own.slice(0, Number(length)));
}

/**
 * An IP address in binary digits; empty for any other text.
 * @type {(address: string) => string}
 */
function bitsOf(address) {
  /** @type {(numbers: string[], base: number, width: number) => string} */
  const bits = (numbers, base, width) => numbers.map(number => parseInt(number, base).toString(2).padStart(width, "0")).join("");
  if (/^\d+(\.\d+){3}$/.test(address)) return bits(address.split("."), 10, 8);
  if (!/^[\dA-F]*(:[\dA-F]*){2,7}$/.test(address)) return "";

  const [head, tail] = address.split("::").map(half => bits(half ? half.split(":") : [], 16, 16));
  return tail === undefined ? head : head.padEnd(128 - tail.length, "0") + tail;
}
