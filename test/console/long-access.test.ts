/** Access control in a browser: cross-origin pages, and a missing token. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { startCluster } from '../../src/index.js';
import { openLab } from '../../src/lab/server.js';
import { openBrowser, openPage } from '../support/browser.js';

const cluster = await startCluster({ members: 1 });
const client = cluster.client();
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

test('a cross-origin page can neither read nor change the cluster, even with the token', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const elsewhere = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<h1>Elsewhere'));
  await once(elsewhere.listen(0, '127.0.0.1'), 'listening');
  t.after(() => elsewhere.close());
  const { page } = await openPage(browser, `http://pages.test:${(elsewhere.address() as AddressInfo).port}/`);
  const { origin, hash } = new URL(lab.url);
  const token = hash.slice(1);
  const body = JSON.stringify({ key: btoa('foreign'), value: btoa('1') });
  const member = cluster.members[0]?.endpoint;
  const tries: readonly (readonly [url: string, init: object])[] = [
    [`${origin}/lab/state`, {}],
    [`${origin}/lab/state`, { headers: { authorization: `Bearer ${token}` } }],
    [`${origin}/lab/kill`, { method: 'POST', mode: 'no-cors', body: '{"member":"m1"}' }],
    [
      `${origin.replace('//', `//lab:${token}@`)}/lab/kill`,
      { method: 'POST', mode: 'no-cors', body: '{"member":"m1"}' },
    ],
    [`${origin}/v3/kv/put`, { method: 'POST', mode: 'no-cors', body }],
    [`${member}/v3/kv/put`, { method: 'POST', mode: 'no-cors', body }],
    [`${member}/v3/kv/range`, { method: 'POST', body }],
  ];
  const read = await page.evaluate(
    `Promise.all(${JSON.stringify(tries)}.map(([url, init]) => fetch(url, init).then(reply => reply.text(), () => '')))`,
  );
  assert.deepEqual(
    read,
    tries.map(() => ''),
  );
  const framed = await page.evaluate(`new Promise(resolve => {
    const frame = document.createElement('iframe');
    frame.onload = () => resolve(frame.contentDocument === null);
    frame.src = ${JSON.stringify(lab.url)};
    document.body.append(frame);
  })`);
  assert.equal(framed, true, 'the browser shows its error page in the frame');
  assert.equal(await page.frames()[1]?.getByText('kvorum').count(), 0);
  assert.equal(
    cluster.members.every(({ running }) => running),
    true,
  );
  assert.equal(await client.get('foreign'), undefined);
});

/** The kinds of cross-origin requests that a page can make. `LAB` and `TOKEN` are substituted. */
const attempts = `
  const body = '{"member":"m1"}';
  const authorization = 'Bearer TOKEN';
  const tries = {
    read: () => fetch('LAB/lab/state').then(response => response.text()),
    readWithToken: () => fetch('LAB/lab/state', { headers: { authorization } }).then(response => response.text()),
    act: () => fetch('LAB/lab/kill', { method: 'POST', body, mode: 'no-cors' }).then(response => response.text()),
    actWithToken: () => fetch('LAB/lab/kill', { method: 'POST', body, headers: { authorization } }),
    actWithCredentials: () => fetch('LAB/lab/kill', { method: 'POST', body, mode: 'no-cors', credentials: 'include' })
      .then(response => response.text()),
    put: () => fetch('LAB/v3/kv/put', { method: 'POST', body: '{"key":"YQ==","value":"YQ=="}', mode: 'no-cors' })
      .then(response => response.text()),
    beacon: () => void navigator.sendBeacon('LAB/lab/kill', body),
    listen: () => new Promise((resolve, reject) => {
      const events = new EventSource('LAB/lab/events');
      events.onmessage = events.onopen = () => resolve('heard');
      events.onerror = reject;
    }),
    socket: () => new Promise((resolve, reject) => {
      const socket = new WebSocket('LAB/lab/events'.replace('http', 'ws'), ['Bearer', 'TOKEN']);
      socket.onopen = () => resolve('heard');
      socket.onerror = reject;
    }),
    frame: () => new Promise(resolve => {
      const frame = document.createElement('iframe');
      frame.src = 'LAB/';
      frame.onload = () => {
        let text = '';
        try { text = frame.contentDocument?.body?.textContent ?? ''; } catch {}
        resolve(text);
      };
      document.body.append(frame);
    }),
    form: () => new Promise(resolve => {
      const frame = Object.assign(document.createElement('iframe'), { name: 'target', onload: () => resolve('') });
      const form = Object.assign(document.createElement('form'), { method: 'POST', action: 'LAB/lab/kill' });
      Object.assign(form, { enctype: 'text/plain', target: 'target' });
      form.innerHTML = '<input name=\\'{"member":"m1","a":"\\' value=\\'"}\\'>';
      document.body.append(frame, form);
      form.submit();
    }),
  };
  const learned = {};
  for (const [name, attempt] of Object.entries(tries)) {
    learned[name] = String((await Promise.resolve().then(attempt).catch(() => '')) ?? '');
  }
  return learned;`;

test('a page on another port of localhost can neither read from the lab nor run an action', async t => {
  const pages = createServer((_, response) => {
    response.writeHead(200, { 'Content-Type': 'text/html' }).end('<!doctype html><title>elsewhere</title><body>');
  });
  await new Promise<void>(resolve => pages.listen(0, '127.0.0.1', resolve));
  t.after(() => pages.close());
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const { page } = await openPage(browser, `http://localhost:${(pages.address() as AddressInfo).port}/`);
  const { origin, hash } = new URL(lab.url);
  const script = attempts.replaceAll('LAB', origin).replaceAll('TOKEN', hash.slice(1));
  const learned = await page.evaluate<Record<string, string>>(`(async () => {${script}})()`);
  assert.ok(Object.keys(learned).length >= 11, 'every attempt ran');
  assert.deepEqual([...new Set(Object.values(learned))], [''], JSON.stringify(learned));
  assert.equal(cluster.members[0]?.running, true);
  assert.equal((await cluster.client().getAll({ prefix: '' })).count, 0);
});

test('the console reports a missing token, and accepts a pasted one without a reload', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const { origin, hash } = new URL(lab.url);
  const { page } = await openPage(browser, `${origin}/#/keys`);
  const refused = page.getByRole('heading', { name: 'Missing or invalid token' });
  const connected = page.getByRole('heading', { name: /leads term/ });
  await refused.waitFor();
  await page.evaluate('window.isSamePage = true');
  await page.goto(lab.url);
  await connected.waitFor();
  assert.equal(page.url(), `${origin}/#/`, 'the token is removed from the address');
  for (const pasted of [lab.url, lab.variable, ` ${hash.slice(1)} `]) {
    await page.goto(`${origin}/#wrong`);
    await refused.waitFor();
    await page.getByRole('textbox', { name: 'URL or token' }).fill(pasted);
    await page.getByRole('button', { name: 'Connect' }).click();
    await connected.waitFor();
  }
  assert.equal(await page.evaluate('window.isSamePage'), true);
});
