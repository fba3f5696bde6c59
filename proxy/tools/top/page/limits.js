// The tab Limits: the rules, the histogram, and the suggested limits file.

/** @import { Matches } from "./filter.js" */
/** @import { Load, Report, Rule } from "./report.js" */
/** @import { Column } from "./table.js" */
import { LARGEST, LIMIT, RULE } from "./columns.js";
import { byId, copyText, quiet, render, tag, titled } from "./dom.js";
import { currentTime, fetchReport } from "./feed.js";
import { nothing } from "./filter.js";
import { drawHistogram } from "./histogram.js";
import { table } from "./table.js";
import { EVENT_TEXTS, HEADINGS, MEANINGS } from "./vocabulary.js";
import { count, counted, limitText, sizeBeside, timeOfDay } from "./words.js";

const MARK_TEXTS = { "near": "a message came close to this limit", "too low": "too low for a recent message" };

/** @type {Column<Rule>[]} */
export const RULE_FACTS = [
  { ...LIMIT, meaning: "The size, rate or number of connections that the rule allows.", cell: row => row.amount ?? limitText(row.limit) },
  { ...LARGEST, meaning: "The largest message that the rule has allowed, with its age if that is over an hour." },
  {
    heading: HEADINGS.APPLIED,
    meaning: `${MEANINGS.APPLIED} An address rule is only “not seen”, because small messages are sampled.`,
    value: row => row.applied,
  },
  {
    heading: "Over the limit",
    meaning: "The messages over this limit, also in a dry run. For a rate or a connection limit, how often a client had to wait.",
    value: row => Object.values(row.throttled).reduce((sum, events) => sum + events, row.refused.messages + row.would_refuse.messages),
    cell: row => [
      ...volumeText(row.refused, row.limit, "refused"),
      ...volumeText(row.would_refuse, row.limit, "in dry run"),
      ...Object.entries(row.throttled).map(([what, events]) => `${count(events)} ${Reflect.get(EVENT_TEXTS, what) ?? what}`),
    ].join(", ") || quiet("none"),
    layout: "prose",
  },
  {
    heading: "Warning",
    meaning: "A forwarded message of the last 35 days came close if it reached 80 % of the limit. Over 100 %, the limit is too low.",
    value: row => row.mark ?? "",
    cell: row => row.mark && tag("strong", { class: "warning" }, MARK_TEXTS[row.mark]),
    startsAscending: false,
    layout: "prose",
  },
];

/**
 * With many rules the suggestion is costly, so it is loaded only on request, after a failure, and for other limits.
 * @type {{revision: string, failedAt?: Report} | undefined} The limits of the latest request, and the latest report if it has failed.
 */
let latestRequest;

/**
 * @param {Report} report
 * @param {Matches} matches
 */
export function drawLimits(report, matches) {
  render("rules",
    titled("Rules", report.unlisted_rules > 0 && quiet(`${counted(report.unlisted_rules, "more rule")} not listed.`)),
    table({
      label: "Rules",
      rows: matches.rules,
      key: row => [row.rule, row.kind, row.direction],
      columns: [RULE, ...RULE_FACTS],
      sortBy: "Over the limit",
      most: 10,
      empty: nothing("No rules.", report.no_match_notes),
    }));
  drawHistogram(report, matches);

  const hasOtherLimits = latestRequest?.revision !== report.limits_revision;
  // The suggestion replaces the whole file, so an old one would undo a reload.
  if (hasOtherLimits) showSuggestion();
  if (hasOtherLimits || (latestRequest?.failedAt ?? report) !== report) void updateSuggestion(report);
}

/**
 * Returns whether the page has the new suggestion.
 * @param {Report} latest
 */
export async function updateSuggestion(latest) {
  /** @type {typeof latestRequest} */
  const request = { revision: latest.limits_revision };
  latestRequest = request;
  render("suggested", "Loading…");
  const { report, failure } = await fetchReport("live.json");
  if (request !== latestRequest) return false;

  if (report) showSuggestion(report);
  else request.failedAt = latest;
  render("suggested", failure ? tag("span", { class: "alarm" }, failure) : `from ${timeOfDay(currentTime())}`);
  return report !== undefined;
}

/**
 * The page may be paused, or not have heard of a reload yet. So it copies only what sizegate suggests now.
 * @param {Report} latest
 */
export async function copySuggestion(latest) {
  if (await updateSuggestion(latest)) await copyText(byId("suggestion"), byId("copy"));
}

/** @param {Report} [report] */
function showSuggestion(report) {
  render("suggestion", report?.suggestion);
  // In the file, these comments are out of sight, or missing.
  render("warnings", report?.suggestion_warnings.map(text => tag("p", { class: "warning" }, text.replace(/^# suggest: /, ""))));
}

/** @type {(volume: Load, limit: number, what: string) => string[]} */
const volumeText = (volume, limit, what) =>
  volume.messages ? [`${count(volume.messages)} ${what} (${sizeBeside(volume.bytes, limit)} in total)`] : [];
