/** The output of `etcdctl get -w json` as a key file, unchanged and after common edits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stringify } from 'yaml';
import { parse, tryParse } from './parse.js';

type Encode = (text: string) => string;

const HEADER = { cluster_id: 1, member_id: 2, revision: 3, raft_term: 2 };
/** In the last two, every key and value is valid base64 as it stands. */
const KEY_SETS: readonly Record<string, string>[] = [
  { '/app/db/port': '5432', '/app/env': 'dev' },
  { '/app/db/port': '5432', '/app/env': 'prod', isActive: 'true' },
  { host: 'postgres' },
];

function createResponse(keys: Record<string, string>, encodeKey: Encode = btoa, encodeValue: Encode = btoa) {
  const kvs = Object.entries(keys).map(([key, value]) => ({
    key: encodeKey(key),
    create_revision: 2,
    mod_revision: 2,
    version: 1,
    value: encodeValue(value),
  }));
  return { header: HEADER, kvs, count: kvs.length };
}

test('the output of etcdctl is read without its leased keys, with a warning about omitted keys', async () => {
  const kvs =
    '[{"key":"YQ==","value":"MQ=="},{"key":"Yg=="},{"key":"Yw==","value":"MQ==","lease":7587869187361745927}]';
  const output = `{"header":{"cluster_id":14841639068965178418,"revision":4},"kvs":${kvs},"more":true,"count":4}`;
  const { keys, warnings } = await tryParse(output);
  assert.deepEqual([keys, warnings.length], [{ a: '1', b: '' }, 2]);
  assert.deepEqual(await parse('{"header":{"revision":1}}'), {});
});

test('the output of etcdctl is read after it was indented, or had keys removed', async () => {
  for (const keys of KEY_SETS) {
    const { header, kvs } = createResponse(keys);
    const file = JSON.stringify({ count: 9, kvs: kvs.map(({ key, value }) => ({ value, key })), header }, null, 2);
    assert.deepEqual(await tryParse(file), { keys, warnings: [] });
  }
});

test('the output of etcdctl is rejected after it was decoded, cut or converted', async () => {
  for (const keys of KEY_SETS) {
    const response = createResponse(keys);
    const { kvs, count } = response;
    const edits = [
      createResponse(keys, String, String),
      createResponse(keys, String, btoa),
      createResponse(keys, btoa, String),
      { ...response, kvs: kvs.map((kv, at) => (at === 0 ? { ...kv, value: '8080' } : kv)) },
      { kvs, count },
      { kvs: kvs.map(({ key, value }) => ({ key, value })) },
      { source: 'staging', ...response },
      { a: 1, b: 2, c: 3, d: 4, e: 5, f: 6, ...response },
      kvs,
      kvs[0],
    ];
    const files = [
      ...edits.map(edit => JSON.stringify(edit)),
      ...[response, { header: HEADER }, ...edits].flatMap(edit => [stringify(edit), `# note\n${JSON.stringify(edit)}`]),
      '"ClusterID" : 1\n"MemberID" : 2\n"Revision" : 3\n"RaftTerm" : 2\n"Key" : "a"\n"Value" : "1"\n',
    ];
    for (const file of files) assert.match((await tryParse(file)).error ?? '', /etcdctl|a list/, file);
  }
});

test('binary values of etcdctl are read, with a warning if they may be text that was decoded', async () => {
  const parseValue = (value: string) => tryParse(JSON.stringify(createResponse({ a: value })));
  assert.deepEqual(await parseValue('\x01\x02'), { keys: { a: '\x01\x02' }, warnings: [] });
  const { keys, warnings } = await parseValue('\x01\x02\x03');
  assert.deepEqual([keys, warnings.length], [{ a: '\x01\x02\x03' }, 1]);
});

test("keys that have the names of etcdctl's fields are ordinary keys", async () => {
  assert.deepEqual(await parse('{"header":{"title":"x"},"count":1}'), { header: '{"title":"x"}', count: '1' });
  assert.deepEqual(await parse('kvs: [{key: a}]\nmode: dev'), { kvs: '[{"key":"a"}]', mode: 'dev' });
  const { header, kvs } = createResponse({ a: '1' });
  const asText = { header: JSON.stringify(header), kvs: JSON.stringify(kvs) };
  assert.deepEqual(await parse(JSON.stringify(asText)), asText);
});
