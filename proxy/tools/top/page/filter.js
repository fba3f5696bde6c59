// Finds the rows of each table that match the filter. The report says by which terms each row is found.

/** @import { Content } from "./dom.js" */
/** @import { Address, Busy, Group, Report } from "./report.js" */
import { note, tag } from "./dom.js";
import { MATCH, bestMatch, compareTerms, judge, parseFilter, termsOf } from "./terms.js";
import { link, view } from "./view.js";
import { WORDS } from "./vocabulary.js";

/** @typedef {ReturnType<typeof findMatches>} Matches */

export const isFiltered = () => parseFilter(view.filter).length > 0;

/** @type {<Row>(rows: Row[], indexes?: number[]) => Row[]} */
export const rowsAt = (rows, indexes = []) => indexes.map(index => rows[index]);

/** @param {Report} report */
export function findMatches(report) {
  const { search } = report;
  const wanted = parseFilter(view.filter);
  const texts = wanted.flatMap(part => [part.text, ...part.words]);
  const hits = new Map(texts.map(text => [text, search.terms.map(terms => bestMatch(text, terms))]));
  /** @type {(foundBy?: number[]) => boolean} */
  const keeps = (foundBy = []) =>
    judge(wanted, text => foundBy.some(index => hits.get(text)?.[index]) ? MATCH.partial : MATCH.missing) !== MATCH.missing;
  /**
   * Of a row that does not match, the parts for single vhosts may.
   * @type {<Row extends {found_by?: number[], by_vhost?: Row[]}>(rows: Row[]) => Row[]}
   */
  const kept = rows => rows.flatMap(row => keeps(row.found_by) ? [row] : kept(row.by_vhost ?? []));

  return {
    users: kept(report.by_user),
    clients: kept(report.by_client),
    addresses: kept(report.by_address),
    largest: report.largest.filter((_, at) => keeps(search.largest[at])),
    oversized: kept(report.oversized),
    problems: report.problems.filter((_, at) => keeps(search.problems[at])),
    rules: kept(report.rules).filter(row => !row.is_duplicate),
    attention: kept(report.attention),
    /**
     * The kept part of a sender's messages over the default at `position` of `other_limits`. The sender's name is that of
     * a user, or of its only client with such messages.
     * @type {(sender: {name: string, messages: number}, position: number) => number}
     */
    overOtherLimit: ({ name, messages }, position) => {
      const named = [...report.by_user, ...report.by_client].filter(row => row.name === name);
      const parts = named.find(row => row.by_vhost && !keeps(row.found_by))?.by_vhost;
      if (parts) return kept(parts).reduce((sum, part) => sum + (part[view.way].over_other_limits?.[view.span][position] ?? 0), 0);
      const isNamed = compareTerms(wanted, [`user:${name}`]) !== MATCH.missing;
      return isNamed || named.some(row => keeps(row.found_by)) ? messages : 0;
    },
    /** @param {{users: Busy[], clients: Busy[]}} names */
    inSlot: names => ({ users: kept(names.users), clients: kept(names.clients) }),
  };
}

/**
 * How well the filter matches the own names of a row. Only then are the row's figures those that it asks for.
 * @type {(row: Group | Address) => number}
 */
function ownMatch(row) {
  const wanted = parseFilter(view.filter);
  const vhosts = termsOf("vhost", ...row.vhosts);
  if ("address" in row) return compareTerms(wanted, [`address:${row.address}`, ...vhosts]);

  const { name, user, client, group, from } = row;
  // A user with several clients has their number instead of an IP address.
  const peer = /^[\da-f:.]+$/.test(from) ? from : undefined;
  return compareTerms(wanted, [
    termsOf("text", name === user || name === client ? undefined : name), termsOf("user", user), termsOf("client", client),
    termsOf("group", group), termsOf("peer", peer), vhosts,
  ].flat());
}

/** @param {Group | Address} row */
export const isExact = row => ownMatch(row) === MATCH.exact;

/**
 * The first table with the best match of a row's own names.
 * @type {(report: Report, matches: Matches) => "users" | "clients" | "addresses"}
 */
export function bestTable(report, matches) {
  const tables = /** @type {const} */ (["users", "clients", "addresses"]).slice(report.has_users ? 0 : 1);
  const qualities = tables.map(name => Math.max(MATCH.missing, ...matches[name].map(ownMatch)));
  return tables[qualities.indexOf(Math.max(...qualities))];
}

/**
 * Says that the kept rows of a table are not what was searched for.
 * @type {(report: Report, name: string, rows: (Group | Address)[]) => Content}
 */
export function withoutOwnRow(report, name, rows) {
  const why = report.full_tables.includes(name) ? ", whose table is full" : name === "addresses" && ", which are sampled";
  return rows.length > 0 && !rows.some(isExact) && tag("p", { class: "warning" },
    tag("strong", {}, `“${view.filter.trim()}” has no row among the ${name}`, why, "."), ` ${WORDS.ONLY_SIMILAR}`);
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
