// The tab Traffic: all users, clients and addresses, and the largest messages.

/** @import { Matches } from "./filter.js" */
/** @import { Address, Group, Message, Report } from "./report.js" */
/** @import { Column } from "./table.js" */
import { ADDRESS, LARGEST, LIMIT, PEER, QUIET_SHARE, RULE, SHARE, SIZE, VHOST, WHEN } from "./columns.js";
import { atLeast, clientColumn, estimate, groupColumns, groupKey, overCell, totalOf } from "./columns.js";
import { card, note, quiet, render, tag, titled } from "./dom.js";
import { bestTable, isExact, nothing, withoutOwnRow } from "./filter.js";
import { table } from "./table.js";
import { link, view } from "./view.js";
import { HEADINGS, WORDS } from "./vocabulary.js";
import { bytes, capitalized, count, listed, period } from "./words.js";

/** With all rows of a full table, typing into the filter would lag. */
const MAX_TRAFFIC_ROWS = 100;

/**
 * @param {Report} report
 * @param {Matches} matches
 */
export function drawTraffic(report, matches) {
  const by = view.by || bestTable(report, matches);
  const choices = /** @type {const} */ (["users", "clients", "addresses", "largest"]).map(choice =>
    link({ by: choice }, [choice === "largest" ? "Largest messages" : capitalized(choice), " ", quiet(count(matches[choice].length))],
      { "aria-current": choice === by && "true" }));
  const tables = {
    users: () => groupTable(report, "user", matches.users),
    clients: () => groupTable(report, "client", matches.clients),
    addresses: () => addressTable(report, matches.addresses),
    largest: () => largestTable(report, matches.largest),
  };
  render("traffic-tab", card(
    titled("Traffic", tag("nav", { class: "choices", "aria-label": "Tables" }, choices),
      report.full_tables.includes(by) && quiet(`This table is full, so some ${by} have no row of their own.`)),
    tables[by]()));
}

/** @param {Report} report */
const noTraffic = report =>
  nothing(`No messages yet. Point a client at ${report.listen.join(" or ")} instead of the broker.`, report.no_match_notes);

/**
 * @param {Report} report
 * @param {"user" | "client"} kind
 * @param {Group[]} rows
 */
function groupTable(report, kind, rows) {
  const columns = groupColumns(report);
  const { from, now, pace, peakPace, messages, volume, largest, share, over, protocol, connections, logins } = columns;
  return [
    withoutOwnRow(report, `${kind}s`, rows),
    totalOf(report, `${kind}s`, rows),
    table({
      label: `${capitalized(kind)}s`,
      rows,
      key: groupKey,
      columns: [
        columns[kind], volume, messages, now, pace, peakPace, largest, share, over, report.has_vhosts && VHOST, from,
        kind === "client" && protocol, connections, logins,
      ],
      sortBy: volume.heading,
      comesFirst: isExact,
      most: MAX_TRAFFIC_ROWS,
      empty: noTraffic(report),
    }),
  ];
}

/**
 * @param {Report} report
 * @param {Address[]} rows
 */
function addressTable(report, rows) {
  if (view.way === "received") {
    return tag("p", {}, "Addresses are listed only for messages that clients send. ", link({ way: "sent" }, "Show these"));
  }
  return [withoutOwnRow(report, "addresses", rows), addressNote(report), table({
    label: "Addresses",
    rows,
    key: row => row.address,
    columns: [
      ADDRESS, ...addressFigures(report), RULE,
      {
        heading: HEADINGS.USERS,
        meaning: "The sender of the largest message comes first. No broker has checked an (unverified user).",
        value: row => listed(row.users),
      },
      report.has_vhosts && VHOST,
    ],
    sortBy: HEADINGS.SENT,
    comesFirst: isExact,
    most: MAX_TRAFFIC_ROWS,
    empty: noTraffic(report),
  })];
}

/** @param {Report} report */
export const addressNote = report =>
  note(`The messages and bytes ${period(report, "hour")} are estimates, and the other figures count since the start. `, WORDS.SAMPLED);

/** @type {(report: Report) => Column<Address>[]} */
export function addressFigures(report) {
  const covered = period(report, "hour");
  return [
    {
      heading: HEADINGS.SENT,
      meaning: `An estimate of the bytes ${covered}. A row of several addresses has none, and a quiet one only its share of all traffic.`,
      value: row => row.bytes ?? -1,
      cell: row => row.is_quiet ? QUIET_SHARE : estimate(row.bytes, bytes),
    },
    {
      heading: HEADINGS.MESSAGES,
      meaning: `An estimate of the messages ${covered}. A row of several addresses has none, and a quiet one only its share of all traffic.`,
      value: row => row.messages ?? -1,
      cell: row => row.is_quiet ? QUIET_SHARE : estimate(row.messages, count),
    },
    LARGEST,
    SHARE,
    {
      heading: "Over the limit",
      meaning: "The messages over their limit since the start, including those that a dry run has forwarded.",
      value: row => row.over_limit,
      cell: row => [atLeast(row.is_lower_bound), overCell(row.over_limit)],
    },
  ];
}

/**
 * @param {Report} report
 * @param {Message[]} rows
 */
function largestTable(report, rows) {
  const covered = report.has_earlier_sizes ? "in the last day" : period(report, "day");
  return [note(`These are the largest messages ${covered}, in both directions.`), table({
    label: "Largest messages",
    rows,
    key: row => [row.name, row.vhost, row.address, row.direction, row.size],
    columns: [
      clientColumn(report), SIZE, LIMIT, WHEN, ADDRESS,
      { heading: HEADINGS.DIRECTION, meaning: "Whether the client was to send or to receive the message.", value: row => row.direction },
      report.has_vhosts && VHOST, PEER,
    ],
    sortBy: SIZE.heading,
    empty: noTraffic(report),
  })];
}
