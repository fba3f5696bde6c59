// Loads and shows the suggested limits file.

/** @import { Answer } from "./answer.js" */
/** @import { Report } from "./report.js" */
import { byId, copyText, render, tag } from "./dom.js";
import { fetchJson } from "./feed.js";
import { currentTime, timeOfDay } from "./times.js";

/**
 * With many rules the suggestion is costly, so it is loaded only on request, after a failure, and for other limits.
 * @type {{revision: string, failedAt?: Answer} | undefined} The limits of the latest request, and the latest answer if it has failed.
 */
let latestRequest;

/** @param {Answer} answer */
export function followLimits(answer) {
  const hasOtherLimits = latestRequest?.revision !== answer.limits_revision;
  // The suggestion replaces the whole file, so an old one would undo a reload.
  if (hasOtherLimits) showSuggestion();
  if (hasOtherLimits || (latestRequest?.failedAt ?? answer) !== answer) void updateSuggestion(answer);
}

/**
 * Returns whether the page has the new suggestion.
 * @param {Answer} latest
 */
export async function updateSuggestion(latest) {
  /** @type {typeof latestRequest} */
  const request = { revision: latest.limits_revision };
  latestRequest = request;
  render("suggested", "Loading…");
  const { json, failure } = await fetchJson("live.json", "suggestion_warnings");
  const report = /** @type {Report | undefined} */ (json);
  if (request !== latestRequest) return false;

  if (report) showSuggestion(report);
  else request.failedAt = latest;
  render("suggested", failure ? tag("span", { class: "alarm" }, failure) : `from ${timeOfDay(currentTime())}`);
  return report !== undefined;
}

/**
 * The page may be paused, or not have heard of a reload yet. So it copies only what sizegate suggests now.
 * @param {Answer} latest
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
