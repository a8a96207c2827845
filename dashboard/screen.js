// A terminal's screen: the part of xterm's control sequences that shells, pagers and editors need. Others are ignored.

/** @typedef {{color?: string, background?: string, bold?: boolean, underline?: boolean, inverse?: boolean}} Style */
/** @typedef {{text: string, style: Style}} Cell */

const ESC = "\x1b";
const BELL = "\x07";
const SCROLLBACK_MAX = 1000;

/** An unfinished sequence is given up at this length. */
const SEQUENCE_MAX = 1024;

const PALETTE = "222 e66 7c7 db5 6af c8e 5cc ccc 777 f88 9e9 fd7 9cf eaf 8ee fff".split(" ");

/** @type {Cell} */
const BLANK = { text: " ", style: {} };

/** @type {Record<number, Style>} */
const RENDITIONS = {
  1: { bold: true },
  4: { underline: true },
  7: { inverse: true },
  22: { bold: false },
  24: { underline: false },
  27: { inverse: false },
  39: { color: undefined },
  49: { background: undefined },
};

export class Screen {
  /** @type {Cell[][]} */
  lines = [];
  /** @type {Cell[][]} */
  scrollback = [];
  columns = 0;
  /** Equal to `columns` after the last column was written: the next character wraps. */
  x = 0;
  y = 0;
  cursorVisible = true;
  /** True if the program wants arrow keys as `ESC O` instead of `ESC [`. */
  applicationKeys = false;

  #top = 0;
  #bottom = 0;
  #style = BLANK.style;
  #saved = { x: 0, y: 0 };
  /** The normal screen, while the alternate one is shown. @type {{lines: Cell[][], x: number, y: number} | undefined} */
  #normal;
  /** The unfinished sequence, after its `ESC`. @type {string | undefined} */
  #sequence;
  #reply;

  /** @param {number} columns @param {number} rows @param {(text: string) => void} reply answers the program's queries */
  constructor(columns, rows, reply) {
    this.#reply = reply;
    this.resize(columns, rows);
  }

  /** Lines keep what a narrower screen hides. @param {number} columns @param {number} rows */
  resize(columns, rows) {
    this.#keep(this.lines.splice(0, Math.max(0, this.y + 1 - rows)));
    this.lines = Array.from({ length: rows }, (_, y) =>
      Array.from({ length: Math.max(columns, this.lines[y]?.length ?? 0) }, (_, x) => this.lines[y]?.[x] ?? BLANK),
    );
    [this.columns, this.#top, this.#bottom] = [columns, 0, rows - 1];
    this.#move(this.x, this.y);
  }

  /** @param {string} output may end within a sequence */
  write(output) {
    for (const character of output) {
      if (character === ESC) this.#sequence = "";
      else if (this.#sequence !== undefined) this.#continue(this.#sequence + character);
      else if (character < " ") this.#controls[character]?.();
      else this.#print(character);
    }
  }

  /** @type {Record<string, () => void>} */
  #controls = {
    "\r": () => this.#move(0, this.y),
    "\n": () => this.#lineFeed(),
    "\b": () => this.#move(this.x - 1, this.y),
    "\t": () => this.#move(this.x + 8 - (this.x % 8), this.y),
  };

  /** @type {Record<string, () => void>} */
  #escapes = {
    7: () => {
      this.#saved = { x: this.x, y: this.y };
    },
    8: () => this.#move(this.#saved.x, this.#saved.y),
    D: () => this.#lineFeed(),
    M: () => (this.y === this.#top ? this.#scroll(this.#top, -1) : this.#move(this.x, this.y - 1)),
    c: () => this.write(`${ESC}[?1049l${ESC}[?25h${ESC}[m${ESC}[r${ESC}[2J`),
  };

  /** By final character. `count` is the first parameter, at least 1. @type {Record<string, (count: number, all: number[]) => void>} */
  #commands = {
    A: (count) => this.#move(this.x, this.y - count),
    B: (count) => this.#move(this.x, this.y + count),
    C: (count) => this.#move(this.x + count, this.y),
    D: (count) => this.#move(this.x - count, this.y),
    G: (column) => this.#move(column - 1, this.y),
    d: (row) => this.#move(this.x, row - 1),
    H: (row, [, column = 1]) => this.#move(column - 1, row - 1),
    f: (row, all) => this.#commands.H(row, all),
    J: (_, [part]) => this.#eraseScreen(part),
    K: (_, [part]) => this.#eraseLine(part),
    L: (count) => this.#scroll(this.y, -count),
    M: (count) => this.#scroll(this.y, count),
    S: (count) => this.#scroll(this.#top, count),
    T: (count) => this.#scroll(this.#top, -count),
    P: (count) =>
      this.lines[this.y].copyWithin(this.x, this.x + count).fill(BLANK, Math.max(this.x, this.columns - count)),
    "@": (count) => this.lines[this.y].copyWithin(this.x + count, this.x).fill(BLANK, this.x, this.x + count),
    X: (count) => this.lines[this.y].fill(BLANK, this.x, this.x + count),
    m: (_, codes) => {
      this.#style = restyled(this.#style, codes);
    },
    n: (report) => report === 6 && this.#reply(`${ESC}[${this.y + 1};${Math.min(this.x + 1, this.columns)}R`),
    r: (top, [, bottom]) => this.#setRegion(top - 1, Math.min(bottom || Infinity, this.lines.length) - 1),
    "?h": (_, modes) => this.#setModes(modes, true),
    "?l": (_, modes) => this.#setModes(modes, false),
  };

  /** @param {string} sequence */
  #continue(sequence) {
    const unfinished = /^(\[[ -?]*|[\]P^_].*|[ -/]+)$/s.test(sequence) && !sequence.endsWith(BELL);
    this.#sequence = unfinished && sequence.length < SEQUENCE_MAX ? sequence : undefined;
    if (sequence.length === 1) this.#escapes[sequence]?.();
    const [, prefix, parameters, final] = /^\[(\??)([\d;]*)([@-~])$/.exec(sequence) ?? [];
    if (!final) return;
    const numbers = parameters.split(";").map(Number);
    this.#commands[prefix + final]?.(numbers[0] || 1, numbers);
  }

  /** @param {string} text */
  #print(text) {
    if (this.x === this.columns) this.write("\r\n");
    this.lines[this.y][this.x++] = { text, style: this.#style };
  }

  /** @param {number} x @param {number} y */
  #move(x, y) {
    this.x = Math.max(0, Math.min(x, this.columns - 1));
    this.y = Math.max(0, Math.min(y, this.lines.length - 1));
  }

  #lineFeed() {
    if (this.y !== this.#bottom) return this.#move(this.x, this.y + 1);
    if (this.#top === 0) this.#keep([this.lines[0]]);
    this.#scroll(this.#top, 1);
  }

  /** @param {Cell[][]} lines that leave the screen at its top */
  #keep(lines) {
    if (!this.#normal) this.scrollback.push(...lines);
    this.scrollback.splice(0, this.scrollback.length - SCROLLBACK_MAX);
  }

  /** Moves the lines from `top` to the region's end up; down if negative. @param {number} top @param {number} count */
  #scroll(top, count) {
    const region = this.lines.slice(top, this.#bottom + 1);
    const moved = region.map((_, index) => region[index + count] ?? Array(this.columns).fill(BLANK));
    this.lines.splice(top, moved.length, ...moved);
  }

  /** @param {number} part 0: from the cursor, 1: up to it, 2: all */
  #eraseLine(part) {
    const blank = { text: " ", style: { background: this.#style.background } };
    this.lines[this.y].fill(blank, part === 0 ? this.x : 0, part === 1 ? this.x + 1 : undefined);
  }

  /** @param {number} part as for a line; 3: the scrollback */
  #eraseScreen(part) {
    if (part === 3) {
      this.scrollback = [];
      return;
    }
    this.#eraseLine(part);
    for (const line of this.lines.slice(part === 0 ? this.y + 1 : 0, part === 1 ? this.y : undefined)) line.fill(BLANK);
  }

  /** @param {number} top @param {number} bottom */
  #setRegion(top, bottom) {
    if (top < bottom) [this.#top, this.#bottom] = [top, bottom];
    this.#move(0, 0);
  }

  /** @param {number[]} modes @param {boolean} on */
  #setModes(modes, on) {
    if (modes.includes(1)) this.applicationKeys = on;
    if (modes.includes(25)) this.cursorVisible = on;
    if (modes.includes(1049) && on !== Boolean(this.#normal)) this.#switchScreen();
  }

  #switchScreen() {
    const { lines, x, y } = this;
    Object.assign(this, this.#normal ?? { lines: [] });
    this.#normal = this.#normal ? undefined : { lines, x, y };
    this.resize(this.columns, lines.length);
  }
}

/** Applies the parameters of "select graphic rendition". @param {Style} style @param {number[]} codes @returns {Style} */
function restyled(style, [code, ...rest]) {
  if (code === undefined) return style;
  if (code === 0) return restyled({}, rest);
  const [tens, digit] = [Math.floor(code / 10), code % 10];
  if (![3, 4, 9, 10].includes(tens) || digit === 9) return restyled({ ...style, ...RENDITIONS[code] }, rest);
  const layer = tens === 3 || tens === 9 ? "color" : "background";
  if (digit < 8) return restyled({ ...style, [layer]: indexedColor(tens < 9 ? digit : digit + 8) }, rest);
  const [color, length] = rest[0] === 5 ? [indexedColor(rest[1]), 2] : [`rgb(${rest.slice(1, 4)})`, 4];
  return restyled({ ...style, [layer]: color }, rest.slice(length));
}

/** 16 named colours, a cube of 6×6×6, then greys. @param {number} index */
function indexedColor(index) {
  if (index < 16) return `#${PALETTE[index]}`;
  const levels = [36, 6, 1].map((step) => Math.floor((index - 16) / step) % 6);
  return `rgb(${levels.map((level) => (index >= 232 ? 8 + (index - 232) * 10 : level && 55 + level * 40))})`;
}
