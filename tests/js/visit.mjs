// Drives Debian's Chromium over a node's pages, as a person does: types, clicks, presses Tab, and waits for what appears.
//
// `node visit.mjs VISIT`, where VISIT is JSON: url of the node, shots (a folder for pictures),
// steps (see STEPS below; each is {do: NAME, ...}).
// Prints one JSON object: seen (what each step saw), requests (every address that any page or worker asked for),
// refused (what a page's policy stopped), errors.
//
// It judges nothing, the Rust test does. Every wait is for an event of the page, with a deadline.

import { join } from 'node:path';
import { launchBrowser, screenshot, WAIT_MS } from './chromium.mjs';

const WIDTH = 1280;
const HEIGHT = 900;
/** Fewer are a spinner or a frame, and no picture. */
const LEVELS_MIN = 40;
/** A page with more stops than this would tire anybody. */
const TAB_STOPS_MAX = 60;

const visit = JSON.parse(process.argv[2]);
const origin = new URL(visit.url).origin;

const record = { seen: [], requests: [], refused: [], errors: [] };

function watch(context, page) {
  context.on('request', request => record.requests.push(request.url()));
  page.on('websocket', socket => record.requests.push(socket.url()));
  page.on('pageerror', error => record.errors.push(String(error)));
  // A dialog can only come from a script that stood in data.
  page.on('dialog', dialog => {
    record.errors.push(`dialog: ${dialog.message()}`);
    dialog.dismiss();
  });
  page.on('console', message => {
    if (message.text().includes('Content Security Policy')) record.refused.push(message.text());
  });
}

/** What a reader sees, and what a screen reader would be told. */
function shown() {
  const visible = element => element.checkVisibility() && element.getClientRects().length > 0;
  const text = element => element.innerText.replace(/\s+/g, ' ').trim();
  const all = (selector, under = document) => [...under.querySelectorAll(selector)].filter(visible);
  const named = element =>
    element.getAttribute('aria-label') || element.labels?.[0]?.innerText || (element.matches('button, a') && text(element));
  const before = element => all('h2, h3').filter(heading => heading.compareDocumentPosition(element) & Node.DOCUMENT_POSITION_FOLLOWING);
  const table = element => ({
    title: text(before(element).pop()),
    head: [...element.tHead.rows[0].cells].map(text),
    rows: [...element.tBodies[0].rows].map(row => [...row.cells].map(text)),
  });
  const tile = element => ({
    title: text(element.querySelector('h2')),
    figure: text(element.querySelector('.figure')),
    facts: Object.fromEntries([...element.querySelectorAll('dt')].map(dt => [text(dt), text(dt.nextElementSibling)])),
  });
  return {
    url: location.pathname,
    title: document.title,
    lang: document.documentElement.lang,
    headings: all('h1, h2, h3').map(text),
    // While the next page is on its way there may be none.
    text: document.body ? text(document.body) : '',
    tiles: all('.tile').map(tile),
    // The viewer's study list is laid out with tables that have no head.
    tables: all('table:has(> thead)').map(table),
    notices: all('.notice').map(element => ({
      title: text(element.querySelector('strong') ?? element),
      text: text(element),
    })),
    unnamed: all('input, select, button, a').filter(element => !named(element)).map(element => element.outerHTML),
    times: all('time').map(element => ({ utc: element.dateTime, text: text(element) })),
    overflow_px: document.documentElement.scrollWidth - document.documentElement.clientWidth,
  };
}

/** The largest canvas in figures, or nothing while it shows fewer than these levels of brightness. */
function pixels(levels_min) {
  const canvases = [...document.querySelectorAll('canvas')].filter(canvas => canvas.checkVisibility());
  const canvas = canvases.sort((a, b) => b.width * b.height - a.width * a.height)[0];
  if (!canvas || canvas.width * canvas.height === 0) return null;
  const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext('2d');
  copy.drawImage(canvas, 0, 0);
  const { data } = copy.getImageData(0, 0, canvas.width, canvas.height);
  const levels = new Uint32Array(256);
  let grey = 0;
  for (let at = 0; at < data.length; at += 4) {
    levels[data[at]] += 1;
    if (data[at] === data[at + 1] && data[at] === data[at + 2]) grey += 1;
  }
  const count = data.length / 4;
  const used = levels.filter(pixels => pixels > 0).length;
  return used < levels_min ? null : { levels: used, grey: grey / count, commonest: Math.max(...levels) / count, width: canvas.width, height: canvas.height };
}

/** Whether the focused element can be told from the others, and which it is. */
function focused() {
  const element = document.activeElement;
  if (!element || element === document.body) return null;
  const style = getComputedStyle(element);
  const { top, bottom, left, right } = element.getBoundingClientRect();
  return {
    element: element.tagName.toLowerCase() + (element.id ? `#${element.id}` : ` ${element.innerText.trim()}`),
    outlined: style.outlineStyle !== 'none' && parseFloat(style.outlineWidth) >= 2,
    on_screen: top >= 0 && left >= 0 && bottom <= innerHeight && right <= innerWidth,
  };
}

const STEPS = {
  async open(page, { path }) {
    await page.goto(origin + path, { timeout: WAIT_MS });
    return page.evaluate(shown);
  },

  async resize(page, { width, height }) {
    await page.setViewportSize({ width, height });
    return page.evaluate(shown);
  },

  async read(page) {
    return page.evaluate(shown);
  },

  /** Waits until the page says so. */
  async says(page, { text }) {
    await page.getByText(text).first().waitFor({ timeout: WAIT_MS });
    return page.evaluate(shown);
  },

  /** By the kind that the page offers for the number, or else written in full. */
  async search(page, { kind, number }) {
    const kinds = page.getByLabel('Identifier type');
    await kinds.waitFor();
    const offered = await kinds.locator(`option[value="${kind}"]`).count();
    await kinds.selectOption(offered ? kind : '');
    await page.getByLabel('Identifier', { exact: true }).fill(offered ? number : kind + number);
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('#history[aria-busy=false] > *').first().waitFor({ timeout: WAIT_MS });
    return page.evaluate(shown);
  },

  /** Fills in and confirms; waits for the answer, or for the viewer when the study came. */
  async fetch(page, { study, user, purpose }) {
    await page.locator(`button[data-study="${study}"]`).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Purpose').selectOption(purpose);
    await dialog.getByLabel('Requesting user').fill(user);
    await dialog.getByRole('button', { name: 'Fetch and open' }).click();
    await Promise.any([
      dialog.locator('.notice.bad').waitFor({ timeout: WAIT_MS }),
      page.waitForURL('**/viewer?**', { timeout: WAIT_MS, waitUntil: 'commit' }),
    ]);
    return page.evaluate(shown);
  },

  async close(page) {
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
    await page.getByRole('dialog').waitFor({ state: 'hidden', timeout: WAIT_MS });
    return page.evaluate(shown);
  },

  /** Opens a study that is here, by the link in its row. */
  async view(page, { study }) {
    await page.locator(`a[href$="StudyInstanceUIDs=${study}"]`).first().click();
    await page.waitForURL('**/viewer?**', { timeout: WAIT_MS, waitUntil: 'commit' });
    return page.evaluate(shown);
  },

  /** Goes from the viewer to its study list without loading a page, and waits for the row of `study`. */
  async list(page, { study }) {
    await page.locator('[data-cy="return-to-work-list"] svg').first().click();
    await page.locator(`[data-cy="studyRow-${study}"]`).waitFor({ timeout: WAIT_MS });
    return page.evaluate(shown);
  },

  /** Searches the study list by patient ID, and waits until it has the row of `study` but not that of `without`. */
  async filter(page, { patient_id, study, without }) {
    await page.locator('[data-cy="input-mrn"]').fill(patient_id);
    await page.locator(`[data-cy="studyRow-${without}"]`).waitFor({ state: 'detached', timeout: WAIT_MS });
    await page.locator(`[data-cy="studyRow-${study}"]`).waitFor({ timeout: WAIT_MS });
    return page.evaluate(shown);
  },

  /** Opens a study from the study list, without loading a page. */
  async launch(page, { study }) {
    await page.locator(`[data-cy="studyRow-${study}"]`).click();
    await page.locator(`[data-cy="mode-viewer-${study}"]`).click();
    await page.locator('[data-cy="return-to-work-list"] svg').first().waitFor({ timeout: WAIT_MS });
    return page.evaluate(shown);
  },

  /** Waits until the viewer has drawn an image. */
  async image(page) {
    const drawn = await page.waitForFunction(pixels, LEVELS_MIN, { timeout: WAIT_MS, polling: 100 });
    return { ...(await page.evaluate(shown)), image: await drawn.jsonValue() };
  },

  /** Presses Tab through the page, once around. */
  async tab(page) {
    const stops = [];
    while (stops.length < TAB_STOPS_MAX) {
      await page.keyboard.press('Tab');
      const stop = await page.evaluate(focused);
      if (!stop) break;
      stops.push(stop);
    }
    return stops;
  },

  async script(page, { text }) {
    return page.evaluate(text);
  },

  async shot(page, { name, whole }) {
    await screenshot(page, visit.shots, name, { fullPage: whole });
    return null;
  },
};

const browser = await launchBrowser();
try {
  const viewport = { width: WIDTH, height: HEIGHT };
  const context = await browser.newContext({ viewport, locale: 'en-GB', timezoneId: 'Asia/Shanghai' });
  context.setDefaultTimeout(WAIT_MS);
  const page = await context.newPage();
  watch(context, page);
  for (const step of visit.steps) {
    try {
      record.seen.push(await STEPS[step.do](page, step));
    } catch (error) {
      await page.screenshot({ path: join(visit.shots, 'failed.png') }).catch(() => {});
      throw new Error(`step ${JSON.stringify(step)}: ${error.message}\n${await page.evaluate(shown).then(JSON.stringify).catch(String)}`);
    }
  }
} finally {
  await browser.close();
}
console.log(JSON.stringify(record));
