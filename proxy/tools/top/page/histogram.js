// The histogram of message sizes, and what the default limit under its slider would refuse.

/** @import { Matches } from "./filter.js" */
/** @import { OtherLimit, Report } from "./report.js" */
import { control, render, tag } from "./dom.js";
import { isFiltered } from "./filter.js";
import { redraw, view } from "./view.js";
import { ago, bytes, clientText, count, counted, limitText, shortBytes, shortCount } from "./words.js";

/** Until the reader moves the slider, it follows the limit in force. */
let hasSlid = false;

export function slide() {
  hasSlid = true;
  redraw();
}

/**
 * @param {Report} report
 * @param {Matches} matches
 */
export function drawHistogram(report, matches) {
  const { way, span } = view;
  const { limit, other_limits: others } = report[way];
  const exactFrom = report.exact_from[way === "sent" ? 0 : 1];
  const slider = control("limit");
  if (!hasSlid) slider.valueAsNumber = others.filter(other => other.limit < (limit || Infinity)).length;
  const chosen = slider.valueAsNumber;
  slider.setAttribute("aria-valuetext", bytes(others[chosen].limit));

  const counts = others.map(other => other.sizes[span]);
  counts.push(counts.reduce((rest, messages) => rest - messages, report[way][span].messages));
  // On a logarithmic scale, one large message among millions of small ones can be seen.
  const decades = Math.ceil(Math.log10(Math.max(10, ...counts)));
  /** @param {number} messages */
  const y = messages => 100 * (Math.log10(messages) + 0.5) / (decades + 0.5);
  /** @param {number} size */
  const x = size => 100 * Math.min(1, Math.max(0, (Math.log2(size / others[0].limit) + 1) / counts.length));
  const bars = counts.map((messages, at) => {
    // Only the messages that would certainly be refused are red.
    const isOver = at > chosen && others[at - 1].limit >= exactFrom && (hasSlid || limit > 0);
    const refused = isOver ? others[at - 1][span].messages - (others[at]?.[span].messages ?? 0) : 0;
    const title = `${others[at] ? `up to ${bytes(others[at].limit)}` : "larger"}: ${counted(messages, "message")}`;
    return tag("div", { class: "bar", title, style: `width: ${100 / counts.length}%` },
      messages > 0 && tag("div", { class: "stack series-0", style: `height: ${y(messages)}%` },
        refused > 0 && tag("i", { class: "over", style: `height: ${Math.max(5, 100 * refused / messages)}%` })));
  });
  render("histogram", tag("div", { role: "img", "aria-label": `The number of ${way} messages by size` },
    Array.from({ length: decades + 1 }, (_, at) =>
      tag("div", { class: "grid", style: `bottom: ${y(10 ** at)}%` }, tag("span", {}, shortCount(10 ** at)))),
    tag("div", { class: "bars" }, bars),
    others.map((other, at) => at % 4 === 2 && tag("span", { class: "tick", style: `left: ${x(other.limit)}%` }, shortBytes(other.limit))),
    limit > 0 && tag("b", { class: "in-force", style: `left: ${x(limit)}%` }, tag("span", {}, `default ${limitText(limit)}`))));
  const senders = others[chosen][span].clients.map(sender => ({ ...sender, messages: matches.overOtherLimit(sender, chosen) }));
  render("effect", effectOf(report, others[chosen], senders.filter(sender => sender.messages > 0), exactFrom));
}

/**
 * @param {Report} report
 * @param {OtherLimit} other
 * @param {OtherLimit["day"]["clients"]} senders are those that the filter keeps
 * @param {number} exactFrom is the limit below which the refusals are an upper bound
 */
function effectOf(report, other, senders, exactFrom) {
  const { way, span } = view;
  const { limit } = report[way];
  const reload = report.reload_age_seconds;
  const isBound = other.limit < exactFrom;
  const isPartial = exactFrom > 0 && limit > 0 && reload !== null && reload <= report.covered_seconds[span];
  const bound = isBound ? "at most " : isPartial ? "at least " : "";
  // The name is that of a user, or of its only client with such messages.
  const rows = [...report.by_user, ...report.by_client];
  const most = senders.map(({ name, messages }) => `${clientText(rows.find(row => row.name === name) ?? { name })} (${count(messages)})`).join(", ");
  return [
    `A default limit of ${bytes(other.limit)} would refuse ${bound}${count(other[span].messages)} of these messages`,
    isFiltered() && " of all clients",
    most ? `${isFiltered() ? ", among them" : ":"} ${most}.` : ".",
    isBound ? " Rules keep their limits, and may allow some of them." : " Rules keep their limits.",
    isPartial && ` Messages over ${limitText(limit)} are complete only since the reload ${ago(reload)}.`,
  ];
}
