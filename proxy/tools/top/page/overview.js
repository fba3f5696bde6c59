// Draws the first screen.

/** @import { AttentionList, Overview } from "./answer.js" */
import { drawBlocks, drawCard } from "./blocks.js";
import { byId, render, tag } from "./dom.js";
import { shortened } from "./table.js";
import { drawTimeline } from "./timeline.js";
import { link } from "./view.js";
import { drawWords } from "./words.js";

/** So many fit the first screen of a laptop. */
const MAX_ATTENTION = 5;

/** @param {Overview} overview */
export function drawOverview({ state, found, attention, silence, timeline, busiest }) {
  render("state", state.map(({ label, value, colour, remark }) => tag("div", { class: "card" },
    tag("dt", {}, drawWords(label)), tag("dd", { class: `figure ${colour ?? ""}` }, value), tag("dd", {}, drawWords(remark)))));
  render("found", drawCard(found));
  render("attention", attentionList(attention));
  render("silence", silence && drawWords(silence.title));
  render("listeners", silence && drawWords(silence.listeners));
  render("busiest", drawCard(busiest));
  if (timeline) drawTimeline(timeline);
  for (const [id, part] of Object.entries({ found, "first-steps": silence, timeline, busiest })) byId(id).hidden = !part;
}

/** @param {AttentionList} list */
function attentionList({ before, entries, after }) {
  const { shown, toggle } = shortened("Attention", entries, MAX_ATTENTION);
  const lines = shown.map(({ row: entry, id }) => tag("li", { "data-key": id },
    link({ tab: entry.tab }, entry.summary, { class: `summary ${entry.severity}` }),
    drawWords(entry.subject),
    tag("p", { class: "quiet" }, drawWords(entry.detail))));
  return [drawBlocks(before), tag("ul", {}, lines), toggle, drawBlocks(after)];
}
