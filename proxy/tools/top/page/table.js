// A table whose columns sort and explain themselves.

/** @import { Content } from "./dom.js" */
import { isInUse, tag } from "./dom.js";
import { redraw } from "./view.js";
import { count } from "./words.js";

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} heading
 * @property {string} meaning
 * @property {(row: Row) => string | number} value The rows are sorted by it.
 * @property {(row: Row) => Content} [cell] The default is the value.
 * @property {boolean} [startsAscending] By default only text does.
 * @property {"number" | "text" | "prose" | "short"} [layout] The default follows from the value.
 */

/** @type {Map<string, {heading: string, isReversed: boolean}>} The order that the reader has chosen for a table. */
const orders = new Map();
/** @type {Set<string>} The shortened lists that the reader has opened. */
const expanded = new Set();
const COLLATOR = new Intl.Collator("en", { numeric: true });

/**
 * @template Row
 * @param {object} options
 * @param {string} options.label is unique in the page
 * @param {Row[]} options.rows
 * @param {(row: Row) => unknown} options.key identifies a row from one report to the next
 * @param {(Column<Row> | false)[]} options.columns
 * @param {string} [options.sortBy] is a heading; without one, the rows keep their order
 * @param {(row: Row) => boolean} [options.comesFirst] overrules any order
 * @param {number} [options.most] rows are shown until the reader asks for all
 * @param {Content} [options.empty]
 * @returns {Content}
 */
export function table({ label, rows, key, columns: optional, sortBy = "", comesFirst, most = Infinity, empty }) {
  if (!rows.length) return empty;
  const columns = optional.filter(column => column !== false);
  const chosen = orders.get(label);
  const isValid = chosen && columns.some(column => column.heading === chosen.heading);
  const order = isValid ? chosen : { heading: sortBy, isReversed: false };
  /** @param {Column<Row>} column */
  const isText = column => typeof column.value(rows[0]) === "string";
  const layouts = columns.map(column => column.layout ?? (isText(column) ? "text" : "number"));

  const sorting = columns.find(column => column.heading === order.heading);
  const isAscending = sorting && (sorting.startsAscending ?? isText(sorting)) !== order.isReversed;
  const sorted = [...rows];
  if (sorting) sorted.sort((one, other) => compare(sorting.value(one), sorting.value(other)) * (isAscending ? 1 : -1));
  if (comesFirst) {
    const first = new Set(rows.filter(comesFirst));
    sorted.sort((one, other) => Number(first.has(other)) - Number(first.has(one)));
  }

  const headings = columns.map((column, at) => {
    const id = `${label} ${at}`.replaceAll(" ", "-");
    const onclick = () => {
      orders.set(label, { heading: column.heading, isReversed: column === sorting && !order.isReversed });
      redraw();
    };
    const sort = column === sorting && (isAscending ? "ascending" : "descending");
    return tag("th", { scope: "col", class: layouts[at], "aria-sort": sort, "data-key": column.heading },
      tag("button", { type: "button", "aria-describedby": id, onclick }, column.heading),
      tag("span", { id, role: "tooltip", class: at < columns.length / 2 ? "start" : "end" }, column.meaning));
  });
  const { shown, toggle } = shortened(label, sorted, key, most);
  const lines = shown.map(({ row, id }) => tag("tr", { "data-key": id }, columns.map((column, at) =>
    tag("td", { class: layouts[at], "data-key": column.heading }, cellOf(column, row)))));
  return [
    tag("div", { class: "table", tabindex: -1, "data-key": label },
      tag("table", { "aria-label": label }, tag("thead", {}, tag("tr", {}, headings)), tag("tbody", {}, lines))),
    toggle,
  ];
}

/**
 * The first rows of a list, each with its `data-key`, and a button for the others.
 * @template Row
 * @param {string} label
 * @param {Row[]} rows
 * @param {(row: Row) => unknown} key
 * @param {number} most
 */
export function shortened(label, rows, key, most) {
  const isExpanded = expanded.has(label);
  const onclick = () => {
    if (!expanded.delete(label)) expanded.add(label);
    redraw();
  };
  const text = isExpanded ? "Show fewer" : `Show all ${count(rows.length)}`;
  return {
    shown: rows.map(row => ({ row, id: JSON.stringify([label, key(row)]) }))
      .filter(({ id }, at) => isExpanded || at < most || isInUse(id)),
    toggle: rows.length > most && tag("button", { type: "button", class: "more", "data-key": label, onclick }, text),
  };
}

/** @type {<Row>(column: Column<Row>, row: Row) => Content} */
export function cellOf(column, row) {
  if (column.cell) return column.cell(row);
  const value = column.value(row);
  return typeof value === "number" ? count(value) : value;
}

/** @type {(one: string | number, other: string | number) => number} */
const compare = (one, other) => typeof one === "string" ? COLLATOR.compare(one, String(other)) : one - Number(other);
