// The first screen: the state, the timeline, what needs attention, and the busiest users.

/** @import { Content } from "./dom.js" */
/** @import { Matches } from "./filter.js" */
/** @import { Address, Attention, Group, Report } from "./report.js" */
import { ADDRESS, SENDERS, VHOST, attentionKey, groupColumns, groupKey, isRefusal, outdatedMark, overHeading, subjectOf, totalOf } from "./columns.js";
import { byId, card, joined, note, quiet, render, tag, titled } from "./dom.js";
import { bestTable, isExact, isFiltered, nothing, rowsAt, withoutOwnRow } from "./filter.js";
import { filteredRecords, recordCard } from "./records.js";
import { shortened, table } from "./table.js";
import { drawTimeline } from "./timeline.js";
import { addressFigures, addressNote } from "./traffic.js";
import { clientLink, link, view } from "./view.js";
import { HEADINGS, UNANSWERED, WORDS } from "./vocabulary.js";
import { ageText, byteRate, bytes, capitalized, count, counted, limitText, messageRate, period, sizeBeside, tabName } from "./words.js";

/** So many rows fit the first screen of a laptop. */
const MAX_ATTENTION = 5;
const MAX_BUSIEST = 8;
const MAX_RECORDS = 3;

/**
 * @param {Report} report
 * @param {Matches} matches
 */
export function drawOverview(report, matches) {
  const isSilent = report.sent.day.messages + report.received.day.messages === 0;
  const known = filteredRecords(report);
  const hasRecords = isFiltered() && known.records.length > 0;
  // The filter may be the id of a message whose record is gone.
  const findsNothing = isFiltered() && [matches.users, matches.clients, matches.addresses].every(rows => !rows.length);
  byId("found").hidden = !hasRecords && !findsNothing;
  render("found", !byId("found").hidden && recordCard(known, "Matching records", MAX_RECORDS));
  render("state", stateCards(report, matches));
  render("attention", attentionList(report, matches.attention));
  byId("first-steps").hidden = !isSilent;
  byId("timeline").hidden = isSilent;
  byId("busiest").hidden = isSilent;
  if (isSilent) {
    render("silence", report.by_user.length ? `No messages ${period(report, "day")}` : "No messages yet");
    render("listeners", joined(report.listen.map(address => tag("code", {}, address)), " or "));
    return;
  }
  drawTimeline(report, matches);

  const best = bestTable(report, matches);
  // An id finds nothing but its record.
  if (hasRecords && !matches[best].length) render("busiest");
  else if (best === "addresses") render("busiest", addressCard(report, matches.addresses));
  else render("busiest", busiestCard(report, best === "users" ? "user" : "client", matches[best]));
}

/**
 * @param {Report} report
 * @param {Matches} matches
 */
function stateCards(report, matches) {
  /** @type {(label: string, value: string, remark: Content, tone?: string) => Content} */
  const figure = (label, value, remark, tone = "") => tag("div", { class: "card" },
    tag("dt", {}, label), tag("dd", { class: `figure ${tone}` }, value), tag("dd", {}, remark));
  const { way, span } = view;
  const rules = new Set(report.rules.map(row => row.rule).filter(rule => !isDefault(report, rule))).size + report.unlisted_rules;
  const limits = report[way].limit ? `${limitText(report[way].limit)} by default` : "no default";
  /** @param {"sent" | "received"} side */
  const refused = side => report.dry_run ? report[side][span].refused : report.denied[side][span].messages;
  const over = refused("sent") + refused("received");
  const among = refused("received")
    ? `${count(refused("sent"))} of ${count(report.sent[span].messages)} sent, ${count(refused("received"))} of ${count(report.received[span].messages)} received`
    : `of ${counted(report.sent[span].messages, "message")} sent`;
  // A frozen broker has an open port too.
  const broker = report.broker_checked ? "the broker's port is open" : "the broker has not been checked yet";
  const waiting = report.waiting_logins > 0 && `and ${count(report.waiting_logins)} not logged in; `;
  const troubles = [
    !report.broker_reachable && "the broker is unreachable",
    report.problems.some(problem => problem.kind === UNANSWERED) && UNANSWERED,
    report.blocked_reason !== undefined && `the broker blocks publishers: ${report.blocked_reason}`,
  ].filter(Boolean).join("; ");
  return [
    report.shutting_down
      ? figure("sizegate", "Shutting down", "it accepts no further client", "alarm")
      : figure("Limits", capitalized(report.enforcement), `${limits}, and ${counted(rules, "rule")}`,
        report.enforcement === "enforced" ? "good" : "warning"),
    figure("Clients", count(report.connections), [waiting, troubles ? tag("strong", { class: "alarm" }, troubles) : broker]),
    figure(`${capitalized(way)} now`, byteRate(report.now[way].bytes_per_second),
      [`${messageRate(report.now[way].messages_per_second)} msg/s`, busiestNow(report, matches.clients)]),
    figure(`${overHeading(report)} ${period(report, span)}`, count(over), among, over ? "alarm" : ""),
  ];
}

/**
 * The clients with the largest shares of the current rates. A filter hides those that it does not find.
 * @type {(report: Report, kept: Group[]) => Content}
 */
function busiestNow(report, kept) {
  const { messages, bytes: volume } = report.busiest_now[view.way];
  const preposition = view.way === "sent" ? "from" : "to";
  /** @type {(share: typeof volume, unit: string) => Content} */
  const words = (share, unit) => share && kept.includes(report.by_client[share.index])
    && [`${share.percent || "< 1"} % ${unit}${preposition} `, clientLink(report.by_client[share.index]),
      sharedRow(report.by_client[share.index])];
  const [ofMessages, ofBytes] = [words(messages, ""), words(volume, "of the bytes ")];
  return [ofMessages && [", ", ofMessages], ofBytes && tag("div", {}, ofBytes)];
}

/**
 * The connections of a user that have no client id share one row.
 * @type {(row: Group) => Content}
 */
const sharedRow = ({ client, connections = 0 }) => !client && connections > 1 && ` (${counted(connections, "connection")})`;

/** @type {(report: Report, rule: string) => boolean} */
const isDefault = (report, rule) => rule === report.sent.rule || rule === report.received.rule;

/**
 * @param {Report} report
 * @param {Attention[]} items
 */
function attentionList(report, items) {
  if (!report.attention.length) {
    return [
      tag("p", { class: "good" }, tag("strong", {}, `${WORDS.ALL_CLEAR}.`)),
      note(`sizegate knows of no problem, and has seen no oversized message ${period(report, "hour")}.`),
    ];
  }
  const { shown, toggle } = shortened("Attention", items.filter(item => !hasEnded(item)), attentionKey, MAX_ATTENTION);
  const lines = shown.map(({ row: item, id }) => tag("li", { "data-key": id },
    link({ tab: tabOf(item) }, capitalized(item.summary), { class: `summary ${item.severity}` }),
    item.name && [" ", subjectOf(report, item)],
    item.age_seconds !== undefined && [", ", tag("span", { class: "quiet short" }, ageText(item.summary, item.age_seconds))],
    note(outdatedMark(item), attentionDetail(report, item))));

  const hidden = report.attention.length - items.length;
  const earlier = items.filter(hasEnded);
  const tabs = [...new Set(earlier.map(tabOf))].sort().map(tab => link({ tab }, tabName(report, tab)));
  return [
    report.attention.every(hasEnded) && tag("p", { class: "good" }, tag("strong", {}, `${WORDS.ALL_CLEAR} now.`)),
    tag("ul", {}, lines),
    toggle,
    earlier.length > 0 && note(`${count(earlier.length)} earlier; see `, joined(tabs, " and "), "."),
    hidden > 0 && note(`The filter hides ${counted(hidden, "entry", "entries")}.`),
  ];
}

/** @param {Attention} item */
const hasEnded = item => item.recency === "ended";

/** @type {(item: Attention) => "refusals" | "problems" | "limits"} */
const tabOf = item => isRefusal(item) ? "refusals" : item.kind === "problem" ? "problems" : "limits";

/**
 * The report's own detail has the terminal's units, and no address. A long one is cut, so the size and the limit come first.
 * @param {Report} report
 * @param {Attention} item
 */
function attentionDetail(report, { size, limit, rule, count: messages, refusals, detail, waiting_bytes: waiting }) {
  if (!size || !limit || !rule) return [waiting !== undefined && `${bytes(waiting)} waiting; `, detail];
  const [latest, ...others] = rowsAt(report.oversized, refusals);
  const name = (/** @type {string} */ flag) => flag.replace(/^--limit /, "");
  const origin = isDefault(report, rule) ? "default" : "limit";
  const figures = `${messages > 1 ? "up to " : ""}${sizeBeside(size, limit)}; the ${origin} is ${limitText(limit)}`;

  // The rule of the largest message does not explain what is refused now.
  if (latest && (latest.rule !== rule || latest.limit !== limit)) {
    const source = isDefault(report, latest.rule) ? "the default" : name(latest.rule);
    return `up to ${sizeBeside(size, limit)}; the latest exceeded ${limitText(latest.limit)}, set by ${source}`;
  }

  const hasOneAddress = !others.length && latest?.messages === messages;
  const address = latest?.address && `; ${hasOneAddress ? "" : "the latest "}to ${latest.address}`;
  return [figures, !isDefault(report, rule) && `, set by ${name(rule)}`, address];
}

/**
 * @param {Report} report
 * @param {"user" | "client"} kind
 * @param {Group[]} groups
 */
function busiestCard(report, kind, groups) {
  const { way, span, measure } = view;
  const columns = groupColumns(report);
  const { from, now, pace, volume, largest, share, over } = columns;
  const label = `Busiest ${kind}s`;
  const remarks = [withoutOwnRow(report, `${kind}s`, groups), totalOf(report, `${kind}s`, groups)];
  /** @param {Group} row */
  const forwarded = row => row[way][span][measure] - row[way].denied[span][measure];
  return card(titled(label, quiet("Choose a name for its details.")), remarks, table({
    label,
    // This order decides among those that are idle now.
    rows: [...groups].sort((one, other) => forwarded(other) - forwarded(one)),
    key: groupKey,
    columns: [columns[kind], now, pace, volume, largest, share, over, report.has_vhosts && VHOST, from],
    sortBy: measure === "bytes" ? now.heading : pace.heading,
    comesFirst: isExact,
    most: MAX_BUSIEST,
    empty: nothing("No messages yet.", report.no_match_notes),
  }));
}

/** @type {(report: Report, rows: Address[]) => Content} */
const addressCard = (report, rows) => card(titled("Matching addresses"), withoutOwnRow(report, "addresses", rows), addressNote(report), table({
  label: "Matching addresses",
  rows,
  key: row => [row.address, row.vhosts],
  columns: [ADDRESS, SENDERS, ...addressFigures(report), report.has_vhosts && VHOST],
  sortBy: view.measure === "bytes" ? HEADINGS.SENT : HEADINGS.MESSAGES,
  comesFirst: isExact,
  most: MAX_BUSIEST,
}));
