/** Every lab response is bounded by bytes, and its pages together hold everything. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { after, test } from 'node:test';
import { startCluster } from '../../src/index.js';
import { PAGE_BYTES_MAX } from '../../src/lab/page-budget.js';
import type { Lease } from '../../src/lab/responses.js';
import { openLab } from '../../src/lab/server.js';
import { withDeadline } from '../support/wait.js';
import { requestLab } from './lab-request.js';

const cluster = await startCluster({ members: 1 });
const lab = await openLab(cluster);
const client = cluster.client();
after(async () => {
  await lab.close();
  await cluster.close();
});

/** JSON needs six bytes for this character, so that a few small keys fill a page. */
const padding = '\u0001'.repeat(100_000);
const longKeys = (prefix: string): string[] => Array.from({ length: 10 }, (_, at) => `${prefix}${at}${padding}`);

async function read<ActionBody>(path: string): Promise<ActionBody> {
  const { status, headers, body } = await requestLab(lab.variable, path);
  assert.equal(status, 200, JSON.stringify(body).slice(0, 200));
  assert.ok(Number(headers['content-length']) <= PAGE_BYTES_MAX, `${headers['content-length']} bytes`);
  return body as ActionBody;
}

/** Follows `next` with the parameter `cursor`, and returns the items of all pages. There must be several. */
async function readAll<Item>(path: string, list: string, cursor: string): Promise<Item[]> {
  type Page = Record<string, Item[]> & { readonly next?: string | number };
  const pages = [await read<Page>(path)];
  for (let next = pages[0]?.next; next !== undefined; next = pages.at(-1)?.next) {
    pages.push(await read<Page>(`${path}&${cursor}=${encodeURIComponent(next)}`));
  }
  assert.ok(pages.length > 1);
  return pages.flatMap(page => page[list] ?? []);
}

test('history splits large values into pages', async () => {
  const written: number[] = [];
  for (let count = 0; count < 5; count++) written.unshift((await client.put('big', 'x'.repeat(1e6))).revision);
  for (const limit of [1, 1000]) {
    const all = await readAll<{ revision: number; value: string }>(
      `/lab/history?key=big&limit=${limit}`,
      'revisions',
      'before',
    );
    assert.deepEqual(
      all.map(({ revision, value }) => [revision, Buffer.byteLength(value, 'base64')]),
      written.map(revision => [revision, 1e6]),
    );
  }
});

test('keys splits long keys and folders into pages, also if the cursor is long', async () => {
  const keys = longKeys('keys/');
  for (const key of keys) await client.put(key, '');
  const names = async (query: string) =>
    (await readAll<{ key?: string; prefix?: string }>(`/lab/keys?${query}`, 'items', 'from')).map(
      ({ key, prefix }) => key ?? prefix,
    );
  assert.deepEqual(await names('prefix=keys/'), keys);
  const folders = longKeys('folders/').map(name => `${name}/`);
  for (const folder of folders) for (const name of ['a', 'b']) await client.put(folder + name, '');
  assert.deepEqual(await names('prefix=folders/'), folders);
  const similar = ['a', 'b'].map(end => `similar/${padding}${end}`);
  for (const key of similar) await client.put(key, '');
  assert.deepEqual(await names('prefix=similar/&limit=1'), similar);
});

test('watchers splits long keys into pages', async () => {
  const keys = longKeys('watched/');
  const watches = keys.map(key => client.watch(key));
  await Promise.all(watches.map(({ created }) => created));
  const watchers = await readAll<{ key: string }>('/lab/watchers?limit=1000', 'watchers', 'from');
  assert.deepEqual(watchers.map(({ key }) => key).sort(), keys);
  for (const watch of watches) watch.cancel();
});

test("leases splits the leases and a single lease's keys into pages", async () => {
  const expected = [longKeys('a/'), longKeys('b/').slice(0, 4), []];
  for (const [at, keys] of expected.entries()) {
    const lease = await client.leaseGrant({ ttlSeconds: 600, id: BigInt(at + 1) });
    for (const key of keys) await client.put(key, '', { lease });
  }
  const [first, ...others] = (await readAll<Lease>('/lab/leases?limit=1000', 'leases', 'from')) as [Lease, ...Lease[]];
  const rest = await read<{ leases: [Lease] }>(`/lab/leases?from=1&limit=1&keysFrom=${first.nextKeys}`);
  assert.equal(rest.leases[0].nextKeys, undefined);
  assert.deepEqual([[...first.keys, ...rest.leases[0].keys], ...others.map(({ keys }) => keys)], expected);
  const { leases } = await read<{ leases: Lease[] }>('/lab/leases?keyLimit=1');
  assert.deepEqual(
    leases.map(({ keys, keyCount }) => [keys.length, keyCount]),
    [
      [1, 10],
      [1, 4],
      [0, undefined],
    ],
  );
});

test('the pages of the log hold every index once', async () => {
  const entries = await readAll<{ index: number }>('/lab/log?limit=20', 'entries', 'before');
  assert.deepEqual(
    entries.map(({ index }) => index),
    entries.map((_, at) => entries.length - at),
  );
});

test('the event stream drops events for a reader that has stopped, and then reports their number', async () => {
  const [response] = (await once(get(`${lab.variable}/lab/events?changes=flood/`), 'response')) as [IncomingMessage];
  // 60 MB of events exceed the buffers of both sockets.
  const watch = client.watch({ prefix: 'flood/' });
  await watch.created;
  for (let count = 0; count < 100; count++) await client.put(`flood/${padding}`, '');
  let received = 0;
  let tail = '';
  const readUntilDropped = async () => {
    for await (const _event of watch) if (++received === 100) break;
    for await (const chunk of response.setEncoding('utf8')) {
      tail = tail.slice(-200) + chunk;
      if (/event: dropped\ndata: \{"count":[1-9]\d*\}\n\nevent: state\n/.test(tail)) return;
    }
    assert.fail('the stream has ended');
  };
  await withDeadline(readUntilDropped(), () => `dropped events, after ${received} changes and ${tail.slice(-200)}`);
});
