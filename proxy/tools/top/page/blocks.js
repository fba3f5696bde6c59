// Draws the parts from which the page is made, as `blocks.rs` describes them.

/** @import { Block, Card, Fact } from "./answer.js" */
/** @import { Content } from "./dom.js" */
import { byId, copyText, quiet, tag } from "./dom.js";
import { drawTable } from "./table.js";
import { drawWords } from "./words.js";

/** @type {(blocks: Block[]) => Content} */
export const drawBlocks = blocks => blocks.map(drawBlock);

/** @type {(card: Card | null) => Content} */
export const drawCard = card => card && tag("section", { class: "card", "data-key": card.key }, drawCardContent(card));

/** @type {(card: Card, title?: Content) => Content} */
export const drawCardContent = (card, title = tag("h2", {}, drawWords(card.title))) =>
  [tag("div", { class: "title" }, title, card.remark.length > 0 && quiet(drawWords(card.remark))), drawBlocks(card.blocks)];

/** @type {(block: Block) => Content} */
function drawBlock(block) {
  if ("paragraph" in block) return tag("p", {}, drawWords(block.paragraph));
  if ("facts" in block) return tag("dl", { class: "facts" }, block.facts.map(drawFact));
  if ("table" in block) return drawTable(block.table);
  if ("pair" in block) return tag("div", { class: "pair even" }, drawBlocks(block.pair));
  const { key, title, blocks } = block.section;
  return tag("section", { "data-key": key }, tag("h3", {}, drawWords(title)), drawBlocks(blocks));
}

/** @type {(fact: Fact) => Content} */
function drawFact({ term, copy, value }) {
  /** @param {MouseEvent & {currentTarget: HTMLElement}} event */
  const onclick = event => copyText(byId("selector"), event.currentTarget);
  const copied = copy !== null && [tag("code", { id: "selector" }, copy), tag("button", { type: "button", onclick }, "Copy")];
  return [tag("dt", { "data-key": term }, term), tag("dd", { "data-key": term }, copied, drawWords(value))];
}
