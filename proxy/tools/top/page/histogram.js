// Draws the histogram of message sizes, and the effect of the default limit under its slider.

/** @import { Histogram } from "./answer.js" */
import { control, render, tag } from "./dom.js";
import { drawGrid } from "./timeline.js";
import { redraw } from "./view.js";
import { drawWords } from "./words.js";

/** Until the reader moves the slider, it follows the limit in force. */
let hasSlid = false;

export function slide() {
  hasSlid = true;
  redraw();
}

/** @param {Histogram} histogram */
export function drawHistogram({ label, grid, ticks, in_force: inForce, bars, limits, start }) {
  const slider = control("limit");
  if (!hasSlid) slider.valueAsNumber = start;
  const chosen = slider.valueAsNumber;
  slider.setAttribute("aria-valuetext", limits[chosen].size);

  const stacks = bars.map(({ title, height, refused }, at) => {
    const isOver = at > chosen && refused > 0 && (hasSlid || inForce !== null);
    return tag("div", { class: "bar", title, style: `width: ${100 / bars.length}%` },
      height > 0 && tag("div", { class: "stack series-0", style: `height: ${height}%` },
        isOver && tag("i", { class: "over", style: `height: ${Math.max(5, refused)}%` })));
  });
  render("histogram", tag("div", { role: "img", "aria-label": label },
    drawGrid(grid),
    tag("div", { class: "bars" }, stacks),
    ticks.map(tick => tag("span", { class: "tick", style: `left: ${tick.at}%` }, tick.label)),
    inForce && tag("b", { class: "in-force", style: `left: ${inForce.at}%` }, tag("span", {}, inForce.label))));
  render("effect", drawWords(limits[chosen].effect));
}
