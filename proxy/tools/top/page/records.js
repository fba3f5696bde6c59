// The table of single refusals. Each row has only the facts of its own message.

/** @import { Content } from "./dom.js" */
/** @import { Report } from "./report.js" */
/** @import { KnownRecords, RefusalRecord } from "./search.js" */
/** @import { Column } from "./table.js" */
import { CLIENT_HEAD, RULE, SIZE, VHOST, atLeast } from "./columns.js";
import { note, quiet, tag, titled } from "./dom.js";
import { RecordSearch, recordKey } from "./search.js";
import { cellOf, table } from "./table.js";
import { MATCH, compareTerms, ipOf, parseFilter, recordTerms } from "./terms.js";
import { clientLink, nameLink, view } from "./view.js";
import { HEADINGS } from "./vocabulary.js";
import { count, dayAndTime, limitText } from "./words.js";

/** The fields that have a column. Any other one is behind the result. */
const PLACED_FIELDS = new Set([
  "timestamp", "messages", "reason", "vhost", "user", "client", "limit", "rule", "address", "message_id", "correlation_id",
  "size", "size_is_lower_bound",
]);
const FILTER_SEARCH = new RecordSearch();

/** @param {Report} report */
export const filteredRecords = report => FILTER_SEARCH.find(report, view.filter.trim());

/** @type {(known: KnownRecords, label: string, most: number) => Content} */
export function recordCard(known, label, most) {
  const [best] = known.records;
  const lacksExact = known.answer && best && compareTerms(parseFilter(view.filter), recordTerms(best)) !== MATCH.exact;
  return tag("section", { class: "card", "data-key": "records" },
    titled("Records of messages over their limit"),
    lacksExact && tag("p", { class: "warning" }, tag("strong", {}, `No record has exactly “${view.filter.trim()}”.`), " These only contain it."),
    recordTable(known, label, most));
}

/**
 * The records, and which ones may be missing.
 * @type {(known: KnownRecords, label: string, most: number) => Content}
 */
export function recordTable({ records, answer }, label, most) {
  /** @type {Column<RefusalRecord>} */
  const client = {
    ...CLIENT_HEAD,
    value: record => namesOf(record).name,
    cell: record => clientLink(namesOf(record)),
    layout: "prose",
  };
  /** @type {Column<RefusalRecord>} */
  const id = {
    heading: HEADINGS.MESSAGE_ID,
    meaning: "The id of an AMQP message. Its correlation id follows if that is another one.",
    value: record => record.message_id ?? record.correlation_id ?? "",
    cell: ({ message_id: own, correlation_id: other }) => [own, other && other !== own && note(`correlation id ${other}`)],
  };
  const [first, later] = records.every(id.value) ? [id, client] : [client, records.some(id.value) && id];

  return [
    table({
      label,
      rows: records,
      key: recordKey,
      columns: [
        // A phone shows only the first columns.
        first,
        { ...SIZE, meaning: "The size of this message, rounded up.", cell: record => [atLeast(record.size_is_lower_bound), cellOf(SIZE, record)] },
        {
          heading: HEADINGS.LIMIT,
          meaning: "The size limit that was in force for this message. A rate has its amount in its rule.",
          value: record => record.limit ?? 0,
          cell: record => record.limit ? limitText(record.limit) : "–",
        },
        {
          heading: HEADINGS.TIME,
          meaning: "When it happened, in your time zone.",
          value: record => Date.parse(record.timestamp),
          cell: record => dayAndTime(record.timestamp),
        },
        later,
        records.some(record => record.vhost) && VHOST,
        {
          heading: HEADINGS.ADDRESS,
          meaning: "The topic, queue or exchange.",
          value: record => record.address ?? "",
          cell: ({ address }) => address && nameLink("address", address),
          layout: "prose",
        },
        RULE,
        {
          heading: HEADINGS.RESULT,
          meaning: "What sizegate did. Choose it for the further fields of the log line. Equal messages of one second share a record.",
          value: outcomeOf,
          cell: record => tag("details", {}, tag("summary", {}, outcomeOf(record)), furtherFields(record)),
        },
      ],
      most,
      empty: answer && tag("p", {}, "sizegate has no such record."),
    }),
    note(answer ? coverageOf(answer) : "sizegate has not answered this search yet, so these are only the matches among the newest records."),
  ];
}

/** @param {Report["records"]} answer */
const coverageOf = ({ records, matches, complete_since: since, shortened }) => [
  matches > records.length && `The page has ${count(records.length)} of ${count(matches)} records; search for any other. `,
  `The records are complete since ${dayAndTime(since)}.`,
  shortened.map(([sender, until]) => ` Those of ${sender} are complete only after ${dayAndTime(until)}.`),
];

/**
 * The names that the client of a record has in the other tables.
 * @param {RefusalRecord} record
 */
export function namesOf(record) {
  const { user, client, vhost } = record;
  return { name: [...new Set([user, client])].filter(Boolean).join(" ") || ipOf(record), user, client, vhost };
}

/** @param {RefusalRecord} record */
const outcomeOf = ({ messages, direction, verdict, reason }) => [
  messages > 1 && `${count(messages)} ×`, direction === "receive" && "delivery", verdict === "would-deny" ? "forwarded" : "refused",
  reason && `(${reason})`,
].filter(Boolean).join(" ");

/** @param {RefusalRecord} record */
const furtherFields = record => Object.entries(record).filter(([field]) => !PLACED_FIELDS.has(field))
  .map(([field, value]) => tag("p", {}, quiet(`${field.replaceAll("_", " ")}: `), String(value)));
