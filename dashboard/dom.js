// Builds and updates elements. Strings only ever become text nodes and attribute values.

/** @typedef {Node | string | number | false | null | undefined | unknown[]} Child An array holds further children. */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {Attributes} attributes @param {Child[]} children
 */
export function h(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/** @param {string} tag @param {Attributes} attributes @param {Child[]} children */
export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * Replaces an element's content in place, so that focus, selection, scroll positions and open details survive.
 * Children are matched by `data-key`, else by position. Of event handlers, only `onclick` is updated.
 * @param {Element} parent @param {Child[]} children
 */
export function update(parent, ...children) {
  const wanted = nodes(children);
  const keyed = new Map([...parent.children].map((child) => [keyOf(child), child]));
  let next = parent.firstChild;
  for (const node of wanted) {
    const key = keyOf(node);
    const match = key ? keyed.get(key) : next;
    keyed.delete(match ? keyOf(match) : null);
    if (match && match === next) next = match.nextSibling;
    else parent.insertBefore(match ?? node, next);
    if (match) morph(match, node);
  }
  for (const node of [...parent.childNodes].slice(wanted.length)) node.remove();
}

/** @param {Node} node */
function keyOf(node) {
  return node instanceof Element ? node.getAttribute("data-key") : null;
}

/** @param {ChildNode} node @param {Node} wanted */
function morph(node, wanted) {
  if (node.nodeName !== wanted.nodeName) {
    node.replaceWith(wanted);
  } else if (node instanceof Element && wanted instanceof Element) {
    for (const name of new Set([...node.getAttributeNames(), ...wanted.getAttributeNames()])) {
      const value = wanted.getAttribute(name);
      if (name !== "open" && value !== node.getAttribute(name)) setAttribute(node, name, value ?? false);
    }
    if (node instanceof HTMLElement && wanted instanceof HTMLElement) node.onclick = wanted.onclick;
    update(node, [...wanted.childNodes]);
  } else if (node.nodeValue !== wanted.nodeValue) {
    node.nodeValue = wanted.nodeValue;
  }
}

/**
 * @template {Element} E
 * @param {E} element @param {Attributes} attributes @param {Child[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) setAttribute(element, name, value);
  element.append(...nodes(children));
  return element;
}

/** @param {Element} element @param {string} name @param {Attributes[string]} value */
function setAttribute(element, name, value) {
  if (value === false || value === undefined) element.removeAttribute(name);
  // The content security policy forbids `style` as an attribute, but allows the property.
  else if (typeof value === "function" || name === "style") Reflect.set(element, name, value);
  else element.setAttribute(name, value === true ? "" : String(value));
}

/** @param {unknown[]} children */
function nodes(children) {
  const shown = children.flat(Infinity).filter((child) => child || child === 0);
  return shown.map((child) => (child instanceof Node ? child : new Text(String(child))));
}
