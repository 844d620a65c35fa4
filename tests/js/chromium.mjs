// Launches Chromium for the browser tests, and decides whether a walk is photographed.

import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';

const cache = process.env.TESSERA_CACHE ?? join(homedir(), '.cache/tessera');
/** Loads a package that tests/bootstrap.sh has installed. */
export const cached = createRequire(join(cache, 'playwright/package.json'));

/** Ends a wait that hangs. It checks no speed: on two busy cores the viewer alone may take a minute to start. */
export const WAIT_MS = 120_000;
export const POLL_MS = 50;
/** Whether somebody wants to look at screenshots, which take much of a walk's time. */
export const isWatched = !!process.env.TESSERA_SHOTS;

/** No host but `hosts` resolves, so Chromium's own requests stay on this machine too. */
export function launchBrowser(hosts = ['127.0.0.1']) {
  const { chromium } = cached('playwright-core');
  return chromium.launch({
    // The same engine without the browser's own windows, which cost a second for each context.
    executablePath: '/usr/bin/chromium-headless-shell',
    args: [
      '--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update',
      `--host-resolver-rules=MAP * ~NOTFOUND${hosts.map(host => ` , EXCLUDE ${host}`).join('')}`,
    ],
  });
}

/** Saves a screenshot as `name`.png, if somebody wants to look at it. */
export async function screenshot(page, folder, name, options = {}) {
  if (isWatched) await page.screenshot({ path: join(folder, `${name}.png`), ...options });
}

/** Repeats a check until it passes, and returns its result. What must never be shown is asserted once instead. */
export async function eventually(check) {
  const deadline = Date.now() + WAIT_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await new Promise(done => setTimeout(done, POLL_MS));
  }
}
