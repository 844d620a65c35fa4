// Drives the console in Chromium for the walks.
//
// A walk fails on any page error, content security policy violation, outside request, or English or a UID on a Chinese page.
// Every wait is for a page event.

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { launchBrowser, screenshot, WAIT_MS } from './chromium.mjs';
import { closeViewer, lightImage, opensLightViewer, shownImages, viewerFrame } from './viewer_driver.mjs';
import { watchForEnglish } from './english.mjs';

const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 800 };

export const button = (page, name) => page.getByRole('button', { name, exact: true });
export const field = (page, name) => page.getByLabel(name, { exact: true }).filter({ visible: true });
export const see = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor();

/** Opens a page from the menu, by the start of its title, and waits until the last page is gone. */
export async function go(page, name) {
  const menu = page.locator('header nav');
  const anywhere = page.locator('a', { hasText: typeof name === 'string' ? new RegExp(`^${name}`) : name });
  const link = menu.locator(anywhere).first();
  await link.waitFor({ state: 'attached' });
  const openers = menu.locator('> button').or(menu.locator('.menu-group', { has: anywhere }).locator('button'));
  if (!(await link.isVisible())) await openers.filter({ visible: true }).first().click();
  await link.click();
  await link.and(page.locator('[aria-current]')).waitFor({ state: 'attached' });
}

/** Waits until the menu shows this count for a page. */
export function menuCount(page, route, count) {
  const badge = page.locator(`header nav a[href="#/${route}"] .count`);
  return count ? badge.getByText(String(count), { exact: true }).waitFor({ state: 'attached' }) : badge.waitFor({ state: 'detached' });
}

/** An item on the home page. */
export const task = (page, text) => page.locator('.tasks > li').filter({ hasText: text });
export const handle = (page, text) => task(page, text).locator('.ant-btn').first().click();

export async function enterCredentials(page, name, password) {
  await field(page, /^(User name|用户名)$/).fill(name);
  await field(page, /^(Password|密码)$/).fill(password);
  await button(page, /^(Sign in|登录)$/).click();
  await page.getByRole('navigation').waitFor();
}

export async function search(page, text) {
  await page.getByRole('searchbox').fill(text);
  await page.getByRole('searchbox').press('Enter');
  await page.locator('.home').waitFor({ state: 'detached' });
}

export async function choose(page, label, option) {
  await field(page, label).last().click();
  await page.locator('.ant-select-item-option').filter({ hasText: option, visible: true }).click();
}

export const dialog = page => page.getByRole('dialog').last();
export const row = (page, text) => page.getByRole('row').filter({ hasText: text });
export const studyRow = (page, uid) => page.getByRole('row').filter({ has: page.locator(`[data-study="${uid}"]`) });
export const tab = (page, name) => page.getByRole('tab', { name }).click();
export const fieldError = (page, label) => page.locator('.ant-form-item-has-error').filter({ has: field(page, label) }).waitFor();

/** Opens the menu of the first study in a row or on a page, and returns the item with this name. */
export async function studyMenu(within, name) {
  await within.locator('.action-menu > button').first().click();
  return (within.page?.() ?? within).getByRole('menuitem', { name, exact: true });
}

export async function confirmed(page, control) {
  await control.click();
  await button(page.getByRole('tooltip'), /^(Confirm|确认)$/).click();
}

/** Submits the only dialog, and waits until it has closed. */
export async function submit(page, name) {
  await button(dialog(page), name).click();
  await page.getByRole('dialog').waitFor({ state: 'hidden' });
}

/** Uses a control after the session has ended. The console's own poll may notice first, and hide the control. */
export async function clickWithoutSession(page, control, cookies) {
  await control.click({ trial: true });
  const element = await control.elementHandle();
  await page.context().clearCookies(cookies);
  await element.dispatchEvent('click');
}

export const closeDialog = page => dialog(page).locator('.ant-modal-close').first().click();

export async function chooseFile(page, name, content) {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(dialog(page), /^(Choose a file|选择文件)$/).click()]);
  await chooser.setFiles({ name, mimeType: 'application/octet-stream', buffer: Buffer.from(content) });
  await see(dialog(page), name);
}

/** Clicks, and returns the text of the file that is saved. */
export async function downloaded(page, control) {
  const [file] = await Promise.all([page.waitForEvent('download'), control.click()]);
  return readFileSync(await file.path(), 'utf8');
}

/** `shots` is the folder for screenshots. No address may contain one of the `patients`' IDs. */
export async function startDriver(shots, patients, otherOrigins = []) {
  const faults = [];
  const browser = await launchBrowser();
  mkdirSync(shots, { recursive: true });

  function watch(context, origin) {
    context.on('weberror', error => faults.push(`page error: ${error.error().stack || error.error()}`));
    context.on('console', message => {
      if (message.text().includes('Content Security Policy')) faults.push(message.text());
    });
    context.on('request', request => {
      const url = new URL(request.url());
      if (url.protocol !== 'data:' && ![origin, ...otherOrigins].includes(url.origin)) faults.push(`outside request: ${url}`);
      if (patients.some(id => url.href.includes(id))) faults.push(`patient ID in an address: ${url.pathname}`);
    });
  }

  /** Opens the address in a browser context of its own. Preloading the viewer costs seconds, so a walk must ask for it. */
  async function open(url, { preloadsViewer, ...options } = {}) {
    const context = await browser.newContext({ timezoneId: 'Asia/Shanghai', ...options });
    if (!preloadsViewer) await context.addInitScript(() => Object.defineProperty(navigator.connection, 'saveData', { value: true }));
    context.setDefaultTimeout(WAIT_MS);
    watch(context, new URL(url).origin);
    await watchForEnglish(context, finding => faults.push(finding));
    const page = await context.newPage();
    await page.goto(url);
    return page;
  }

  async function signIn({ url, name, password }, locale) {
    const page = await open(url, { viewport: DESKTOP, locale });
    await enterCredentials(page, name, password);
    return page;
  }

  /** Shows the page at both widths, and fails if it is wider than a phone. */
  async function capture(page, name, fullPage = false) {
    await screenshot(page, shots, name, { fullPage });
    await page.setViewportSize(PHONE);
    await page.waitForFunction(() => document.documentElement.scrollWidth <= window.innerWidth);
    await screenshot(page, shots, `${name}-phone`, { fullPage });
    await page.setViewportSize(DESKTOP);
  }

  /** Captures the page in its own language and in the other one, also while a dialog covers the switch. */
  async function captureBoth(page, name) {
    for (let turn = 0; turn < 2; turn++) {
      const other = await page.locator('header button[lang]').getAttribute('lang');
      await capture(page, `${name}-${other === 'zh' ? 'en' : 'zh'}`, !(await page.getByRole('dialog').count()));
      await page.locator(`header button[lang=${other}]`).dispatchEvent('click');
      await page.locator(`header button:not([lang=${other}])[lang]`).waitFor();
    }
  }

  /** Clicks, and waits until the user's viewer shows that many images with a watermark. Returns to the console. */
  async function openViewer(page, control, name, viewports = 1, user = 'doctor', alsoFull = false) {
    await control.click();
    if (await opensLightViewer(page)) {
      await lightImage(page, viewports - 1);
      await see(page.locator('.light .trace'), user);
      await screenshot(page, shots, `${name}-light`);
      if (!alsoFull) return closeViewer(page);
    }
    const viewer = await viewerFrame(page);
    await shownImages(viewer);
    await viewer.locator('#tessera-watermark').getByText(user).first().waitFor();
    await viewer.locator('canvas.cornerstone-canvas').nth(viewports - 1).waitFor();
    await screenshot(page, shots, name);
    const address = new URL(viewer.url());
    await closeViewer(page);
    return address;
  }

  /** Goes on from the light viewer to OHIF, and returns OHIF's address. */
  const openBothViewers = (page, control, name, viewports, user) => openViewer(page, control, name, viewports, user, true);

  /** Runs each walk with browser contexts of its own, and sets the exit code. */
  async function run(walks) {
    for (const walk of walks) {
      try {
        await walk();
        console.log(`ok ${walk.name}`);
      } catch (error) {
        faults.push(`${walk.name}: ${error.stack}`);
        for (const [index, context] of browser.contexts().entries()) {
          const path = join(shots, `failed-${walk.name}-${index}.png`);
          await context.pages().at(-1)?.screenshot({ path }).catch(failure => faults.push(failure.message));
        }
      }
      for (const context of browser.contexts()) await context.close();
    }
    await browser.close();
    for (const fault of new Set(faults)) console.error(fault);
    process.exitCode = faults.length ? 1 : 0;
  }

  return { open, signIn, capture, captureBoth, openViewer, openBothViewers, run };
}
