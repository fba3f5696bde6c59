// Starts the page: connects the controls, and draws the chosen tab after each choice and each answer.

/** @import { Answer, Tab } from "./answer.js" */
/** @import { Answered } from "./feed.js" */
import { drawBlocks, drawCard, drawCardContent } from "./blocks.js";
import { byId, control, keepingSelection, quiet, render, selectedRange, tag } from "./dom.js";
import { Feed, STALE_SECONDS } from "./feed.js";
import { drawHistogram, slide } from "./histogram.js";
import { drawOverview } from "./overview.js";
import { copySuggestion, followLimits, updateSuggestion } from "./suggestion.js";
import { currentTime, duration, timeOfDay } from "./times.js";
import { NO_DETAILS, TABS, choose, closeDetails, followFragment, link, view } from "./view.js";
import { drawWords } from "./words.js";

/** The controls whose id is a field of the view. */
const CONTROLS = /** @type {const} */ (["filter", "way", "span", "measure"]);
/** @type {Record<Tab, (answer: Answer) => void>} */
const DRAW_TAB = {
  overview: answer => drawOverview(answer.overview),
  traffic: drawTraffic,
  refusals: answer => render("refusals-tab", answer.refusals.map(drawCard)),
  limits: answer => {
    render("rules", drawCardContent(answer.rules));
    drawHistogram(answer.histogram);
    followLimits(answer);
  },
  problems: answer => render("problems-tab", drawCard(answer.problems)),
};

// A selection must not keep the figures of an earlier choice.
const feed = new Feed(isRefresh => isRefresh ? keepingSelection(draw) : draw());

function draw() {
  feed.follow();
  const answer = feed.tabs?.answer;
  // A narrow tab of the browser shows only the start of the title.
  document.title = [answer?.listener, answer?.tabs[view.tab]?.name, "sizegate"].filter(Boolean).join(" – ");
  render("listener", answer?.listener);
  for (const id of CONTROLS) {
    if (control(id).value !== view[id]) control(id).value = view[id];
  }
  // These two tabs always cover both directions and the last hour.
  for (const id of ["way", "span"]) control(id).disabled = view.tab === "refusals" || view.tab === "problems";
  document.body.ariaBusy = String(feed.isBusy);
  drawFreshness();
  if (!answer) return;

  drawTabs(answer);
  for (const tab of TABS) byId(`${tab}-tab`).hidden = tab !== view.tab;
  DRAW_TAB[view.tab](answer);
  render("about", drawBlocks(answer.about));
  drawDetails();
}

/** @param {Answer} answer */
function drawTabs(answer) {
  render("tabs", TABS.map(tab => {
    const { name, badge } = answer.tabs[tab] ?? {};
    const label = [name, badge && [" ", tag("span", { class: `badge ${badge[1]}` }, badge[0])]];
    return link({ tab, ...NO_DETAILS }, label, { "aria-current": tab === view.tab && "page" });
  }));
}

/** @param {Answer} answer */
function drawTraffic({ traffic, best_traffic: best }) {
  const { card: chosen } = traffic.find(({ card }) => card.key === (view.by || best)) ?? traffic[0];
  const choices = traffic.map(({ card, count }) =>
    link({ by: /** @type {typeof view.by} */ (card.key) }, [drawWords(card.title), " ", quiet(count)], { "aria-current": card === chosen && "true" }));
  const title = [tag("h2", {}, "Traffic"), tag("nav", { class: "choices", "aria-label": "Tables" }, choices)];
  render("traffic-tab", tag("section", { class: "card" }, drawCardContent(chosen, title)));
}

function drawDetails() {
  const dialog = /** @type {HTMLDialogElement} */ (byId("details"));
  const details = feed.details?.answer.details;
  // Until the next details arrive, the former ones hold the scroll position.
  if (details || !dialog.open || !feed.isBusy) {
    render("subject", details ? drawWords(details.title) : view.name);
    render("facts", details && drawBlocks(details.blocks));
  }
  if (!view.details) dialog.close();
  else if (!dialog.open) dialog.showModal();
}

function drawFreshness() {
  const { failure } = feed;
  // Open details cover the page, so they repeat its state.
  for (const [place, shown] of /** @type {const} */ ([["", feed.tabs], ["details-", feed.details]])) {
    const { text, tone } = freshness(shown);
    render(`${place}freshness`, tag("span", { class: `freshness ${tone}` }, text));
    byId(`${place}outage`).hidden = !failure;
    render(`${place}failure`, failure);
    render(`${place}staleness`, failure && [
      shown && `These figures are ${duration(ageOf(shown))} old, from ${timeOfDay(shown.at)}. `,
      shown?.answer.shutting_down && "sizegate was shutting down then. ",
      shown && feed.isBehind && "They are not yet those for your latest choice. ",
      "The page keeps trying. Check that sizegate runs, and that any forwarded port is still open.",
    ]);

    // Without an answer of sizegate, nothing is known about the broker.
    const outage = failure ? undefined : shown?.answer.outage;
    byId(`${place}broker`).hidden = !outage;
    render(`${place}broker`, outage && [tag("strong", { role: "alert" }, outage.kind), outage.text]);
  }
}

/** @param {Answered} shown */
const ageOf = shown => Math.max(0, currentTime() - shown.at);

/** @param {Answered} [shown] */
function freshness(shown) {
  const old = shown ? `${duration(ageOf(shown))} old` : "no figures";
  if (feed.failure) return { text: old, tone: "alarm" };
  if (!shown || feed.isBusy) return { text: "loading", tone: "quiet" };
  if (feed.isPaused) return { text: `paused, ${old}`, tone: "warning" };
  if (ageOf(shown) >= STALE_SECONDS) return { text: old, tone: "warning" };
  if (shown.answer.shutting_down) return { text: "shutting down", tone: "alarm" };
  if (shown.answer.outage) return { text: `outage, ${timeOfDay(shown.at)}`, tone: "alarm" };
  if (selectedRange()) return { text: "selection paused", tone: "warning" };
  return { text: `live, ${timeOfDay(shown.at)}`, tone: "good" };
}

function togglePause() {
  feed.togglePause();
  byId("pause").textContent = feed.isPaused ? "Resume" : "Pause";
  keepingSelection(draw);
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
byId("update").onclick = () => feed.tabs && updateSuggestion(feed.tabs.answer);
byId("copy").onclick = () => feed.tabs && copySuggestion(feed.tabs.answer);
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
