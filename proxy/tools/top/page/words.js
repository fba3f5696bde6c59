// Numbers, sizes and times as text.

/** @import { ClientName, Group, Report } from "./report.js" */
import { OUTAGES, SPAN_SECONDS, WORDS } from "./vocabulary.js";

/** @typedef {keyof Report["covered_seconds"]} Span */
/**
 * What the rows of clients, messages and slots say about their client.
 * @typedef {Pick<ClientName, "name"> & Partial<Pick<ClientName, "user" | "client" | "vhost"> & Pick<Group, "vhosts">>} ClientNames
 */

const NUMBER = new Intl.NumberFormat("en");
const BINARY_UNITS = [" bytes", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"];
const DECIMAL_UNITS = [" bytes", " kB", " MB", " GB", " TB", " PB", " EB"];
const LIMIT_UNITS = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, GB: 1e9, MB: 1e6, kB: 1e3 };

/** @param {number} number */
export const count = number => NUMBER.format(number);

/** @type {(number: number, noun: string, plural?: string) => string} */
export const counted = (number, noun, plural = `${noun}s`) => `${count(number)} ${number === 1 ? noun : plural}`;

/**
 * Rounds up, so that a message over its limit never looks equal to it.
 * @param {number} number
 * @param {number} step
 * @param {string[]} units
 */
function scaled(number, step, units) {
  let unit = 0;
  while (number >= step && unit < units.length - 1) {
    number /= step;
    unit++;
  }
  return Math.ceil(number * 10) / 10 + units[unit];
}

/** @param {number} number */
export const shortCount = number => scaled(number, 1000, ["", "k", "M", "G", "T"]);

/** @param {number} number */
export const bytes = number => scaled(number, 1024, BINARY_UNITS);

/** @param {number} number */
export const shortBytes = number => bytes(Math.ceil(number)).replace("bytes", "B");

/** @param {number} rate */
export const byteRate = rate => `${shortBytes(rate)}/s`;

/** @param {number} rate */
export const messageRate = rate => count(rate < 10 ? Number(rate.toPrecision(rate < 1 ? 1 : 2)) : Math.round(rate));

/**
 * A limit is never rounded. It gets the unit in which it is shortest, which is usually the one that was typed.
 * @param {number} limit
 */
export function limitText(limit) {
  if (!limit) return "none";
  const [shortest] = Object.entries(LIMIT_UNITS)
    .filter(([, size]) => limit >= size && (limit * 10) % size === 0)
    .map(([unit, size]) => ({ unit, digits: count(limit / size) }))
    .sort((one, other) => one.digits.length - other.digits.length);
  return shortest ? `${shortest.digits} ${shortest.unit}` : `${count(limit)} bytes`;
}

/**
 * A size in the units of its limit. A refused message of 19.6 KiB would seem to fit into 20 kB.
 * @param {number} size
 */
export const sizeBeside = (size, limit = 0) => !limit || limitText(limit).endsWith("iB") ? bytes(size) : scaled(size, 1000, DECIMAL_UNITS);

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86_400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86_400)} days`;
}

/** @param {number} seconds */
export const ago = seconds => `${duration(seconds)} ago`;

/** @type {(kind: string, seconds: number) => string} The age of a problem. */
export const ageText = (kind, seconds) => OUTAGES.includes(kind) ? `for ${duration(seconds)}` : ago(seconds);

/** @param {number} time in seconds since 1970 */
export const timeOfDay = time => new Date(time * 1000).toTimeString().slice(0, 8);

/** @param {string} timestamp as in the log */
export function dayAndTime(timestamp) {
  const time = new Date(timestamp);
  return `${time.toLocaleDateString("en", { month: "short", day: "numeric" })}, ${timeOfDay(time.getTime() / 1000)}`;
}

/** @param {number} time in seconds since 1970 */
export const minuteOfDay = time => timeOfDay(time).slice(0, 5);

/**
 * The time that the counts of a span cover, as part of a sentence.
 * @type {(report: Report, span: Span) => string}
 */
export const period = (report, span) => isCut(report, span) ? `since ${minuteOfDay(report.started_at)}` : `in the last ${span}`;

/**
 * Whether sizegate has started within a span.
 * @type {(report: Report, span: Span) => boolean}
 */
export const isCut = (report, span) => report.uptime_seconds < SPAN_SECONDS[span];

/**
 * The user and the id of a client, or else its only name.
 * @type {(row: ClientNames) => string[]}
 */
export const nameParts = ({ name, user }) => user && name.startsWith(`${user} `) ? [user, name.slice(user.length + 1)] : [name];

/** @param {ClientNames} row */
export const clientText = row => nameParts(row).join(WORDS.AFTER_USER);

/** @param {string[]} names */
export const listed = names => names.slice(0, 5).join(", ") + (names.length > 5 ? ", …" : "");

/** @param {string} text */
export const capitalized = text => text.charAt(0).toUpperCase() + text.slice(1);

/**
 * A dry run refuses nothing.
 * @type {(report: Report | undefined, tab: string) => string}
 */
export const tabName = (report, tab) => tab === "refusals" && report?.dry_run ? "Over limit" : capitalized(tab);
