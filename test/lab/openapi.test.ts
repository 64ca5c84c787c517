/**
 * docs/lab.openapi.json, held to the server: it is what the server tells, it has every verb and read, and what the server
 * answers fits it.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { openApi } from '../../src/lab/openapi.js';
import { queries } from '../../src/lab/queries.js';
import { openLab } from '../../src/lab/server.js';
import { verbs } from '../../src/lab/verbs.js';
import { packageRoot } from '../support/package-root.js';
import { askLab } from './lab-request.js';

interface Schema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean;
  readonly items?: Schema;
}
interface Answer {
  readonly content: Readonly<Record<string, { readonly schema: Schema }>>;
}
interface Operation {
  readonly responses: { readonly 200: Answer; readonly default: { readonly $ref: string } };
}
type Paths = Readonly<Record<string, Partial<Record<'get' | 'post', Operation>>>>;

const file = join(packageRoot, 'docs', 'lab.openapi.json');
const { paths, components } = openApi() as {
  readonly paths: Paths;
  readonly components: { readonly responses: { readonly refusal: Answer } };
};

const cluster = await Cluster.start();
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

/** What of a value its schema does not allow. */
function misfits(value: unknown, schema: Schema, place = ''): string[] {
  if (schema.enum !== undefined) return schema.enum.includes(value) ? [] : [`${place} is ${value}`];
  const type = value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
  const types = [schema.type ?? type].flat().map(name => (name === 'integer' ? 'number' : name));
  if (!types.includes(type)) return [`${place} is of type ${type}`];
  if (Array.isArray(value)) return value.flatMap((item, at) => misfits(item, schema.items ?? {}, `${place}[${at}]`));
  if (type !== 'object') return [];
  const { properties = {}, required = [], additionalProperties = true } = schema;
  const entries = Object.entries(value as object);
  return [
    ...required.filter(name => !entries.some(([key]) => key === name)).map(name => `${place} lacks ${name}`),
    ...entries.flatMap(([name, item]) => {
      const inner = properties[name];
      if (inner === undefined) return additionalProperties ? [] : [`${place} has ${name}`];
      return misfits(item, inner, `${place}.${name}`);
    }),
  ];
}

async function check(method: 'get' | 'post', path: string, post?: unknown): Promise<number> {
  const { status, body } = await askLab(lab.variable, path, post === undefined ? {} : { post });
  const responses = paths[path.replace(/\?.*/, '')]?.[method]?.responses;
  assert.ok(responses, `${path} is described`);
  const { content } = status === 200 ? responses[200] : components.responses.refusal;
  const { schema } = content['application/json'] ?? {};
  assert.deepEqual(misfits(body, schema ?? {}), [], path);
  return status;
}

test('the file is what the server tells', () => {
  const hint = 'write it anew: kvorum exec --lab -- kvorum lab openapi > docs/lab.openapi.json';
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')), JSON.parse(JSON.stringify(openApi())), hint);
});

test('every read answers as described', async () => {
  const client = cluster.client();
  const lease = await client.leaseGrant({ ttlSeconds: 60 });
  for (const key of ['a', 'b/c', Uint8Array.of(255)]) await client.put(key, '1', { lease });
  await client.delete('a');
  const watch = client.watch({ prefix: 'a' });
  await watch.created;
  for (const name of Object.keys(queries)) {
    assert.equal(await check('get', `/lab/${name}${name === 'history' ? '?key=a' : ''}`), 200);
    assert.equal(await check('get', `/lab/${name}?colour=red`), 400);
  }
  watch.cancel();
});

test('every verb answers as described, also when it refuses', async () => {
  const one = { member: 'm1' };
  const link = { from: 'm1', to: 'm2' };
  const bodies: Readonly<Partial<Record<keyof typeof verbs, object>>> = {
    ...{ pause: one, resume: one, stop: one, start: one, kill: one, 'move-leader': { member: 'm2' } },
    ...{ cut: link, delay: { ...link, ms: 1 }, drop: { ...link, permille: 1, oneWay: true }, mend: link },
    partition: { groups: [['m1']] },
    heal: {},
    checkpoint: {},
    restore: {},
    release: {},
  };
  for (const [name, body] of Object.entries(bodies)) {
    const status = await check('post', `/lab/${name}`, body);
    // Who leads already cannot be given the lead.
    assert.ok(status === 200 || name === 'move-leader', `${name}: ${status}`);
    if (name === 'kill') await check('post', '/lab/start', body);
  }
  for (const name of Object.keys(verbs)) assert.equal(await check('post', `/lab/${name}`, { colour: 'red' }), 400);
});
