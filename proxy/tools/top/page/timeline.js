// The timeline of the overview: a bar for each slot, and the busiest names of the chosen one.

/** @import { Matches } from "./filter.js" */
/** @import { Busy, Report } from "./report.js" */
import { atLeast, overHeading } from "./columns.js";
import { quiet, render, tag } from "./dom.js";
import { isFiltered } from "./filter.js";
import { choose, partyLink, view } from "./view.js";
import { ago, byteRate, clientText, count, messageRate, minuteOfDay, shortBytes, shortCount } from "./words.js";

/** @typedef {ReturnType<typeof barsOf>[number]} Bar */

const SLOT_SECONDS = { hour: 60, day: 1200 };
/** A young sizegate has few slots. The chart has room for at least so many. */
const MIN_SLOTS = 15;
/** In a younger slot, one message would look like a flood. */
const MIN_SCALED_SECONDS = 10;
/** A slot is exact only for so many names. */
const MAX_NAMES = 5;
/** @type {(Busy | undefined)[]} The owner of each colour. It keeps that colour while it is among the busiest. */
let series = [undefined, undefined, undefined, undefined];

/**
 * @param {Report} report
 * @param {Matches} matches
 */
export function drawTimeline(report, matches) {
  const bars = barsOf(report, matches);
  if (!bars.length) return;
  const peak = bars.reduce((most, bar) => bar.weight >= most.weight ? bar : most);
  const chosen = bars.find(bar => Number(view.at) >= bar.start && Number(view.at) < bar.end) ?? peak;
  const index = bars.indexOf(chosen);
  /** @param {number} at */
  const pick = at => {
    const bar = bars[Math.max(0, Math.min(bars.length - 1, at))];
    choose({ at: String(Math.floor((bar.start + bar.end) / 2)) });
  };

  // The current rate covers ten seconds, so it may be above the peak.
  const average = `${SLOT_SECONDS[view.span] / 60}-minute average`;

  assignSeries(bars);
  render("series",
    series.map((busy, at) => busy && tag("li", { "data-key": busy.name },
      tag("i", { class: `series-${at}` }), partyLink(report.has_users ? "user" : "client", busy))),
    tag("li", {}, tag("i", { class: "others" }), "others"),
    tag("li", {}, tag("i", { class: "marker" }), overHeading(report).toLowerCase()));
  render("slots", slotChart(bars, index, pick));
  render("slot",
    tag("div", { class: "title" },
      tag("p", {}, tag("strong", {}, minuteOfDay(chosen.start)), `, ${ago(chosen.age)}: ${slotRate(chosen.rate)} ${view.way}`,
        isFiltered() && " by all clients",
        chosen.refused > 0 && [", ", tag("span", { class: "alarm" }, `${count(chosen.refused)} ${overHeading(report).toLowerCase()}`)],
        chosen === peak && peak.weight > 0 && quiet(isFiltered() ? ` (the peak ${average} of the matching names)` : ` (the peak ${average}; choose any bar)`)),
      tag("button", { type: "button", "aria-label": "Earlier slot", onclick: () => pick(index - 1) }, "‹"),
      tag("button", { type: "button", "aria-label": "Later slot", onclick: () => pick(index + 1) }, "›")),
    tag("dl", { class: "facts" },
      report.has_users && [tag("dt", {}, "Users"), busyList("user", chosen)],
      tag("dt", {}, "Clients"), busyList("client", chosen)));
}

/**
 * The slots in the chosen period, direction and measure.
 * @param {Report} report
 * @param {Matches} matches
 */
function barsOf(report, matches) {
  const { way, measure } = view;
  const length = SLOT_SECONDS[view.span];
  /** @param {Busy[]} names */
  const busiest = names => [...names].sort((one, other) => other[measure] - one[measure]).slice(0, MAX_NAMES);
  return report.timeline[view.span].map(slot => {
    const lists = way === "sent" ? slot.senders : slot.receivers;
    const { users, clients } = matches.inSlot(lists);
    const parts = report.has_users ? users : clients;
    // With a filter, the peak is that of the matching names.
    const load = isFiltered() ? sumOf(clients.length ? clients : parts) : lists.forwarded[measure];
    return {
      start: slot.began_at,
      // The first slot begins with sizegate, and the others with a minute of the clock.
      end: slot.began_at - slot.began_at % length + length,
      age: slot.age_seconds,
      seconds: slot.seconds,
      total: lists.forwarded[measure],
      rate: lists.forwarded[measure] / slot.seconds,
      refused: report.dry_run ? slot[way].refused : Math.min(slot[way].refused, slot[way].messages - lists.forwarded.messages),
      unattributed: { user: lists.unattributed_to_users[measure], client: lists.unattributed[measure] },
      users: busiest(users),
      clients: busiest(clients),
      parts,
      weight: load / Math.max(slot.seconds, MIN_SCALED_SECONDS),
    };
  });
}

/** @param {Busy[]} names */
const sumOf = names => names.reduce((sum, busy) => sum + busy[view.measure], 0);

/** @param {number} rate */
const slotRate = rate => view.measure === "bytes" ? byteRate(rate) : `${messageRate(rate)} msg/s`;

/**
 * Gives the colours to the names with the highest peaks, so that a short burst gets one.
 * @param {Bar[]} bars
 */
function assignSeries(bars) {
  const parts = bars.flatMap(bar => bar.parts).sort((one, other) => other[view.measure] - one[view.measure]);
  const leaders = [...new Map(parts.map(busy => [busy.name, busy])).values()].slice(0, series.length);
  const newcomers = leaders.filter(busy => !series.some(owner => owner?.name === busy.name));
  series = series.map(owner => leaders.find(busy => busy.name === owner?.name) ?? newcomers.shift());
}

/**
 * @param {Bar[]} bars
 * @param {number} index of the chosen bar
 * @param {(index: number) => void} pick
 */
function slotChart(bars, index, pick) {
  // No bar is drawn above the peak, even if its first seconds have a higher rate.
  const highest = Math.max(...bars.map(bar => bar.total / Math.max(bar.seconds, MIN_SCALED_SECONDS)));
  const step = gridStep(Math.max(2, highest));
  const lines = Math.ceil(Math.max(2, highest) / step);
  const places = Math.max(MIN_SLOTS, bars.length);
  const labelEvery = places > 30 ? 15 : places > MIN_SLOTS ? 10 : 5;
  /** @param {KeyboardEvent} event */
  const onkeydown = event => {
    const moves = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageDown: -10, PageUp: 10, Home: -places, End: places };
    if (!(event.key in moves) || event.altKey || event.metaKey) return;
    event.preventDefault();
    pick(index + Reflect.get(moves, event.key));
  };
  /** @param {Bar} bar */
  const summary = bar =>
    [`${minuteOfDay(bar.start)}, ${ago(bar.age)}: ${slotRate(bar.rate)}`, ...bar.clients.map(clientText)].join("\n");
  const grid = Array.from({ length: lines + 1 }, (_, at) => tag("div", { class: "grid", style: `bottom: ${100 * at / lines}%` },
    tag("span", {}, view.measure === "bytes" ? shortBytes(at * step) : shortCount(at * step))));
  const stacks = bars.map((bar, at) => tag("div",
    { class: at === index ? "bar chosen" : "bar", style: `width: ${100 / places}%`, title: summary(bar), onclick: () => pick(at) },
    bar.total > 0 && tag("div", { class: "stack others", style: `height: ${100 * Math.min(bar.rate, highest) / (lines * step)}%` },
      series.map((owner, colour) => {
        const part = sumOf(bar.parts.filter(busy => busy.name === owner?.name));
        return tag("i", { class: `series-${colour}`, style: `height: ${100 * part / bar.total}%` });
      })),
    bar.refused > 0 && tag("i", { class: "marker" }),
    (bars.length - 1 - at) % labelEvery === 0 && tag("span", { class: "tick" }, at === bars.length - 1 ? "now" : minuteOfDay(bar.start))));
  const slider = {
    class: "bars", role: "slider", tabindex: 0, onkeydown, "aria-label": "Slot of the timeline",
    "aria-valuemin": 0, "aria-valuemax": bars.length - 1, "aria-valuenow": index, "aria-valuetext": summary(bars[index]),
  };
  const start = bars.length <= labelEvery && tag("p", { class: "origin" }, `sizegate started at ${minuteOfDay(bars[0].start)}`);
  return [tag("div", { "aria-hidden": "true" }, grid), start, tag("div", slider, stacks)];
}

/**
 * A round distance for at most four grid lines.
 * @param {number} highest
 */
function gridStep(highest) {
  const least = Math.max(1, highest / 4);
  if (view.measure === "bytes") return 2 ** Math.ceil(Math.log2(least));
  const decade = 10 ** Math.floor(Math.log10(least));
  return decade * ([1, 2, 5].find(factor => decade * factor >= least) ?? 10);
}

/**
 * @param {"user" | "client"} kind
 * @param {Bar} bar
 */
function busyList(kind, bar) {
  const unknown = bar.unattributed[kind];
  const items = bar[`${kind}s`].map(busy => tag("li", { "data-key": busy.name }, partyLink(kind, busy), " ",
    tag("span", { class: "short" }, atLeast(unknown > 0), slotRate(busy[view.measure] / bar.seconds))));
  if (unknown > 0) items.push(tag("li", { class: "warning" }, `${Math.ceil(100 * unknown / bar.total)} % unattributed`));
  const none = quiet(isFiltered() ? "None of the busiest matches the filter." : "none");
  return tag("dd", {}, items.length ? tag("ul", { class: "inline" }, items) : none);
}
