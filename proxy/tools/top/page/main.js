// Starts the page: connects the controls, and draws the chosen tab after each choice and each report.

/** @import { Matches } from "./filter.js" */
/** @import { Report } from "./report.js" */
import { isRefusal } from "./columns.js";
import { drawDetails } from "./details.js";
import { byId, control, keepingSelection, render, selectedRange, tag } from "./dom.js";
import { Feed } from "./feed.js";
import { findMatches } from "./filter.js";
import { slide } from "./histogram.js";
import { copySuggestion, drawLimits, updateSuggestion } from "./limits.js";
import { drawOverview } from "./overview.js";
import { drawProblems, drawRefusals } from "./refusals.js";
import { drawTraffic } from "./traffic.js";
import { NO_DETAILS, TABS, choose, closeDetails, followFragment, link, view } from "./view.js";
import { OUTAGES } from "./vocabulary.js";
import { capitalized, duration, shortCount, tabName, timeOfDay } from "./words.js";

/** The controls whose id is a field of the view. */
const CONTROLS = /** @type {const} */ (["filter", "way", "span", "measure"]);
const DRAW_TAB = { overview: drawOverview, traffic: drawTraffic, refusals: drawRefusals, limits: drawLimits, problems: drawProblems };

const feed = new Feed(() => {
  keepingSelection(draw);
  drawFreshness();
});

function draw() {
  const { report } = feed;
  const matches = report && findMatches(report);
  // A narrow tab of the browser shows only the start of the title.
  document.title = [report?.listen[0], tabName(report, view.tab), "sizegate"].filter(Boolean).join(" – ");
  render("listener", report?.listen[0]);
  for (const id of CONTROLS) {
    if (control(id).value !== view[id]) control(id).value = view[id];
  }
  // These two tabs always cover both directions and the last hour.
  for (const id of ["way", "span"]) control(id).disabled = view.tab === "refusals" || view.tab === "problems";
  drawTabs(matches);
  if (!report || !matches) return;
  for (const tab of TABS) byId(`${tab}-tab`).hidden = tab !== view.tab;
  DRAW_TAB[view.tab](report, matches);
  drawAbout(report);
  drawDetails(report);
}

/** @param {Matches} [matches] */
function drawTabs(matches) {
  const refusals = matches?.attention.filter(item => feed.report?.dry_run ? isRefusal(item) : item.kind === "refused") ?? [];
  const problems = matches?.problems ?? [];
  /** @type {Record<string, {number: number, entries: {recency: string}[], tone: string} | undefined>} */
  const badges = {
    refusals: { number: refusals.reduce((sum, item) => sum + item.count, 0), entries: refusals, tone: feed.report?.dry_run ? "warning" : "alarm" },
    problems: { number: problems.length, entries: problems, tone: "alarm" },
  };
  render("tabs", TABS.map(tab => {
    const { number = 0, entries = [], tone } = badges[tab] ?? {};
    const isOver = entries.every(entry => entry.recency === "ended");
    const badge = number > 0 && [" ", tag("span", { class: `badge ${isOver ? "quiet" : tone}` }, shortCount(number))];
    return link({ tab, ...NO_DETAILS }, [tabName(feed.report, tab), badge], { "aria-current": tab === view.tab && "page" });
  }));
}

/** @param {Report} report */
function drawAbout(report) {
  render("about",
    report.advertises_limits && tag("p", {},
      "Limits are advertised, so a client may hold back a larger message itself, which sizegate cannot see. ",
      tag("code", {}, "--no-advertise"), " turns that off."),
    tag("p", {}, `Version ${report.version} on ${report.listen.join(", ")}, up ${duration(report.uptime_seconds)}`,
      report.dry_run && ", in a dry run", "."));
}

function drawFreshness() {
  const { report, failure } = feed;
  const { text, tone } = freshness();
  // Open details cover the page, so they repeat its state.
  for (const place of ["", "details-"]) {
    render(`${place}freshness`, tag("span", { class: `freshness ${tone}` }, text));
    byId(`${place}outage`).hidden = !failure;
    render(`${place}failure`, failure);
    render(`${place}staleness`, failure && [
      report && `These figures are ${duration(feed.age)} old, from ${timeOfDay(feed.answeredAt)}. `,
      report?.shutting_down && "sizegate was shutting down then. ",
      "The page keeps trying. Check that sizegate runs, and that any forwarded port is still open.",
    ]);

    // Without an answer of sizegate, nothing is known about the broker.
    const outage = failure ? undefined : brokerOutage();
    byId(`${place}broker`).hidden = !outage;
    render(`${place}broker`, outage && [
      tag("strong", { role: "alert" }, capitalized(outage.kind)), ` for ${duration(outage.age_seconds)}: ${outage.text}`,
    ]);
  }
}

const brokerOutage = () => feed.report?.problems.find(problem => OUTAGES.includes(problem.kind));

function freshness() {
  const old = feed.report ? `${duration(feed.age)} old` : "no figures";
  if (feed.isPaused) return { text: `paused, ${old}`, tone: "warning" };
  if (feed.failure) return { text: old, tone: "alarm" };
  if (!feed.report) return { text: "loading", tone: "quiet" };
  if (feed.isStale) return { text: old, tone: "warning" };
  if (feed.report.shutting_down) return { text: "shutting down", tone: "alarm" };
  if (brokerOutage()) return { text: `outage, ${timeOfDay(feed.answeredAt)}`, tone: "alarm" };
  if (selectedRange()) return { text: "selection paused", tone: "warning" };
  return { text: `live, ${timeOfDay(feed.answeredAt)}`, tone: "good" };
}

function togglePause() {
  feed.togglePause();
  byId("pause").textContent = feed.isPaused ? "Resume" : "Pause";
  drawFreshness();
}

/** @param {KeyboardEvent} event */
function pressKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || view.details) return;
  if (event.target === byId("filter")) {
    if (event.key === "Escape") choose({ filter: "" });
  } else if (event.key === "/") {
    event.preventDefault();
    control("filter").focus();
    control("filter").select();
  }
}

for (const id of CONTROLS) control(id).oninput = () => choose({ [id]: control(id).value });
byId("pause").onclick = togglePause;
byId("limit").oninput = slide;
byId("update").onclick = () => feed.report && updateSuggestion(feed.report);
byId("copy").onclick = () => feed.report && copySuggestion(feed.report);
byId("close").onclick = closeDetails;
byId("details").oncancel = event => {
  event.preventDefault();
  closeDetails();
};
byId("details").onmousedown = event => {
  // The sheet fills the dialog, so only the backdrop has the dialog itself as its target.
  if (event.target === event.currentTarget) closeDetails();
};
addEventListener("keydown", pressKey);
addEventListener("hashchange", followFragment);
addEventListener("redraw", draw);
document.addEventListener("visibilitychange", () => {
  feed.restart();
  drawFreshness();
});
setInterval(drawFreshness, 1000);
feed.restart();
draw();
drawFreshness();
