// What the reader has chosen. The URL's fragment holds it, so that a link shows the same view:
// #/traffic?filter=shop&span=day

/** @import { Attributes, Content, Tag } from "./dom.js" */
import { selectedRange, tag } from "./dom.js";

/** @typedef {ReturnType<typeof parseView>} View */

export const TABS = /** @type {const} */ (["overview", "traffic", "refusals", "limits", "problems"]);
export const NO_DETAILS = /** @type {const} */ ({ details: "", name: "", vhost: "", user: "", id: "" });
const DEFAULT_VIEW = parseView("");

export const view = parseView(location.hash);

/** @param {string} fragment */
function parseView(fragment) {
  const [path] = fragment.split("?");
  const fields = new URLSearchParams(fragment.slice(path.length));
  /** @type {<const T extends string>(field: string, choices: readonly T[]) => T} */
  const oneOf = (field, choices) => choices.find(choice => choice === fields.get(field)) ?? choices[0];
  return {
    tab: TABS.find(tab => path === `#/${tab}`) ?? TABS[0],
    filter: fields.get("filter") ?? "",
    way: oneOf("way", ["sent", "received"]),
    span: oneOf("span", ["hour", "day"]),
    measure: oneOf("measure", ["bytes", "messages"]),
    /** A time within the chosen slot, in seconds since 1970. */
    at: fields.get("at") ?? "",
    /** The table of the tab Traffic. Its default depends on the site. */
    by: oneOf("by", ["", "users", "clients", "addresses", "largest"]),
    /** The kind of the row whose details are open. `name` and `vhost` identify that row. */
    details: oneOf("details", ["", "user", "client", "address", "rule"]),
    name: fields.get("name") ?? "",
    vhost: fields.get("vhost") ?? "",
    /** Two clients can have one name, such as `b c` of the user `a`, and `c` of the user `a b`. */
    user: fields.get("user") ?? "",
    id: fields.get("id") ?? "",
  };
}

/**
 * The fields that differ from their defaults, as the query of a URL.
 * @param {Partial<View>} chosen
 */
function queryOf(chosen) {
  const fields = Object.entries(chosen).filter(([field, value]) => value !== Reflect.get(DEFAULT_VIEW, field));
  return fields.length ? `?${new URLSearchParams(fields)}` : "";
}

/** @param {Partial<View>} changes */
function fragmentWith(changes) {
  const { tab, ...others } = { ...view, ...changes };
  return `#/${tab}${queryOf(others)}`;
}

/** What the tabs need from sizegate. An answer has all of them, with all tables and slots. */
export const tabQuestion = () => queryOf({ filter: view.filter, way: view.way, span: view.span, measure: view.measure });

/** That question, with the row whose details are open. */
export const question = () => queryOf({ ...view, tab: DEFAULT_VIEW.tab, by: "", at: "" });

export const redraw = () => dispatchEvent(new Event("redraw"));

/**
 * Changes the view without an entry in the browser's history.
 * @param {Partial<View>} changes
 */
export function choose(changes) {
  Object.assign(view, changes);
  redraw();
  history.replaceState(history.state, "", fragmentWith({}));
}

/** Whether the browser is on its way back from the details. A second step back would leave the page. */
let isClosing = false;

/** Returns to the entry of the history from which the details were opened, so that Back leads to the view before that. */
export function closeDetails() {
  if (isClosing) return;
  isClosing = detailsDepth() > 0;
  if (isClosing) history.go(-detailsDepth());
  else choose(NO_DETAILS);
}

/**
 * The number of links that were followed since a view without details. It is 0 if a URL has opened the details.
 * @returns {number}
 */
const detailsDepth = () => history.state?.detailsDepth ?? 0;

export function followFragment() {
  const tab = view.tab;
  isClosing = false;
  Object.assign(view, parseView(location.hash));
  redraw();
  if (view.tab !== tab) scrollTo(0, 0);
}

/** @type {(changes: Partial<View>, content: Content, attributes?: Attributes) => Tag} */
export const link = (changes, content, attributes) =>
  tag("a", { href: fragmentWith(changes), draggable: "false", onclick: followLink, ...attributes }, content);

/**
 * A browser that follows the link by itself may drop the focus.
 * @param {MouseEvent & {currentTarget: HTMLAnchorElement}} event
 */
function followLink(event) {
  if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  // Selecting a name with the mouse ends in a click too.
  if (event.detail > 0 && event.currentTarget.contains(selectedRange()?.commonAncestorContainer ?? null)) return;

  const { hash, href } = event.currentTarget;
  const hasWayBack = parseView(hash).details && (!view.details || detailsDepth() > 0);
  if (href !== location.href) history.pushState({ detailsDepth: hasWayBack ? detailsDepth() + 1 : 0 }, "", href);
  followFragment();
}
