// The columns and cells that several tables share.

/** @import { Content } from "./dom.js" */
/** @import { Address, Attention, Group, GroupWay, Message, Report } from "./report.js" */
/** @import { Column } from "./table.js" */
import { joined, note, quiet, tag } from "./dom.js";
import { isExact, isFiltered } from "./filter.js";
import { cellOf } from "./table.js";
import { clientLink, nameLink, partyLink, view } from "./view.js";
import { HEADINGS, MEANINGS, WORDS } from "./vocabulary.js";
import { ago, byteRate, bytes, capitalized, clientText, count, counted, limitText, listed, messageRate, period, sizeBeside } from "./words.js";

/** @type {Column<{age_seconds?: number}>} */
export const WHEN = {
  heading: "When",
  meaning: "The time since it last happened.",
  value: row => row.age_seconds ?? Number.MAX_VALUE,
  cell: row => row.age_seconds === undefined ? "–" : ago(row.age_seconds),
  startsAscending: true,
};

/** @type {Column<{size?: number, limit?: number}>} */
export const SIZE = {
  heading: HEADINGS.SIZE,
  meaning: "The size of the message, or of the largest of several. Sizes are rounded up, and 1 KiB is 1,024 bytes.",
  value: row => row.size ?? 0,
  cell: row => row.size ? tag("span", { title: `${count(row.size)} bytes` }, sizeBeside(row.size, row.limit)) : "–",
};

/** @type {Column<{limit?: number}>} */
export const LIMIT = {
  heading: HEADINGS.LIMIT,
  meaning: "The limit of that message. 1 MiB is 1,048,576 bytes, and 1 MB is 1,000,000.",
  value: row => row.limit || Number.MAX_VALUE,
  cell: row => row.limit === undefined ? "–" : limitText(row.limit),
};

/** @type {Column<{rule?: string, outdated?: string}>} */
export const RULE = {
  heading: HEADINGS.RULE,
  meaning: "The flag that sets the limit. --max-message-size and --max-receive-size are the defaults.",
  value: row => row.rule ?? "",
  cell: ({ rule, outdated }) => rule && [nameLink("rule", rule), outdated && outdated !== "ended" && quiet(` (${outdated})`)],
  layout: "prose",
};

/** @type {Column<{address: string}>} */
export const ADDRESS = {
  heading: HEADINGS.ADDRESS,
  meaning: "The topic, queue or exchange. A final … stands for several addresses, or for the rest of a long one.",
  value: row => row.address,
  cell: row => nameLink("address", row.address),
  layout: "prose",
};

/** @type {Column<{vhosts?: string[], vhost?: string | null}>} */
export const VHOST = {
  heading: HEADINGS.VHOST,
  meaning: "The virtual host at the broker.",
  value: row => row.vhost ?? listed(row.vhosts ?? []),
};

/** @type {Column<{peer: string | null}>} */
export const PEER = { heading: HEADINGS.FROM, meaning: "The IP address of the latest client.", value: row => row.peer ?? "" };

/** @type {Column<Address>} */
export const SENDERS = {
  heading: "Known senders",
  meaning: `${MEANINGS.SENDERS} Up to five are listed.`,
  value: row => row.senders.map(clientText).join(", "),
  cell: row => joined(row.senders.map(clientLink)),
  layout: "prose",
};

/**
 * A largest message with its limit.
 * @typedef {Pick<Address, "largest" | "largest_is_lower_bound" | "largest_age_seconds" | "limit" | "rule" | "limit_percent">
 *   & Pick<GroupWay, "standing">} Peak
 */

/** @type {Column<Peak>} */
export const LARGEST = {
  heading: HEADINGS.LARGEST,
  meaning: "The largest message, rounded up, with its age if that is over an hour. ≥ marks one from a sample, and – means no such message.",
  value: row => row.largest,
  cell: ({ largest, limit, largest_age_seconds: age, largest_is_lower_bound: isBound }) =>
    largest ? [atLeast(isBound), sizeBeside(largest, limit), age !== null && age >= 3600 && quiet(` (${ago(age)})`)] : "–",
};

/** @type {Column<Peak>} */
export const SHARE = {
  heading: "Of its limit",
  meaning: `${MEANINGS.SHARE} Sort by it to see who will reach a limit next.`,
  value: row => row.limit_percent ?? -1,
  cell: ({ limit, limit_percent: percent, standing, largest_is_lower_bound: isBound }) => {
    if (percent === undefined) return quiet(limit ? `limit ${limitText(limit)}` : "no limit");
    const fill = tag("i", { class: standing ?? (percent > 100 ? "over" : "series-0"), style: `width: ${Math.min(100, percent)}%` });
    return [tag("span", { class: "meter" }, fill), atLeast(isBound), `${count(percent)} % of ${limitText(limit)}`];
  },
  layout: "short",
};

/** @param {number} messages */
export const overCell = messages => messages ? tag("strong", { class: "alarm" }, count(messages)) : quiet("0");

/** @param {Report} report */
export const overHeading = report => report.dry_run ? "Over the limit" : "Refused";

/** @type {(isLowerBound?: boolean) => Content} */
export const atLeast = isLowerBound => isLowerBound
  && tag("span", { title: "This may be too low, because a table was full or because small messages are only sampled." }, "≥ ");

/**
 * More than two digits would look exact.
 * @type {(figure: number | undefined, text: (figure: number) => string) => string}
 */
export const estimate = (figure, text) => figure === undefined ? "–"
  : `≈ ${text(figure).replace(/[\d,.]+/, digits => count(Number(Number(digits.replaceAll(",", "")).toPrecision(2))))}`;

/** Stands for an estimate from too few messages. */
export const QUIET_SHARE = "< 1 %";

/** @type {(row: object) => Content} */
const severalMark = row => "several_clients" in row && quiet(WORDS.SEVERAL);

/** @param {Group} row */
export const groupKey = row => [row.name, row.vhosts[0], row.user, row.client];

export const CLIENT_HEAD = {
  heading: HEADINGS.CLIENT,
  meaning: "The user name, and after › the client id. A client without either is named by its IP address.",
};

/** @type {(report: Report) => Column<Group | Message>} */
export const clientColumn = report => ({
  ...CLIENT_HEAD,
  value: row => row.name,
  cell: row => {
    const mark = report.has_users && !row.user && quiet(`${WORDS.NO_USER} `);
    if ("vhosts" in row) return [mark, clientLink(row)];
    // The entry for several clients of a user has no client id.
    return row.user && !row.client ? [nameLink("user", row.user), severalMark(row)] : [mark, clientLink(row)];
  },
  layout: "prose",
});

/**
 * The columns for users and clients, in the chosen direction and period.
 * @param {Report} report
 */
export function groupColumns(report, way = view.way) {
  const { span } = view;
  /** @type {(row: Group) => Peak} */
  const peak = row => row[way].largest_is_earlier[span] ? { ...row[way], limit_percent: undefined } : row[way];
  /** @type {(column: Column<Peak>) => Column<Group>} */
  const ofPeak = column => ({ ...column, value: row => column.value(peak(row)), cell: row => column.cell?.(peak(row)) });
  /** @type {<Own extends Column<Group>>(column: Own) => Own} */
  const bounded = column => ({ ...column, cell: row => [atLeast(row.is_lower_bound[span]), cellOf(column, row)] });
  /** @param {Group} row */
  const over = row => report.dry_run ? row[way][span].refused : row[way].denied[span].messages;
  return /** @satisfies {Record<string, Column<Group>>} */ ({
    user: {
      heading: HEADINGS.USER,
      meaning: `The user name. ${WORDS.NO_USER} stands for all clients without one.`,
      value: row => row.name,
      cell: row => nameLink("user", row.name),
    },
    client: clientColumn(report),
    from: { heading: HEADINGS.FROM, meaning: MEANINGS.FROM, value: row => row.from },
    protocol: { heading: HEADINGS.PROTOCOL, meaning: "The protocol, as in the log.", value: row => row.protocol, layout: "short" },
    connections: {
      heading: HEADINGS.CONNECTIONS,
      meaning: "Its open connections.",
      value: row => row.connections ?? -1,
      cell: row => row.connections === undefined ? "–" : count(row.connections),
    },
    logins: {
      heading: HEADINGS.LOGINS,
      meaning: `Its logins ${period(report, "hour")}. Sort by them to find a reconnect loop.`,
      value: row => row.logins ?? -1,
      cell: row => row.logins === undefined ? "–" : [atLeast(row.logins_is_lower_bound), count(row.logins)],
    },
    now: {
      heading: HEADINGS.NOW,
      meaning: `The bytes ${way} a second, over about the last ten seconds. Refused messages do not count.`,
      value: row => row[way].bytes_per_second,
      cell: row => byteRate(row[way].bytes_per_second),
    },
    pace: {
      heading: "Msg/s now",
      meaning: `The messages ${way} a second, over about the last ten seconds. Refused messages do not count.`,
      value: row => row[way].messages_per_second,
      cell: row => messageRate(row[way].messages_per_second),
    },
    peakPace: {
      heading: "Peak msg/s",
      meaning: `The most messages in one second ${period(report, span)}. Choose a --rate above it.`,
      value: row => row[way].peak_messages_per_second?.[span] ?? -1,
      cell: ({ [way]: { peak_messages_per_second: most } }) => most ? count(most[span]) : "–",
    },
    messages: bounded({
      heading: HEADINGS.MESSAGES,
      meaning: `The messages ${way} ${period(report, span)}, including those over their limit.`,
      value: row => row[way][span].messages,
    }),
    volume: bounded({
      heading: capitalized(way),
      meaning: `The bytes ${way} ${period(report, span)}, including messages over their limit.`,
      value: row => row[way][span].bytes,
      cell: row => bytes(row[way][span].bytes),
    }),
    largest: bounded(ofPeak(LARGEST)),
    share: ofPeak(SHARE),
    over: bounded({
      heading: overHeading(report),
      meaning: `The messages ${report.dry_run ? "over their limit" : "that sizegate has refused"} ${period(report, span)}.`,
      value: over,
      cell: row => overCell(over(row)),
    }),
  });
}

/**
 * The sums of the rows that the filter has kept, if they count only what it asks for.
 * @type {(report: Report, name: string, rows: Group[]) => Content}
 */
export function totalOf(report, name, rows) {
  const { way, span } = view;
  /** @param {(traffic: Group["sent"]) => number} figure */
  const sum = figure => rows.reduce((total, row) => total + figure(row[way]), 0);
  const bound = report.full_tables.includes(name) || rows.some(row => row.is_lower_bound[span]) ? "at least " : "";
  return isFiltered() && rows.length > 0 && rows.every(isExact) && note(`Total of these rows: ${bound}${bytes(sum(traffic => traffic[span].bytes))} ${way} in `
    + `${counted(sum(traffic => traffic[span].messages), "message")} ${period(report, span)}. `
    + `Their rate is now ${byteRate(sum(traffic => traffic.bytes_per_second))}.`);
}

/**
 * The name in something that needs attention.
 * @type {(report: Report, item: Attention) => Content}
 */
export const subjectOf = (report, item) => [subjectLink(report, item), severalMark(item)];

/** @type {(report: Report, item: Attention) => Content} */
function subjectLink(report, item) {
  const { row, name, who } = item;
  const client = soleClient(report, item);
  if (client) return clientLink(client);
  if (!row) return who ?? name;
  if (row.table === "rules") return nameLink("rule", report.rules[row.index].rule);
  return partyLink(row.table === "by_user" ? "user" : "client", report[row.table][row.index]);
}

/**
 * The client that an entry about sizes names beside its user. A refusal has its names even if its row is gone.
 * @type {(report: Report, item: Attention) => Group | Message | undefined}
 */
function soleClient(report, { kind, who, refusals, client_row: row }) {
  if (!who || kind === "problem") return undefined;
  if (refusals) return report.oversized[refusals[0]];
  return row === undefined ? undefined : report.by_client[row];
}

/**
 * What has ended is grey, whatever its severity.
 * @param {Attention} item
 */
export const toneOf = item => item.recency === "ended" ? "quiet" : item.severity;

/** @param {{outdated?: string}} row */
export const outdatedMark = row => row.outdated && [tag("em", {}, row.outdated), "; "];

/** @param {Attention} item */
export const attentionKey = item => [item.kind, ...item.kind === "problem" ? [item.summary, item.detail.startsWith("--") && item.detail.split("; ")[0]] : [item.name]];

/** @param {Attention} item */
export const isRefusal = item => item.kind === "refused" || item.kind === "dry run";
