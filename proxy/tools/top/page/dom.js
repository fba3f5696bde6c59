// Makes the document match a description with few changes, so that the selection, the focus and the scroll
// position survive. Names come from strangers: a string only ever becomes a text node or an attribute's value.

/** @typedef {Record<string, string | number | false | undefined | ((event: never) => void)>} Attributes */
/** @typedef {{name: string, attributes: Attributes, children: (Tag | string)[]}} Tag */
/** @typedef {Tag | string | false | null | undefined | Content[]} Content */

const RTL_LETTER = String.raw`[\u0590-\u08FF\uFB1D-\uFDFF\uFE70-\uFEFC\u{10800}-\u{10FFF}\u{1E800}-\u{1EFFF}]`;
/** Words of the scripts that run from right to left, with the spaces between them. */
const RIGHT_TO_LEFT = new RegExp(`(${RTL_LETTER}+(?: ${RTL_LETTER}+)*)`, "u");

/** @type {WeakMap<Node, {key: string, attributes: Attributes}>} */
const rendered = new WeakMap();
/** @type {Range | undefined} The text that the running refresh must leave alone. */
let keptRange;

/**
 * Describes an element. The attribute `data-key` identifies it among siblings whose order can change.
 * @type {(name: string, attributes?: Attributes, ...children: Content[]) => Tag}
 */
export const tag = (name, attributes = {}, ...children) => ({ name, attributes, children: flattened(children) });

/** @param {Content[]} content */
export const quiet = (...content) => tag("span", { class: "quiet" }, content);

/** @type {(items: Content[], separator: Content) => Content} */
export const joined = (items, separator) => items.map((item, at) => [at > 0 && separator, item]);

/** @param {string} id */
export const byId = id => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
export const control = id => /** @type {HTMLInputElement} */ (byId(id));

/** @type {(id: string, ...content: Content[]) => void} */
export const render = (id, ...content) => patchChildren(byId(id), flattened(content));

/**
 * Copies the text of an element, and says on the button whether that has worked.
 * @type {(source: HTMLElement, button: HTMLElement) => Promise<void>}
 */
export async function copyText(source, button) {
  const label = /** @type {Text} */ (button.firstChild);
  try {
    await navigator.clipboard.writeText(source.textContent);
    label.nodeValue = "Copied";
  } catch {
    // Without TLS, only localhost has navigator.clipboard.
    getSelection()?.selectAllChildren(source);
    label.nodeValue = document.execCommand("copy") ? "Copied" : "Press Ctrl+C";
  }
  setTimeout(() => label.replaceData(0, label.length, "Copy"), 2000);
}

export function selectedRange() {
  const selection = getSelection();
  return selection?.rangeCount && !selection.isCollapsed ? selection.getRangeAt(0) : undefined;
}

/**
 * Draws everything except for the selected text.
 * @param {() => void} drawing
 */
export function keepingSelection(drawing) {
  keptRange = selectedRange();
  try {
    drawing();
  } finally {
    keptRange = undefined;
  }
}

/**
 * Whether the element with this `data-key` has the focus or the selection, so that a shortened list must keep it.
 * @param {string} key
 */
export const isInUse = key => [document.activeElement, keptRange?.startContainer.parentElement]
  .some(element => element?.closest("tr, li")?.getAttribute("data-key") === key);

/** @type {(content: Content) => (Tag | string)[]} */
function flattened(content) {
  if (Array.isArray(content)) return content.flatMap(flattened);
  if (!content) return [];
  if (typeof content !== "string" || !RIGHT_TO_LEFT.test(content)) return [content];

  // Otherwise an Arabic name would draw the figures behind it to its left, as in `user:NAME=12Ki`.
  const pieces = content.split(RIGHT_TO_LEFT);
  return pieces.map((piece, at) => at % 2 ? { name: "bdi", attributes: {}, children: [piece] } : piece).filter(Boolean);
}

/** @param {Node} node */
const isKept = node => keptRange?.intersectsNode(node) ?? false;

/**
 * @param {HTMLElement} parent
 * @param {(Tag | string)[]} children
 */
function patchChildren(parent, children) {
  const before = [...parent.childNodes];
  const unused = new Map(before.map(node => [rendered.get(node)?.key, node]));
  /** @type {Map<string, number>} */
  const occurrences = new Map();
  const after = children.map(child => {
    const kind = typeof child === "string" ? "" : `${child.name} ${child.attributes["data-key"] ?? ""}`;
    occurrences.set(kind, (occurrences.get(kind) ?? 0) + 1);
    const key = `${occurrences.get(kind)} ${kind}`;
    const node = patched(unused.get(key), child, key);
    unused.delete(key);
    return node;
  });
  if (after.length === before.length && after.every((node, at) => node === before[at])) return;

  // A node that is moved loses the focus and the selection. So it stays, and its siblings move around it.
  const fixed = before.filter(node => isKept(node) || node.contains(document.activeElement));
  const gone = [...unused.values()];
  if (fixed.length > 1 || gone.some(isKept)) return;
  if (gone.some(node => node.contains(document.activeElement))) {
    /** @type {HTMLElement | null} */ (parent.closest("[tabindex]"))?.focus({ preventScroll: true });
  }
  for (const node of gone) node.remove();
  let next = parent.firstChild;
  for (const node of after) {
    if (node === next || node === fixed[0]) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/**
 * @param {ChildNode | undefined} existing
 * @param {Tag | string} wanted
 * @param {string} key
 * @returns {ChildNode}
 */
function patched(existing, wanted, key) {
  if (typeof wanted === "string") {
    const text = existing ?? document.createTextNode(wanted);
    if (text.nodeValue !== wanted && !isKept(text)) text.nodeValue = wanted;
    rendered.set(text, { key, attributes: {} });
    return text;
  }
  const element = /** @type {HTMLElement} */ (existing ?? document.createElement(wanted.name));
  const previous = rendered.get(element)?.attributes ?? {};
  for (const name of Object.keys({ ...previous, ...wanted.attributes })) {
    const value = wanted.attributes[name];
    if (value === previous[name]) continue;
    if (name.startsWith("on")) Reflect.set(element, name, value);
    else if (value === undefined || value === false) element.removeAttribute(name);
    // The page's policy forbids the attribute, but not the property.
    else if (name === "style") element.style.cssText = String(value);
    else element.setAttribute(name, String(value));
  }
  rendered.set(element, { key, attributes: wanted.attributes });
  patchChildren(element, wanted.children);
  return element;
}
