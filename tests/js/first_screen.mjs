// Asserts what a user sees without scrolling.

import assert from 'node:assert/strict';
import { eventually } from './chromium.mjs';

/** Runs in the page. Returns why the element cannot be read, or nothing. */
function obstacle(element) {
  const box = element.getBoundingClientRect();
  if (!box.width || !box.height) return 'has no size';
  if (box.top < -1 || box.left < -1 || box.bottom > innerHeight + 1 || box.right > innerWidth + 1) {
    return `is at ${[box.left, box.top, box.right, box.bottom].map(Math.round)} on a screen of ${innerWidth}×${innerHeight}`;
  }
  // A text that wraps has a box for each line, and the middle of them all may belong to its neighbour.
  const [line] = element.getClientRects();
  const topmost = document.elementFromPoint(line.left + line.width / 2, line.top + line.height / 2);
  if (!topmost || !(element.contains(topmost) || topmost.contains(element))) return `is covered by ${topmost?.className}`;
}

/** Waits until each locator's first match is wholly on the screen as it is scrolled now, and not covered. */
export async function inFirstScreen(...locators) {
  for (const locator of locators) {
    await eventually(async () => {
      const found = await locator.first().evaluate(obstacle);
      assert(!found, `${locator} ${found}`);
    });
  }
}
