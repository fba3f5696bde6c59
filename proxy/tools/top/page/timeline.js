// Draws the timeline of the overview: a bar for each slot, and the busiest names of the chosen one.

/** @import { GridLine, Timeline } from "./answer.js" */
import { render, tag } from "./dom.js";
import { minuteOfDay } from "./times.js";
import { choose, view } from "./view.js";
import { drawWords, plainWords } from "./words.js";

/** A young sizegate has few slots. The chart has room for at least so many. */
const MIN_SLOTS = 15;
/** @type {(string | undefined)[]} The owner of each colour. It keeps that colour while it is among the leaders. */
let owners = [undefined, undefined, undefined, undefined];

/** @param {Timeline} timeline */
export function drawTimeline(timeline) {
  const { bars, leaders, marker } = timeline;
  const chosen = bars.findIndex(bar => Number(view.at) >= bar.start && Number(view.at) < bar.end);
  const index = chosen < 0 ? timeline.peak : chosen;
  /** @param {number} at */
  const pick = at => {
    const bar = bars[Math.max(0, Math.min(bars.length - 1, at))];
    choose({ at: String(Math.floor((bar.start + bar.end) / 2)) });
  };

  const names = leaders.map(leader => leader.name);
  const newcomers = names.filter(name => !owners.includes(name));
  owners = owners.map(owner => names.find(name => name === owner) ?? newcomers.shift());
  const series = owners.map(owner => names.findIndex(name => name === owner));

  render("series",
    series.map((at, colour) => at >= 0 && tag("li", { "data-key": names[at] }, tag("i", { class: `series-${colour}` }), drawWords(leaders[at].link))),
    tag("li", {}, tag("i", { class: "others" }), "others"),
    tag("li", {}, tag("i", { class: "marker" }), marker));
  render("slots", slotChart(timeline, series, index, pick));
  render("slot",
    tag("div", { class: "title" },
      tag("p", {}, drawWords(bars[index].headline)),
      tag("button", { type: "button", "aria-label": "Earlier slot", onclick: () => pick(index - 1) }, "‹"),
      tag("button", { type: "button", "aria-label": "Later slot", onclick: () => pick(index + 1) }, "›")),
    tag("dl", { class: "facts" }, bars[index].lists.map(({ term, items }) => [
      tag("dt", {}, term),
      tag("dd", {}, tag("ul", { class: "inline" }, items.map(([key, item]) => tag("li", { "data-key": key }, drawWords(item))))),
    ])));
}

/** @param {GridLine[]} lines */
export const drawGrid = lines => lines.map(({ at, label }) => tag("div", { class: "grid", style: `bottom: ${at}%` }, tag("span", {}, label)));

/**
 * @param {Timeline} timeline
 * @param {number[]} series has the index of the leader of each colour
 * @param {number} index of the chosen bar
 * @param {(index: number) => void} pick
 */
function slotChart({ grid, bars }, series, index, pick) {
  const places = Math.max(MIN_SLOTS, bars.length);
  const labelEvery = places > 30 ? 15 : places > MIN_SLOTS ? 10 : 5;
  /** @param {KeyboardEvent} event */
  const onkeydown = event => {
    const moves = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageDown: -10, PageUp: 10, Home: -places, End: places };
    if (!(event.key in moves) || event.altKey || event.metaKey) return;
    event.preventDefault();
    pick(index + Reflect.get(moves, event.key));
  };
  const stacks = bars.map((bar, at) => tag("div",
    { class: at === index ? "bar chosen" : "bar", style: `width: ${100 / places}%`, title: plainWords(bar.summary), onclick: () => pick(at) },
    bar.height > 0 && tag("div", { class: "stack others", style: `height: ${bar.height}%` },
      series.map((leader, colour) => tag("i", { class: `series-${colour}`, style: `height: ${bar.parts[leader] ?? 0}%` }))),
    bar.is_marked && tag("i", { class: "marker" }),
    (bars.length - 1 - at) % labelEvery === 0 && tag("span", { class: "tick" }, at === bars.length - 1 ? "now" : minuteOfDay(bar.start))));
  const slider = {
    class: "bars", role: "slider", tabindex: 0, onkeydown, "aria-label": "Slot of the timeline",
    "aria-valuemin": 0, "aria-valuemax": bars.length - 1, "aria-valuenow": index, "aria-valuetext": plainWords(bars[index].summary),
  };
  const start = bars.length <= labelEvery && tag("p", { class: "origin" }, `sizegate started at ${minuteOfDay(bars[0].start)}`);
  return [tag("div", { "aria-hidden": "true" }, drawGrid(grid)), start, tag("div", slider, stacks)];
}
