// All about one user, client, address or rule, in a dialog.

/** @import { Peak } from "./columns.js" */
/** @import { Content } from "./dom.js" */
/** @import { Group, Oversized, Problem, Report } from "./report.js" */
/** @import { View } from "./view.js" */
/** @import { ClientNames, Span } from "./words.js" */
import { QUIET_SHARE, SENDERS, SHARE, atLeast, estimate, groupColumns, groupKey } from "./columns.js";
import { byId, copyText, joined, note, quiet, render, tag } from "./dom.js";
import { rowsAt } from "./filter.js";
import { RULE_FACTS } from "./limits.js";
import { namesOf, recordTable } from "./records.js";
import { problemTable, refusalTable } from "./refusals.js";
import { RecordSearch } from "./search.js";
import { cellOf, table } from "./table.js";
import { clientName, nameLink, view } from "./view.js";
import { WORDS } from "./vocabulary.js";
import { ago, byteRate, bytes, capitalized, count, counted, isCut, limitText, messageRate, period, sizeBeside } from "./words.js";

const MAX_DETAIL_ROWS = 5;
const CLIENT_SEARCH = new RecordSearch();

/** @param {Report} report */
export function drawDetails(report) {
  const dialog = /** @type {HTMLDialogElement} */ (byId("details"));
  if (!view.details) {
    dialog.close();
    render("facts");
    return;
  }
  const describe = { user: userDetails, client: clientDetails, address: addressDetails, rule: ruleDetails }[view.details];
  render("subject", quiet(capitalized(view.details)), " ", view.details === "client" ? clientName(findClient(report) ?? view) : view.name);
  render("facts", describe(report));
  if (!dialog.open) dialog.showModal();
}

/** @param {Report} report */
function userDetails(report) {
  const user = report.by_user.find(row => row.name === view.name);
  if (!user) return withoutRow(refusalPart(report, report.oversized.filter(row => row.user === view.name)));
  return [
    factList({ "Vhosts": user.vhosts.join(", "), "From": user.from, ...loginFacts(report, user), "Selector": selectorFact(user) }),
    groupDetails(report, user, [
      refusalPart(report, rowsAt(report.oversized, user.refusals)),
      !user.refusals && user.sent.day.refused + user.received.day.refused > 0
        && tag("p", { class: "alarm" }, "But some of its messages were over their limit, as the counts above show. Search for its records."),
    ]),
    memberPart(report, "client", report.by_client.filter(row => row.user === user.user), view.way),
  ];
}

/** @param {ClientNames} row */
const isChosenClient = row => row.name === view.name && (row.vhost ?? row.vhosts?.[0] ?? "") === view.vhost
  && (row.user ?? "") === view.user && (row.client ?? "") === view.id;

/** @param {Report} report */
const findClient = report => report.by_client.find(isChosenClient);

/** @param {Report} report */
function clientDetails(report) {
  const client = findClient(report);
  const slots = [...report.timeline.hour, ...report.timeline.day];
  const trace = [...report.oversized, ...slots.flatMap(slot => [...slot.senders.clients, ...slot.receivers.clients])].find(isChosenClient);
  const user = (client ?? trace)?.user;
  return [
    factList({
      "User": user && nameLink("user", user), "Client id": client?.client, "Vhost": view.vhost, "From": client?.from ?? trace?.peer,
      "Denied by": client?.denied_by && nameLink("rule", client.denied_by),
      ...client && { ...loginFacts(report, client), "Selector": selectorFact(client) },
    }),
    client ? groupDetails(report, client, clientRecords(report)) : withoutRow(clientRecords(report)),
  ];
}

/**
 * The sum for its user and an address may have the size of another client, so a client shows only its own records.
 * @param {Report} report
 */
function clientRecords(report) {
  const names = { vhost: view.vhost, user: view.user, client: view.id, peer: view.user || view.id ? "" : view.name };
  // A comma in a name could begin another selector.
  const selectors = Object.entries(names).flatMap(([kind, name]) => name ? `${kind}:${name.replaceAll(",", "*")}` : []);
  const known = CLIENT_SEARCH.find(report, selectors.join(","));
  const records = known.records.filter(record => isChosenClient(namesOf(record)));
  return detailPart("Records of its messages over their limit", recordTable({ ...known, records }, "Its records", MAX_DETAIL_ROWS));
}

/** @param {Report} report */
function addressDetails(report) {
  const address = report.by_address.find(row => row.address === view.name);
  if (!address) return withoutRow(refusalPart(report, report.oversized.filter(row => row.address === view.name)));
  const users = address.users.map(name => report.by_user.some(row => row.name === name) ? nameLink("user", name) : name);
  return [
    address.is_lower_bound && note("A table was full, so its largest size and its refusals may be too low."),
    factList({
      "Users": joined(users),
      [SENDERS.heading]: address.senders.length > 0 && cellOf(SENDERS, address),
      "Vhosts": address.vhosts.join(", "),
      "Sent": address.is_quiet ? `${QUIET_SHARE} of all traffic, which is too little for an estimate` : address.messages !== undefined
        && `${estimate(address.bytes, bytes)} in ${estimate(address.messages, count)} message${address.messages === 1 ? "" : "s"} ${period(report, "hour")}`,
      ...peakFacts(address),
      "Over the limit": `${counted(address.over_limit, "message")} since the start`,
    }),
    refusalPart(report, rowsAt(report.oversized, address.refusals)),
  ];
}

/** @param {Report} report */
function ruleDetails(report) {
  /** @param {{rule: string}} row */
  const isThis = row => row.rule === view.name;
  const rules = report.rules.filter(row => isThis(row) && !row.is_duplicate);
  if (!rules.length) return withoutRow(refusalPart(report, report.oversized.filter(isThis)));
  const way = rules[0].direction === "receive" ? "received" : "sent";
  const kind = report.has_users ? "user" : "client";
  return [
    rules.map(rule => factList(Object.fromEntries(RULE_FACTS.map(column => [column.heading, cellOf(column, rule)])))),
    // Only a rate, a connection limit and a denial have an amount.
    rules[0].amount
      ? problemPart(report, report.problems.filter(problem => problem.rule === view.name))
      : refusalPart(report, report.oversized.filter(isThis)),
    memberPart(report, kind, report[`by_${kind}`].filter(row => isThis(row[way])), way),
  ];
}

/** @param {Content} refusals */
const withoutRow = refusals => [
  tag("p", {}, `This ${view.details} has no row of its own now. sizegate keeps a limited number of rows, and only until it restarts.`),
  view.details === "address" && note(WORDS.SAMPLED),
  refusals,
];

/** @type {(report: Report, group: Group, refusals: Content) => Content} */
const groupDetails = (report, group, refusals) => [
  group.is_lower_bound.day && note(WORDS.INCOMPLETE),
  tag("div", { class: "pair even" }, wayPart(report, group, "sent"), wayPart(report, group, "received")),
  refusals,
  group.may_withhold && note("With MQTT 5.0 or AMQP 1.0, it is told its limit, ",
    "so its library may hold back a larger message, which sizegate cannot see. ",
    tag("code", {}, "--no-advertise"), " turns that off."),
  problemPart(report, rowsAt(report.problems, group.problems)),
];

/**
 * @param {Report} report
 * @param {Group} group
 * @param {View["way"]} way
 */
function wayPart(report, group, way) {
  const traffic = group[way];
  /** @param {Span} span */
  const sums = span => {
    const { messages, bytes: volume, refused } = traffic[span];
    if (!messages) return "no messages";
    return `${counted(messages, "message")}, ${bytes(volume)}, ${count(refused)} over the limit`
      + (traffic.peak_messages_per_second ? `, peak ${count(traffic.peak_messages_per_second[span])} msg/s` : "");
  };
  return detailPart(capitalized(way), factList({
    ...peakFacts(traffic),
    "Largest went to": traffic.largest_address,
    "Now": `${byteRate(traffic.bytes_per_second)}, ${messageRate(traffic.messages_per_second)} msg/s`,
    "Last hour": !isCut(report, "hour") && sums("hour"),
    [isCut(report, "day") ? capitalized(period(report, "day")) : "Last day"]: sums("day"),
  }));
}

/**
 * @param {Report} report
 * @param {Group} group
 */
const loginFacts = (report, group) => ({
  "Protocol": group.protocol,
  "Connections": group.connections !== undefined && `${count(group.connections)} open`,
  "Logins": group.logins !== undefined && [atLeast(group.logins_is_lower_bound), `${count(group.logins)} ${period(report, "hour")}`],
});

/** @type {(group: Group) => Content} */
function selectorFact({ selector, no_selector: why, client }) {
  if (!selector) return why && `None. ${why} ${WORDS.INSTEAD}`;
  /** @param {MouseEvent & {currentTarget: HTMLElement}} event */
  const onclick = event => copyText(byId("selector"), event.currentTarget);
  const [limit, rate, deny] = ["--limit SELECTOR=SIZE", "--rate SELECTOR=RATE", "--deny SELECTOR"].map(flag => tag("code", {}, flag));
  return [
    tag("code", { id: "selector" }, selector),
    tag("button", { type: "button", onclick }, "Copy"),
    note(`For ${client ? "this client" : "all clients of this user"}, add `, limit, ", ", rate, " or ", deny, " to the limits file."),
  ];
}

/** @param {Peak} peak */
const peakFacts = peak => ({
  "Limit": [`${limitText(peak.limit)}, by `, nameLink("rule", peak.rule)],
  "Largest": peak.largest > 0 && [
    atLeast(peak.largest_is_lower_bound),
    sizeBeside(peak.largest, peak.limit),
    peak.largest >= 1000 && ` (${count(peak.largest)} bytes)`,
    peak.largest_age_seconds !== null && `, ${ago(peak.largest_age_seconds)}`,
  ],
  "Of its limit": peak.limit_percent !== undefined && cellOf(SHARE, peak),
});

/** @type {(report: Report, rows: Oversized[]) => Content} */
const refusalPart = (report, rows) => detailPart(`Over the limit ${period(report, "hour")}`,
  refusalTable(report, "Its refusals", rows, MAX_DETAIL_ROWS) ?? note("None is listed."),
  report.unlisted_oversized > 0 && note("The list of these messages is full, so some may be missing. Search the records for them."));

/** @type {(report: Report, rows: Problem[]) => Content} */
const problemPart = (report, rows) => detailPart("Problems", problemTable(report, "Its problems", rows, MAX_DETAIL_ROWS) ?? note("None."));

/** @type {(report: Report, kind: "user" | "client", rows: Group[], way: View["way"]) => Content} */
function memberPart(report, kind, rows, way) {
  const columns = groupColumns(report, way);
  const { from, now, pace, volume, share, over } = columns;
  return rows.length > 0 && detailPart(`${capitalized(kind)}s`, table({
    label: `Its ${kind}s`,
    rows,
    key: groupKey,
    columns: [columns[kind], now, pace, volume, share, over, from],
    sortBy: now.heading,
    most: MAX_DETAIL_ROWS,
  }));
}

/** @type {(heading: string, ...content: Content[]) => Content} */
const detailPart = (heading, ...content) => tag("section", { "data-key": heading }, tag("h3", {}, heading), content);

/** @param {Record<string, Content>} facts An empty one is left out. */
const factList = facts => tag("dl", { class: "facts" }, Object.entries(facts).map(([term, value]) =>
  value && [tag("dt", { "data-key": term }, term), tag("dd", { "data-key": term }, value)]));
