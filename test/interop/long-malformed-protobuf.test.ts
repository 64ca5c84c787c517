/** Sends unusual and malformed protobuf in every message of every request. etcd and kvorum must reject the same bytes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProtoWriter } from '../../src/base/proto.js';
import { ServerGroup } from '../auth/server-group.js';
import { calls } from '../support/calls.js';
import { requireEtcd } from '../support/etcd.js';
import { fieldsOf } from '../support/messages.js';

const NINE_BYTES = 'ff'.repeat(9);
const fromHex = (hex: string) => Buffer.from(hex, 'hex');

// Field 100 is unknown in every message. Its tags are a006 (varint) to a706.
const VALID = [
  `a006${NINE_BYTES}01`,
  `a086${'80'.repeat(7)}0001`,
  `a206${'80'.repeat(9)}00`,
  'a306a406',
  'a3060b0ca406',
  'f8ffffff0f00',
].map(fromHex);
const MALFORMED = [
  // More than 64 bits in a value, a tag and a length.
  ...['02', '7f', '8100'].map(last => `a006${NINE_BYTES}${last}`),
  `a086${'80'.repeat(7)}0201`,
  `a206${'80'.repeat(9)}02`,
  // Truncated values.
  ...['a0', 'a006', 'a00680', 'a10600', 'a2060200', 'a50600', `a206${NINE_BYTES}01`],
  // Groups without an end or a start, with another end, crossed, with field 0, and too deep.
  ...['a306', 'a406', 'a3060c', 'a3060ba4060c', 'a3060000a406', '0b'.repeat(10_002) + '0c'.repeat(10_002)],
  // Field numbers and wire types.
  ...['0000', '808080801000', 'a606', 'a706'],
].map(fromHex);
const INVALID_UTF8 = ['ff', 'c080', 'eda080', 'f4908080'].map(fromHex);
const DEPTH_MAX = 2;

function embed(number: number, body: Uint8Array): Buffer {
  const writer = new ProtoWriter(64);
  writer.messageField(number, body);
  return Buffer.from(writer.finish());
}

function* generateMalformed(message: string, depth = 0): Generator<Buffer> {
  yield* MALFORMED;
  for (const { number, type, isVarint } of fieldsOf(message)) {
    if (isVarint) yield Buffer.from([number * 8, ...fromHex(`${NINE_BYTES}03`)]);
    else if (type === 'string') yield* INVALID_UTF8.map(text => embed(number, text));
    else if (type !== 'bytes' && depth < DEPTH_MAX) {
      for (const body of generateMalformed(type, depth + 1)) yield embed(number, body);
    }
  }
}

test('every RPC rejects the same protobuf as in etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  await using servers = await ServerGroup.start();
  for (const [name, { request }] of calls) {
    for (const body of generateMalformed(request)) {
      const hex = body.toString('hex').slice(0, 80);
      const [etcd] = await servers.send('', name, { hex }, { body });
      assert.equal(etcd?.status, 13, `${name} ${hex}: ${etcd?.text}`);
    }
  }
  for (const name of ['Put', 'Status', 'LeaseLeases', 'Snapshot'] as const) {
    for (const body of VALID) {
      const [etcd] = await servers.send('', name, { hex: body.toString('hex') }, { body });
      assert.notEqual(etcd?.status, 13, `${name} ${body.toString('hex')}`);
    }
  }
  assert.deepEqual(servers.differences, []);
});
