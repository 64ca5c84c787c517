/** The lab's queries and actions, as the console sends them. */
import assert from 'node:assert/strict';
import { eventually } from '../../../test/support/wait.js';
import { type Context, collect, type Feature, LARGE_COMMIT_DELAY_MS, repeat, type Section } from '../feature.js';
import { ALL_KEYS, countKeys, PREFIX } from '../keys.js';
import { grantLeases } from './leases.js';

const VIA_LAB = { interfaces: ['lab'] } as const;
const STORE = { ...VIA_LAB, size: 50_000, valueBytes: 100, startsWith: 'shared keys' } as const;
const KEY_FILE = { ...VIA_LAB, size: 10_000, valueBytes: 50 } as const;

/** Sends a GET request, or a POST request with `body`, and resolves with the text of the response. */
async function request({ server }: Context, path: string, body?: string): Promise<string> {
  const { origin, password } = server.lab as URL;
  const headers = { authorization: `Bearer ${password}`, 'content-type': 'application/json' };
  const response = await fetch(
    `${origin}/lab/${path}`,
    body === undefined ? { headers } : { headers, body, method: 'POST' },
  );
  const text = await response.text();
  assert.equal(response.status, 200, text);
  return text;
}

async function requestJson(context: Context, path: string, body?: string) {
  return JSON.parse(await request(context, path, body));
}

/** Reads all pages of a query, and returns the number of items in their field `list`. */
async function countItems(context: Context, query: string, list: string, cursor = 'from'): Promise<number> {
  let count = 0;
  for (let next: string | undefined = ''; next !== undefined; ) {
    const page = await requestJson(context, `${query}${next === '' ? '' : `&${cursor}=${encodeURIComponent(next)}`}`);
    count += page[list].length;
    next = page.next ?? undefined;
  }
  return count;
}

function importKeys(isDryRun: boolean): Feature['run'] {
  return async context => {
    const file = context.keys.toKeyFile(context.size);
    const { created } = await context.measure(() => requestJson(context, `import?dryRun=${isDryRun}`, file));
    assert.deepEqual([created, await countKeys(context.client)], [context.size, isDryRun ? 0 : context.size]);
  };
}

export const LAB: Section = {
  title: 'lab',
  features: [
    {
      ...STORE,
      name: 'state with N keys, 100 times',
      async run(context) {
        const hasAllKeys = async (): Promise<boolean> => (await requestJson(context, 'state')).keys >= context.size;
        // The state has the number of keys that the member has last published.
        await eventually(hasAllKeys);
        await context.measure(() => repeat(100, 1, async () => assert.ok(await hasAllKeys())));
      },
    },
    {
      ...STORE,
      name: 'first page of a folder of N keys, 10 times',
      async run(context) {
        const pages = await context.measure(() =>
          collect(10, 1, () => requestJson(context, `keys?prefix=${PREFIX}&previews=true`)),
        );
        for (const { count } of pages) assert.equal(count, context.size);
      },
    },
    {
      ...STORE,
      name: 'search N keys',
      async run(context) {
        await context.client.put(`${PREFIX}~`, 'a needle');
        assert.equal(
          await context.measure(() => countItems(context, `keys?prefix=${PREFIX}&search=needle`, 'items')),
          1,
        );
        await context.client.delete(`${PREFIX}~`);
      },
    },
    {
      ...STORE,
      name: 'export N keys',
      async run(context) {
        const file = await context.measure(() => request(context, `export?prefix=${PREFIX}`));
        assert.equal(file.split(PREFIX).length - 1, context.size);
      },
    },
    { ...KEY_FILE, name: 'import N keys, dry run', run: importKeys(true) },
    { ...KEY_FILE, name: 'import N keys', run: importKeys(false) },
    {
      ...VIA_LAB,
      name: 'restore a checkpoint after the deletion of N keys',
      size: 50_000,
      valueBytes: 8,
      startsWith: 'keys',
      async run(context) {
        await request(context, 'checkpoint', '{}');
        await context.client.delete(ALL_KEYS);
        await context.measure(() => request(context, 'restore', '{}'), LARGE_COMMIT_DELAY_MS);
        await request(context, 'release', '{}');
        assert.equal(await countKeys(context.client), context.size);
      },
    },
    {
      ...VIA_LAB,
      name: 'history of a key with N revisions',
      size: 2_000,
      async run(context) {
        const { size, keys, client, measure } = context;
        const key = `${PREFIX}history`;
        await repeat(size, 50, () => client.put(key, keys.value));
        assert.equal(await measure(() => countItems(context, `history?key=${key}`, 'revisions', 'before')), size);
      },
    },
    {
      ...VIA_LAB,
      name: 'list N leases',
      size: 5_000,
      async run(context) {
        await grantLeases(context.client, context.size);
        assert.equal(await context.measure(() => countItems(context, 'leases?limit=1000', 'leases')), context.size);
      },
    },
    {
      ...VIA_LAB,
      name: 'list N watchers',
      size: 10_000,
      async run(context) {
        const { size, keys, client, measure } = context;
        await repeat(size, 500, index => client.watch(keys.at(index)).created);
        assert.equal(await measure(() => countItems(context, 'watchers?limit=1000', 'watchers')), size);
      },
    },
    {
      ...VIA_LAB,
      name: 'advance the clock past N leases',
      size: 5_000,
      async run(context) {
        await grantLeases(context.client, context.size);
        const { expired } = await context.measure(() => requestJson(context, 'advance', '{"seconds":7200}'));
        assert.equal(expired.length, context.size);
      },
    },
  ],
};
