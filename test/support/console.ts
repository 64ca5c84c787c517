/** Opens the console in a real browser, and reads its headline. */
import type { TestContext } from 'node:test';
import type { Locator, Page } from 'playwright-core';
import type { Health } from '../../src/lab/health.js';
import { type OpenPage, openBrowser, openPage } from './browser.js';
import { eventually } from './wait.js';

interface Headline {
  readonly level: Health['level'];
  readonly title: string;
  /** The sentences below the title. */
  readonly details: string;
}

interface OpenConsole extends OpenPage {
  /** Returns the headline of the Cluster view, or the one that replaces every view while the server is away. */
  readHeadline(): Promise<Headline>;
  /** Waits for a headline of this level whose title and details, joined by a space, match `text`. */
  waitForHeadline(level: Health['level'], text?: RegExp): Promise<Headline>;
  /** Switches to the view at a route such as `keys?key=a`. The Cluster view is the empty route. */
  show(route: string): Promise<void>;
  /** Submits the login form of the current view. */
  logIn(user: string, password: string): Promise<void>;
}

const READ_HEADLINE = `(() => {
  const element = [...document.querySelectorAll('.headline')].find(each => each.closest('[hidden]') === null);
  const read = selector => element.querySelector(selector).textContent;
  return element && { level: element.dataset.level, title: read('h1'), details: read('.details') };
})()`;

/** Opens the console at the lab's URL until the test ends. Returns undefined if the test was skipped. */
export async function openConsole(t: TestContext, url: string): Promise<OpenConsole | undefined> {
  const browser = await openBrowser(t);
  if (browser === undefined) return undefined;
  const { page, complaints } = await openPage(browser, url);
  const read = () => page.evaluate<Headline | undefined>(READ_HEADLINE);
  const waitFor = async (isWanted: (headline: Headline) => boolean): Promise<Headline> =>
    (await eventually(read, headline => headline !== undefined && isWanted(headline))) as Headline;
  return {
    page,
    complaints,
    readHeadline: () => waitFor(() => true),
    waitForHeadline: (wanted, text = /./) =>
      waitFor(({ level, title, details }) => level === wanted && text.test(`${title} ${details}`)),
    show: async route => void (await page.evaluate(`location.hash = ${JSON.stringify(`#/${route}`)}`)),
    logIn: async (user, password) => {
      await page.getByRole('textbox', { name: 'User' }).fill(user);
      await page.getByLabel('Password').fill(password);
      await page.getByRole('button', { name: 'Log in' }).click();
    },
  };
}

/**
 * Clicks a button that is disabled while the cluster has a fault. On a busy machine, a member can count as blocked
 * between Playwright's own check and its click, which would then be lost.
 */
export async function clickWhenEnabled(button: Locator): Promise<void> {
  const tryClick = (element: { isConnected: boolean; disabled: boolean; click(): void }): boolean => {
    if (!element.isConnected || element.disabled) return false;
    element.click();
    return true;
  };
  await eventually(() => button.evaluate(tryClick));
}

/** Hides or shows a page, which a headless browser never does. */
export async function setHidden(page: Page, isHidden: boolean): Promise<void> {
  await page.evaluate(`
    Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'));
  `);
}
