// What has gone wrong: the tabs Refusals and Problems. The details of a row show the same tables.

/** @import { Content } from "./dom.js" */
/** @import { Matches } from "./filter.js" */
/** @import { Oversized, Problem, Report } from "./report.js" */
import { ADDRESS, LIMIT, PEER, RULE, SIZE, VHOST, WHEN, attentionKey, clientColumn, isRefusal, outdatedMark, subjectOf, toneOf } from "./columns.js";
import { card, joined, note, quiet, render, tag, titled } from "./dom.js";
import { nothing } from "./filter.js";
import { filteredRecords, recordCard } from "./records.js";
import { table } from "./table.js";
import { clientLink, nameLink } from "./view.js";
import { HEADINGS, WORDS } from "./vocabulary.js";
import { ageText, bytes, counted, period } from "./words.js";

const MAX_RECORD_ROWS = 10;

/**
 * @param {Report} report
 * @param {Matches} matches
 */
export function drawRefusals(report, matches) {
  const senders = matches.attention.filter(isRefusal);
  const unlisted = report.unlisted_oversized > 0 && quiet(`${counted(report.unlisted_oversized, "more message")} not listed.`);
  const known = filteredRecords(report);
  render("refusals-tab",
    senders.length > 0 && tag("section", { class: "card", "data-key": "senders" }, titled("By sender"), table({
      label: "Refusals by sender",
      rows: senders,
      key: attentionKey,
      columns: [
        {
          heading: "Sender",
          meaning: "The user, and after › the client id if all messages are from one client. For deliveries, it is the receiver.",
          value: item => item.name,
          cell: item => subjectOf(report, item),
        },
        {
          heading: HEADINGS.MESSAGES,
          meaning: `Its messages over their limit ${period(report, "hour")}, including those that the list below lacks.`,
          value: item => item.count,
          cell: item => tag("strong", { class: toneOf(item) }, item.summary),
          layout: "text",
        },
        SIZE, LIMIT, WHEN, RULE,
      ],
      sortBy: HEADINGS.MESSAGES,
      most: 8,
    })),
    recordCard(known, "Records", MAX_RECORD_ROWS),
    // An id finds nothing but its record.
    (matches.oversized.length > 0 || !known.records.length) && card(titled(`By user and address, ${period(report, "hour")}`, unlisted),
      refusalTable(report, "Refusals", matches.oversized) ?? nothing("sizegate has seen no such message.", report.no_match_notes)));
}

/**
 * @param {Report} report
 * @param {Matches} matches
 */
export function drawProblems(report, matches) {
  render("problems-tab", card(titled("Problems with brokers, files and connections"),
    problemTable(report, "Problems", matches.problems) ?? nothing("No problems."),
    note("A client's error and a past outage stay listed for an hour. A fault of a broker or a file stays until it is repaired.")));
}

/** @type {(report: Report, label: string, rows: Oversized[], most?: number) => Content} */
export const refusalTable = (report, label, rows, most) => table({
  label,
  rows,
  key: row => [row.user ?? row.name, row.vhost, row.address, row.direction],
  columns: [
    // A phone shows only the first columns.
    clientColumn(report), SIZE, LIMIT, WHEN,
    { heading: HEADINGS.COUNT, meaning: "The messages of this user to this address.", value: row => row.messages },
    ADDRESS,
    RULE,
    {
      heading: HEADINGS.RESULT,
      meaning: "What sizegate did. After ten refusals of one size, the client may be repeating one message.",
      value: resultOf,
    },
    report.has_vhosts && VHOST, PEER,
  ],
  sortBy: WHEN.heading,
  most,
});

/** @param {Oversized} row */
function resultOf(row) {
  const subject = row.direction === "receive" ? "delivery " : "";
  if (row.dry_run) return `${subject}forwarded in dry run`;
  return subject + (row.is_repeated ? WORDS.REPEATED : "refused");
}

/** @type {(problem: Problem) => string} */
const problemDetail = ({ text, hint, waiting_bytes: waiting }) =>
  [text, hint && !text.endsWith(hint) && hint, waiting && `${bytes(waiting)} waiting`].filter(Boolean).join("; ");

/** @type {(report: Report, problem: Problem) => Content} */
function problemClient(report, problem) {
  const { client: name, who } = problem;
  if (who) return who;

  const row = report.by_client.find(other => other.name === name);
  const isUser = name && report.by_user.some(user => user.user === name);
  const first = isUser ? nameLink("user", name) : row ? clientLink(row) : name ?? problem.claimed_name;
  const id = problem.client_id ?? problem.sole_id ?? problem.claimed_client;
  return [joined([first, id !== (name ?? problem.claimed_name) && id].filter(Boolean), quiet(WORDS.AFTER_USER)), problem.earlier_clients && quiet(WORDS.SEVERAL_IDS)];
}

/** @type {(report: Report, label: string, rows: Problem[], most?: number) => Content} */
export const problemTable = (report, label, rows, most) => table({
  label,
  rows,
  key: row => [row.kind, row.client, row.vhost, row.text, !row.client && !row.peer_count && row.peer],
  columns: [
    {
      heading: HEADINGS.PROBLEM,
      meaning: "Most problems are also in the log, with this text as their message.",
      value: row => row.kind,
      cell: row => row.outdated && !row.waiting_bytes ? quiet(row.kind) : row.kind,
      layout: "prose",
    },
    { ...WHEN, meaning: "The time since it last happened, or for which an outage has lasted.", cell: row => ageText(row.kind, row.age_seconds) },
    { heading: HEADINGS.COUNT, meaning: "How often it happened.", value: row => row.count },
    {
      heading: HEADINGS.DETAIL,
      meaning: "The error, the rule or the address.",
      value: problemDetail,
      cell: row => [outdatedMark(row), problemDetail(row)],
      layout: "prose",
    },
    {
      heading: HEADINGS.CLIENT,
      meaning: "The user and the client id. Anybody can claim the names in a login that was refused, held or denied.",
      value: row => row.client ?? row.claimed_name ?? "",
      cell: row => problemClient(report, row),
      layout: "prose",
    },
    report.has_vhosts && VHOST, PEER,
  ],
  most,
});
