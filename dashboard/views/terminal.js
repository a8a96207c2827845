// A shell in a container, over the WebSocket of `pods/exec`.

/** @import { Cell, Style } from "../screen.js" */
/** @import { Pod } from "../types.js" */
import { openChannels, pathOf, referenceTo } from "../api.js";
import { h, update } from "../dom.js";
import { Screen } from "../screen.js";
import { empty, select } from "../widgets.js";

const CHANNEL = { input: 0, output: 1, status: 3, resize: 4 };
const SHELL = ["sh", "-c", "export TERM=xterm; command -v bash >/dev/null && exec bash; exec sh"];

/** @type {Record<string, string>} */
const KEYS = {
  Enter: "\r",
  Backspace: "\x7f",
  Tab: "\t",
  Escape: "\x1b",
  Delete: "\x1b[3~",
  PageUp: "\x1b[5~",
  PageDown: "\x1b[6~",
};

/** @type {Record<string, string>} */
const CURSOR_KEYS = { ArrowUp: "A", ArrowDown: "B", ArrowRight: "C", ArrowLeft: "D", Home: "H", End: "F" };

/** Keys that a phone's keyboard lacks. */
const BUTTONS = { Esc: "\x1b", Tab: "\t", "Ctrl+C": "\x03", "Ctrl+D": "\x04", "↑": "\x1b[A" };

/** The shell starts on a click, never by opening a link. @param {AbortSignal} signal @param {Pod} pod */
export function terminalTab(signal, pod) {
  const container = select(
    "Container",
    pod.spec.containers.map(({ name }) => [name, name]),
  );
  const place = h("div", { class: "stack" }, empty("The container's image needs to have sh."));
  /** @type {Terminal | undefined} */
  let terminal;
  const onclick = () => {
    terminal?.close();
    terminal = startShell(place, pod, container.value);
  };
  signal.addEventListener("abort", () => terminal?.close());
  return [
    h("div", { class: "controls" }, container, h("button", { class: "primary", onclick }, "Start a shell")),
    place,
  ];
}

/** Opens a shell over the page, until its dialog is closed. @param {Pod} pod @param {string} container */
export function shellDialog(pod, container) {
  const place = h("div", { class: "stack" });
  const title = `Shell in ${container}`;
  const element = h("dialog", { class: "job shell", "aria-label": title });
  const close = h("button", { type: "button", onclick: () => element.close() }, "Close");
  element.append(h("div", { class: "stack" }, h("h1", {}, title), place, h("div", { class: "buttons" }, close)));
  document.querySelector("main")?.append(element);
  element.showModal();
  const terminal = startShell(place, pod, container);
  element.onclose = () => {
    terminal.close();
    element.remove();
  };
  addEventListener("hashchange", () => terminal.close(), { once: true });
}

/** @param {HTMLElement} place @param {Pod} pod @param {string} container */
function startShell(place, pod, container) {
  const parameters = new URLSearchParams({ container, stdin: "true", stdout: "true", tty: "true" });
  for (const word of SHELL) parameters.append("command", word);
  return new Terminal(place, openChannels(`${pathOf(referenceTo(pod), "exec")}?${parameters}`));
}

class Terminal {
  #screen = new Screen(80, 24, (text) => this.#send(text));
  #decoder = new TextDecoder();
  #scrollback = h("div");
  #lines = h("div");
  /** As large as one character, so it also serves to measure. */
  #input = h("textarea", { "aria-label": "Terminal input", autocapitalize: "off", spellcheck: "false" });
  #element = h("div", { class: "console terminal" }, this.#scrollback, this.#lines, this.#input);
  #status = h("span", { class: "muted", role: "status" }, "Connecting…");
  #observer = new ResizeObserver(() => this.#fit());
  #ending = "The connection ended. Is the container running?";
  #frame = 0;
  /** @type {Cell[] | undefined} */
  #lastScrolled;
  #socket;

  /** @param {Element} parent @param {WebSocket} socket */
  constructor(parent, socket) {
    this.#socket = socket;
    socket.onmessage = ({ data }) => this.#receive(new Uint8Array(data));
    socket.onclose = () => update(this.#status, this.#ending);
    socket.onopen = () => {
      update(this.#status, "Connected. Shift+Tab leaves the terminal.");
      this.#observer.observe(this.#element);
    };
    this.#input.onkeydown = (event) => this.#press(event);
    this.#input.oninput = (event) => (event instanceof InputEvent && event.isComposing) || this.#type();
    this.#input.addEventListener("compositionend", () => this.#type());
    this.#element.onclick = () => {
      if (!getSelection()?.toString()) this.#input.focus();
    };
    const buttons = Object.entries(BUTTONS).map(([name, key]) => h("button", { onclick: () => this.#type(key) }, name));
    parent.replaceChildren(this.#element, h("div", { class: "controls" }, buttons, this.#status));
    this.#input.focus();
  }

  close() {
    this.#observer.disconnect();
    this.#socket.close();
  }

  /** @param {string} text */
  #send(text, channel = CHANNEL.input) {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    this.#socket.send(new TextEncoder().encode(String.fromCharCode(channel) + text));
  }

  /** Sends the typed or pasted text, then a special key. */
  #type(key = "") {
    this.#send(this.#input.value.replaceAll("\n", "\r") + key);
    this.#input.value = "";
    this.#input.focus();
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    const sequence = keySequence(event, this.#screen.applicationKeys);
    if (!sequence) return;
    event.preventDefault();
    this.#type(sequence);
  }

  /** @param {Uint8Array} message */
  #receive(message) {
    const text = this.#decoder.decode(message.subarray(1), { stream: true });
    if (message[0] === CHANNEL.output) this.#screen.write(text);
    if (message[0] === CHANNEL.status && text) this.#ending = JSON.parse(text).message ?? "The shell has ended.";
    this.#frame ||= requestAnimationFrame(() => this.#draw());
  }

  #fit() {
    const cell = this.#input.getBoundingClientRect();
    const columns = Math.max(10, Math.floor(this.#lines.clientWidth / cell.width));
    const rows = Math.max(4, Math.floor(this.#element.clientHeight / cell.height) - 2);
    this.#screen.resize(columns, rows);
    this.#send(JSON.stringify({ Width: columns, Height: rows }), CHANNEL.resize);
    this.#draw();
  }

  #draw() {
    const { lines, scrollback, x, y, cursorVisible } = this.#screen;
    const drawn = this.#lastScrolled ? scrollback.lastIndexOf(this.#lastScrolled) + 1 : 0;
    this.#scrollback.append(...scrollback.slice(drawn).map((cells) => line(cells, -1)));
    while (this.#scrollback.childElementCount > scrollback.length) this.#scrollback.firstChild?.remove();
    this.#lastScrolled = scrollback.at(-1);
    update(
      this.#lines,
      lines.map((cells, row) => line(cells, cursorVisible && row === y ? x : -1)),
    );
    this.#element.scrollTop = this.#element.scrollHeight;
    this.#frame = 0;
  }
}

/** `undefined` for keys that the browser handles, such as Ctrl+V. @param {KeyboardEvent} event @param {boolean} applicationKeys */
function keySequence({ key, ctrlKey, altKey, shiftKey, metaKey, isComposing }, applicationKeys) {
  if (metaKey || isComposing || (shiftKey && key === "Tab")) return undefined;
  if (ctrlKey && !altKey && /^[a-uw-z[\\\]]$/.test(key)) return String.fromCharCode(key.charCodeAt(0) % 32);
  return key in CURSOR_KEYS ? `\x1b${applicationKeys ? "O" : "["}${CURSOR_KEYS[key]}` : KEYS[key];
}

/** @param {Cell[]} cells @param {number} cursor its column, or -1 */
function line(cells, cursor) {
  /** @type {Cell[]} */
  const runs = [];
  for (const [column, cell] of cells.entries()) {
    const style = column === cursor ? { ...cell.style, inverse: !cell.style.inverse } : cell.style;
    const last = runs.at(-1);
    if (last?.style === style) last.text += cell.text;
    else runs.push({ text: cell.text, style });
  }
  return h(
    "div",
    {},
    runs.map(({ text, style }) => h("span", { style: css(style) }, text)),
  );
}

/** @param {Style} style */
function css({ color = "var(--console-text)", background = "var(--console)", bold, underline, inverse }) {
  const colors = inverse ? `color:${background};background:${color}` : `color:${color};background:${background}`;
  return `${colors};${bold ? "font-weight:bold;" : ""}${underline ? "text-decoration:underline" : ""}`;
}
