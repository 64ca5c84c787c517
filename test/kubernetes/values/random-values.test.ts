/** Properties of the decoder and the YAML writer over seeded inputs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { Prng } from '../../../src/base/prng.js';
import { type Data, toPlainJson } from '../../../src/kubernetes/values/data.js';
import { decodeObject } from '../../../src/kubernetes/values/decoder.js';
import { SCHEMA_ROWS } from '../../../src/kubernetes/values/schema-table.js';
import { formatYaml } from '../../../src/kubernetes/values/yaml.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import { field, integer, samplePod, stored } from './samples.js';
import { AMBIGUOUS_TEXTS } from './texts.js';

const CORE_MESSAGES = SCHEMA_ROWS.flatMap(row => /^core\/v1\.(\w+)/.exec(row)?.[1] ?? []);

const pick = <Item>(random: Prng, items: readonly Item[]): Item => items[random.nextBelow(items.length)] as Item;
const repeat = <Item>(random: Prng, max: number, create: () => Item): Item[] =>
  Array.from({ length: random.nextBelow(max + 1) }, create);
const randomText = (random: Prng): string => repeat(random, 3, () => pick(random, AMBIGUOUS_TEXTS)).join('');

function randomData(random: Prng, depth: number): Data {
  const kind = random.nextBelow(depth === 0 ? 3 : 7);
  if (kind === 0) return pick(random, [null, true, false, 0, -1.5, 1e21, 1e-7, 2.5e-9, 5n]);
  if (kind < 3) return randomText(random);
  if (kind < 5) return repeat(random, 3, () => randomData(random, depth - 1));
  const key = (): string => randomText(random) + (random.nextBelow(20) === 0 ? 'k'.repeat(1100) : '');
  return new Map(repeat(random, 3, () => [key(), randomData(random, depth - 1)] as const));
}

function randomFields(random: Prng, depth: number): Buffer[] {
  return repeat(random, 5, () => {
    const [number, kind] = [1 + random.nextBelow(pick(random, [3, 20])), random.nextBelow(depth === 0 ? 2 : 4)];
    if (kind === 0) return integer(number, random.nextUint32() * pick(random, [0, 1, 2 ** 20]));
    return kind === 1 ? field(number, randomText(random)) : field(number, ...randomFields(random, depth - 1));
  });
}

function assertRoundTrip(data: Data, label: string): void {
  const yaml = formatYaml(data);
  assert.doesNotMatch(yaml, /(?![\t\n])[\p{Cc}\p{Bidi_Control}]/u, label);
  for (const version of ['1.1', '1.2'] as const) {
    assert.deepEqual(parse(yaml, { version }), toPlainJson(data), `${label}, YAML ${version}:\n${yaml}`);
  }
}

test('formatYaml writes ambiguous texts so that YAML 1.1 and 1.2 read them back, as keys and as values', () => {
  assertRoundTrip(new Map(AMBIGUOUS_TEXTS.map(text => [text, text])), 'a map');
  for (const text of AMBIGUOUS_TEXTS) assertRoundTrip(text, JSON.stringify(text));
});

test('formatYaml writes random data so that YAML 1.1 and 1.2 read it back', t => {
  const events = requireEvents(t, ['maps', 'lists']);
  for (const seed of seeds(100, 1500)) {
    const data = randomData(new Prng(seed), 3);
    assertRoundTrip(data, `SEEDS=${seed}`);
    if (data instanceof Map && data.size > 0) events.count('maps');
    if (Array.isArray(data) && data.length > 0) events.count('lists');
  }
});

test('decodeObject returns an object with valid YAML for random fields and for random damage', t => {
  const events = requireEvents(t, ['decoded objects', 'damaged envelopes']);
  for (const seed of seeds(100, 1500)) {
    const random = new Prng(seed);
    const isPod = random.nextBelow(2) === 0;
    const value = isPod ? samplePod('nginx') : stored('v1', pick(random, CORE_MESSAGES), ...randomFields(random, 4));
    repeat(random, 3, () => value.writeUInt8(random.nextBelow(256), 4 + random.nextBelow(value.length - 4)));
    const object = decodeObject(value, { showsManagedFields: true });
    assert.ok(object !== undefined && object.size > 0, `SEEDS=${seed}`);
    assert.equal(Object.keys(parse(formatYaml(object))).length, object.size, `SEEDS=${seed}`);
    events.count(object.has('kind') ? 'decoded objects' : 'damaged envelopes');
  }
});
