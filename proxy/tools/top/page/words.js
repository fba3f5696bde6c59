// Draws words with their marks and links, as `tools/shared/rich.rs` describes them.

/** @import { Emphasis, Run, Words } from "./answer.js" */
/** @import { Content } from "./dom.js" */
import { joined, quiet, tag } from "./dom.js";
import { dayAndTime, minuteOfDay } from "./times.js";
import { NO_DETAILS, link } from "./view.js";

/** @type {Partial<Record<Emphasis, string>>} Any other mark is a class. */
const ELEMENTS = { strong: "strong", code: "code", line: "div" };

/** @type {(words: Words) => Content} */
export const drawWords = words => words.map(drawRun);

/**
 * Without marks, for a title or a comparison.
 * @type {(words: Words) => string}
 */
export const plainWords = words => words.map(run => {
  if (typeof run === "string") return run;
  if ("text" in run) return plainWords(run.text);
  if ("parts" in run) return run.parts.join(" ");
  if ("moment" in run) return dayAndTime(run.moment);
  return "minute" in run ? minuteOfDay(run.minute) : "";
}).join("");

/** @type {(run: Run) => Content} */
function drawRun(run) {
  if (typeof run === "string") return run;
  if ("mark" in run) return tag(ELEMENTS[run.mark] ?? "span", { class: !ELEMENTS[run.mark] && run.mark }, drawWords(run.text));
  if ("title" in run) return tag("span", { title: run.title }, drawWords(run.text));
  if ("field" in run) return link({ [run.field]: run.value }, drawWords(run.text));
  if ("lines" in run) return tag("details", {}, tag("summary", {}, drawWords(run.text)), run.lines.map(line => tag("p", {}, drawWords(line))));
  if ("percent" in run) return tag("span", { class: "meter" }, tag("i", { class: run.colour, style: `width: ${Math.min(100, run.percent)}%` }));
  if (!("parts" in run)) return plainWords([run]);

  const { parts, opens } = run;
  const name = parts.length > 1 ? joined(parts.map(part => tag("bdi", {}, part)), quiet(" › ")) : parts[0].trim() ? parts[0] : "(empty)";
  return opens ? link({ ...NO_DETAILS, ...opens }, name, { class: "name", "data-key": opens.name }) : name;
}
