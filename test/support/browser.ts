/** A real browser for page tests: headless Chromium, from PATH or $CHROMIUM, with background networking disabled. */

import { after, type TestContext } from 'node:test';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import { assertPeersAllowed, requirePeer } from './peers.js';
import { HANG_TIMEOUT_MS } from './timeouts.js';

const FLAGS = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  // Host names for cross-origin pages, which the test itself serves.
  '--host-resolver-rules=MAP *.test 127.0.0.1',
];

/** Shared by all tests of a file, because launching it takes longer than most tests. */
let browser: Promise<Browser> | undefined;
after(async () => (await browser)?.close());

/** Opens a browser context that is closed when the test ends. Returns undefined if the test was skipped. */
export async function openBrowser(t: TestContext): Promise<BrowserContext | undefined> {
  assertPeersAllowed();
  const executablePath = process.env.CHROMIUM ?? requirePeer(t, 'chromium');
  if (executablePath === undefined) return undefined;
  browser ??= launchBrowser(executablePath);
  const profile = await (await browser).newContext();
  t.after(() => profile.close());
  return profile;
}

/** Launches Chromium. Its sandbox does not work for root. */
export function launchBrowser(executablePath = process.env.CHROMIUM ?? '/usr/bin/chromium'): Promise<Browser> {
  return chromium.launch({ executablePath, args: FLAGS, chromiumSandbox: process.getuid?.() !== 0 });
}

export interface OpenPage {
  readonly page: Page;
  /** Warnings and errors from the browser console, and uncaught exceptions. */
  readonly complaints: readonly string[];
}

export async function openPage(browser: BrowserContext, url: string): Promise<OpenPage> {
  const page = await browser.newPage();
  page.setDefaultTimeout(HANG_TIMEOUT_MS);
  const complaints: string[] = [];
  page.on('console', message => {
    if (['error', 'warning'].includes(message.type())) complaints.push(message.text());
  });
  page.on('pageerror', error => complaints.push(String(error)));
  await page.goto(url);
  return { page, complaints };
}
