// A table whose columns sort and explain themselves.

/** @import { Table, TableRow } from "./answer.js" */
/** @import { Content } from "./dom.js" */
import { isInUse, tag } from "./dom.js";
import { redraw } from "./view.js";
import { drawWords, plainWords } from "./words.js";

/** @type {Map<string, {heading: string, isReversed: boolean}>} The order that the reader has chosen for a table. */
const orders = new Map();
/** @type {Set<string>} The shortened lists that the reader has opened. */
const expanded = new Set();
const COLLATOR = new Intl.Collator("en", { numeric: true });

/** @type {(table: Table) => Content} */
export function drawTable({ label, columns, rows, sorted_by: sortedBy, most }) {
  const chosen = orders.get(label);
  const isValid = chosen && columns.some(column => column.name === chosen.heading);
  const order = isValid ? chosen : { heading: sortedBy, isReversed: false };
  const sorting = columns.findIndex(column => column.name === order.heading);
  const isAscending = sorting >= 0 && (columns[sorting].starts_lowest || rows[0].orders[sorting] === null) !== order.isReversed;
  const sorted = [...rows];
  if (sorting >= 0) sorted.sort((one, other) => compare(one, other, sorting) * (isAscending ? 1 : -1));
  sorted.sort((one, other) => Number(other.comes_first) - Number(one.comes_first));

  const headings = columns.map(({ name, meaning, layout }, at) => {
    const id = `${label} ${at}`.replaceAll(" ", "-");
    const onclick = () => {
      orders.set(label, { heading: name, isReversed: at === sorting && !order.isReversed });
      redraw();
    };
    const sort = at === sorting && (isAscending ? "ascending" : "descending");
    return tag("th", { scope: "col", class: layout, "aria-sort": sort, "data-key": name },
      tag("button", { type: "button", "aria-describedby": id, onclick }, name),
      tag("span", { id, role: "tooltip", class: at < columns.length / 2 ? "start" : "end" }, meaning));
  });
  const { shown, toggle } = shortened(label, sorted, most);
  const lines = shown.map(({ row, id }) => tag("tr", { "data-key": id }, columns.map(({ name, layout }, at) =>
    tag("td", { class: layout, "data-key": name }, drawWords(row.cells[at])))));
  return [
    tag("div", { class: "table", tabindex: -1, "data-key": label },
      tag("table", { "aria-label": label }, tag("thead", {}, tag("tr", {}, headings)), tag("tbody", {}, lines))),
    toggle,
  ];
}

/**
 * The first rows of a list, each with its `data-key`, and a button for the others.
 * @template {{key: string}} Row
 * @param {string} label
 * @param {Row[]} rows
 * @param {number} most
 */
export function shortened(label, rows, most) {
  const isExpanded = expanded.has(label);
  const onclick = () => {
    if (!expanded.delete(label)) expanded.add(label);
    redraw();
  };
  const text = isExpanded ? "Show fewer" : `Show all ${rows.length.toLocaleString("en")}`;
  return {
    shown: rows.map(row => ({ row, id: `${label} ${row.key}` }))
      .filter(({ id }, at) => isExpanded || at < most || isInUse(id)),
    toggle: rows.length > most && tag("button", { type: "button", class: "more", "data-key": label, onclick }, text),
  };
}

/** @type {(one: TableRow, other: TableRow, column: number) => number} */
function compare(one, other, column) {
  const figure = one.orders[column];
  if (figure !== null) return figure - (other.orders[column] ?? -1);
  return COLLATOR.compare(plainWords(one.cells[column]), plainWords(other.cells[column]));
}
