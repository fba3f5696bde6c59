// Finds the rows of each table that match the filter. Most rows have only some of a client's names, so a row also
// matches if it belongs to a client that does: a client id finds its user, its refusals and its rule.

/** @import { Busy, Group, Message, Report } from "./report.js" */
import { note, tag } from "./dom.js";
import { link, view } from "./view.js";

/** @typedef {ReturnType<typeof findMatches>} Matches */

export const isFiltered = () => view.filter.trim() !== "";

/** @type {<Row>(rows: Row[], indexes?: number[]) => Row[]} */
export const rowsAt = (rows, indexes = []) => indexes.map(index => rows[index]);

/** @param {Report} report */
export function findMatches(report) {
  const wanted = view.filter.trim().toUpperCase();
  /** @param {(string | null | undefined)[]} texts */
  const has = (...texts) => !wanted || texts.some(text => text?.toUpperCase().includes(wanted));
  /** @param {Message} row */
  const hasMessage = row => has(row.name, row.vhost, row.peer, row.address);
  /** @param {Group} row */
  const hasAddress = row => has(row.sent.largest_address, row.received.largest_address,
    ...rowsAt(report.oversized, row.refusals).map(refusal => refusal.address));

  const named = new Set(report.by_client.filter(row => has(row.name, ...row.vhosts, row.from)));
  /** @type {<Value>(values: (client: Group) => Value | Value[]) => Set<Value>} */
  const ofNamed = values => new Set([...named].flatMap(values));
  const theirRefusals = ofNamed(row => row.refusals);
  const theirProblems = ofNamed(row => row.problems);
  const theirAddresses = ofNamed(row => row.sent.largest_address);

  const oversized = report.oversized.filter((row, index) => hasMessage(row) || theirRefusals.has(index));
  /** @param {{refusals?: number[]}} row */
  const hasRefusal = row => rowsAt(report.oversized, row.refusals).some(refusal => oversized.includes(refusal));
  const problems = report.problems
    .filter((row, index) => has(row.client, row.peer, row.kind, row.text) || theirProblems.has(index));
  const addresses = report.by_address
    .filter(row => has(row.address, ...row.users, ...row.vhosts) || theirAddresses.has(row.address) || hasRefusal(row));
  const clients = report.by_client.filter(row => named.has(row) || hasAddress(row));
  const owners = new Set(clients.map(row => row.user));
  const senders = new Set(addresses.filter(row => has(row.address)).flatMap(row => row.users));
  const users = report.by_user.filter(row =>
    has(row.name, ...row.vhosts) || hasAddress(row) || hasRefusal(row) || owners.has(row.user) || senders.has(row.name));

  const groups = [...users, ...clients];
  const limited = [...groups.flatMap(row => [row.sent, row.received]), ...addresses, ...oversized];
  const theirRules = new Set(limited.map(row => row.rule));
  const rules = report.rules.filter(row => !row.is_duplicate && (has(row.rule) || theirRules.has(row.rule)));
  const found = new Set([...groups, ...rules]);
  const attention = report.attention.filter(item => {
    if (has(item.name)) return true;
    // The refusals of a user do not concern each of its clients.
    if (item.refusals) return hasRefusal(item);
    if (item.problems) return rowsAt(report.problems, item.problems).some(row => problems.includes(row));
    return item.row && found.has(report[item.row.table][item.row.index]);
  });

  const userNames = new Set(users.map(row => row.name));
  const clientNames = new Set(clients.map(row => row.name));
  /**
   * The matching names of a slot. Their rows may be gone.
   * @param {{users: Busy[], clients: Busy[]}} names
   */
  const inSlot = names => {
    const busy = names.clients.filter(row => has(row.name, row.vhost, row.peer) || clientNames.has(row.name));
    /** @param {Busy} user */
    const hasUser = ({ name }) => has(name) || userNames.has(name) || busy.some(client => client.user === name);
    return { clients: busy, users: names.users.filter(hasUser) };
  };
  const largest = report.largest.filter(hasMessage);
  return { users, clients, addresses, largest, oversized, problems, rules, attention, inSlot };
}

/**
 * Stands in for an empty table.
 * @param {string} text says why it is empty without a filter
 * @param {string[]} [caveats] say what a filter cannot find
 */
export function nothing(text, caveats = []) {
  if (!isFiltered()) return tag("p", {}, text);
  const clear = link({ filter: "" }, "Clear the filter");
  return [tag("p", {}, `Nothing here matches “${view.filter.trim()}”. `, clear), caveats.map(caveat => note(caveat))];
}
