// Finds the rows of each table that match the filter. The report says by which terms each row is found.

/** @import { Busy, Report } from "./report.js" */
import { note, tag } from "./dom.js";
import { matchesTerm, selectorsOf } from "./terms.js";
import { link, view } from "./view.js";

/** @typedef {ReturnType<typeof findMatches>} Matches */

export const isFiltered = () => selectorsOf(view.filter).length > 0;

/** @type {<Row>(rows: Row[], indexes?: number[]) => Row[]} */
export const rowsAt = (rows, indexes = []) => indexes.map(index => rows[index]);

/** @param {Report} report */
export function findMatches(report) {
  const { search } = report;
  const selectors = selectorsOf(view.filter);
  /** @type {(terms: string[]) => boolean} */
  const findsAny = terms => selectors.some(selector => terms.some(term => matchesTerm(selector, term)));
  const hits = selectors.map(selector => search.terms.map(terms => terms.some(term => matchesTerm(selector, term))));
  /** @type {(foundBy?: number[]) => boolean} */
  const keeps = (foundBy = []) => hits.every(hit => foundBy.some(index => hit[index]));
  /**
   * Of a row that does not match, the parts for single vhosts may.
   * @type {<Row extends {found_by?: number[], by_vhost?: Row[]}>(rows: Row[]) => Row[]}
   */
  const kept = rows => rows.flatMap(row => keeps(row.found_by) ? [row] : kept(row.by_vhost ?? []));

  return {
    users: kept(report.by_user),
    clients: kept(report.by_client),
    addresses: kept(report.by_address),
    /** Those of them that it finds by their own name, and not by that of a sender. */
    namedAddresses: () => kept(report.by_address).filter(row => findsAny([`address:${row.address}`])),
    /** Whether it finds a user or a client by a name of its own. */
    namesSender: () => report.by_user.some(row => findsAny([`user:${row.name}`, ...row.vhosts.map(vhost => `vhost:${vhost}`)]))
      || report.by_client.some(row => findsAny([`text:${row.name}`, `peer:${row.from}`, ...row.client ? [`client:${row.client}`] : []])),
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
      const isNamed = selectors.length === 1 && findsAny([`user:${name}`]);
      return !isFiltered() || isNamed || named.some(row => keeps(row.found_by)) ? messages : 0;
    },
    /** @param {{users: Busy[], clients: Busy[]}} names */
    inSlot: names => ({ users: kept(names.users), clients: kept(names.clients) }),
  };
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
