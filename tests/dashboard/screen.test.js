// The terminal's screen, without a browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Screen } from "../../dashboard/screen.js";

/** A screen of 5×3 after this output, which arrives one character at a time; `^` stands for ESC. @param {string} output */
function after(output) {
  const screen = new Screen(5, 3, (reply) => screen.write(`\r${reply.slice(2)}`));
  for (const character of output.replaceAll("^", "\x1b")) screen.write(character);
  return screen;
}

/** @param {import("../../dashboard/screen.js").Cell[][]} lines */
function text(lines) {
  const rows = lines.map((cells) => cells.map((cell) => cell.text).join(""));
  return rows.map((row) => row.trimEnd()).join("|");
}

const CASES = [
  ["a full line wraps only at the next character", "abcde\r\nfghijk", "abcde|fghij|k"],
  ["characters are deleted and inserted", "abcd^[2G^[P^[2@", "a  cd||"],
  ["the screen is erased from the cursor", "ab\r\ncd\r\nef^[2;2H^[J", "ab|c|"],
  ["only the region scrolls", "a\r\nb\r\nc^[1;2r\n\n", "b||c"],
  ["lines are inserted", "a\r\nb^[H^[L", "|a|b"],
  ["the normal screen comes back", "ab^[?1049h^[Hxyz^[?1049lc", "abc||"],
  ["titles and unknown sequences print nothing", "^]0;title\x07^]8;;x^\\^(B^[>4;2ma", "a||"],
  ["the cursor stays on the screen, and is reported", "^[99999;99999H^[99999999999S^[6n", "||3;5R"],
];

for (const [name, output, expected] of CASES) {
  test(name, () => assert.equal(text(after(output).lines), expected));
}

test("colours are named, indexed or direct", () => {
  const styles = after("^[1;31ma^[0;48;5;196mb^[;38;2;1;2;3mc").lines[0].map(({ style }) => style);
  assert.deepEqual(styles.slice(0, 3), [
    { bold: true, color: "#e66" },
    { background: "rgb(255,0,0)" },
    { color: "rgb(1,2,3)" },
  ]);
});

test("the scrollback is bounded", () => {
  assert.equal(after("x\r\n".repeat(1500)).scrollback.length, 1000);
});
