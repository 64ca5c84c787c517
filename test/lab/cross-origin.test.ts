/**
 * A cross-origin page in a real browser on the lab's machine can neither change nor read the cluster, even if it knows
 * the token.
 */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { openLab } from '../../src/lab/server.js';
import { openBrowser, openPage } from '../support/browser.js';

const cluster = await Cluster.start({ members: 1 });
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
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

test('a cross-origin page can neither read from the lab nor run an action', async t => {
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
  assert.ok(Object.keys(learned).length >= 10, 'every attempt ran');
  assert.deepEqual([...new Set(Object.values(learned))], [''], JSON.stringify(learned));
  assert.equal(cluster.members[0]?.running, true);
  assert.equal((await cluster.client().getAll({ prefix: '' })).count, 0);
});
