import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytesToHex, utf8Encode } from '../../src/base/bytes.js';
import { Prng } from '../../src/base/prng.js';
import { ProtoError } from '../../src/base/proto.js';
import {
  decodeInternalRequest,
  encodeInternalRequest,
  InternalField,
  newInternalRequest,
} from '../../src/wire/internal.js';
import { decode, encode, messageTable } from '../../src/wire/schema.js';
import { hexToBytes } from '../support/hex.js';
import { corrupt, randomBytes } from './random-message.js';

test("InternalRaftRequest matches etcd's vectors: a put precedes the header, a cluster version follows it", () => {
  const put = encode('etcdserverpb.PutRequest', { key: utf8Encode('a'), value: utf8Encode('1') });
  assert.equal(
    bytesToHex(encodeInternalRequest(InternalField.Put, put, 0x89ad, 0xa1ff56da7a02)),
    '22060a0161120131a2060b0882f4e9b6f5bfe8d68901',
  );
  const version = encode('membershippb.ClusterVersionSetRequest', { ver: '3.6.0' });
  assert.equal(
    bytesToHex(encodeInternalRequest(InternalField.ClusterVersionSet, version, 0x659e, 0xa1ff5cb27102)),
    'a2060a0882e2c9e5f5bfa8cf65a251070a05332e362e30',
  );
});

test('an encoded internal request round-trips through both codecs', () => {
  const prng = new Prng(11);
  const decoded = newInternalRequest();
  const fields = Object.values(InternalField);
  for (let round = 0; round < 500; round++) {
    const field = fields[prng.nextBelow(fields.length)]!;
    const body = randomBytes(prng, round % 50 === 0 ? 40_000 : 300);
    const idPrefix = prng.nextBelow(65_536);
    const idCounter = prng.nextBelow(65_536) * 2 ** 32 + prng.nextUint32();
    const identity = prng.nextBelow(2) === 0 ? undefined : { username: 'Jürgen', authRevision: prng.nextBelow(1000) };
    const data = encodeInternalRequest(field, body, idPrefix, idCounter, identity);
    decodeInternalRequest(data, decoded);
    assert.equal(decoded.field, field);
    assert.deepEqual(data.slice(decoded.bodyStart, decoded.bodyEnd), body);
    assert.deepEqual([decoded.idPrefix, decoded.idCounter], [idPrefix, idCounter]);
    assert.deepEqual([decoded.username, decoded.authRevision], [identity?.username ?? '', identity?.authRevision ?? 0]);
  }
  const grant = encode('etcdserverpb.LeaseGrantRequest', { TTL: 60, ID: 5 });
  const generic = decode(
    'etcdserverpb.InternalRaftRequest',
    encodeInternalRequest(InternalField.LeaseGrant, grant, 0xffff, 2 ** 48 - 1, { username: 'root', authRevision: 3 }),
  );
  assert.equal(generic.lease_grant?.TTL, 60n);
  assert.deepEqual(generic.header, { ID: 2n ** 64n - 1n, username: 'root', auth_revision: 3n });
});

test('a large request in shared memory encodes identically at any alignment', () => {
  const request = { key: utf8Encode('large'), value: new Uint8Array(20_000).fill(7) };
  const put = encode('etcdserverpb.PutRequest', request);
  const whole = encode('etcdserverpb.InternalRaftRequest', { header: { ID: 2 ** 48 + 7 }, put: request });
  for (let offset = 0; offset < 8; offset += 1) {
    const body = new Uint8Array(new SharedArrayBuffer(put.length + 8), offset, put.length);
    body.set(put);
    const data = encodeInternalRequest(InternalField.Put, body, 1, 7);
    body.fill(0);
    assert.deepEqual(data, whole);
  }
});

test('an empty internal request still encodes its field', () => {
  const data = encodeInternalRequest(InternalField.AuthEnable, new Uint8Array(0), 0, 1);
  assert.equal(bytesToHex(data), 'a206020801c23e00');
  const decoded = newInternalRequest();
  decodeInternalRequest(data, decoded);
  assert.equal(decoded.field, InternalField.AuthEnable);
  assert.equal(decoded.bodyEnd - decoded.bodyStart, 0);
});

test('InternalField numbers match the schema', () => {
  const numbers = new Set(messageTable('etcdserverpb.InternalRaftRequest').fields.map(field => field.number));
  for (const field of Object.values(InternalField)) assert.ok(numbers.delete(field), `${field}`);
  assert.deepEqual([...numbers], [1, 100]);
});

test('decodeInternalRequest reads a legacy id in field 1, skips unknown fields and resets its target', () => {
  const decoded = newInternalRequest();
  decodeInternalRequest(hexToBytes('22060a0161120131 a20608 0805 12026175 1803'), decoded);
  assert.deepEqual([decoded.idCounter, decoded.username, decoded.authRevision], [5, 'au', 3]);
  decodeInternalRequest(hexToBytes('0807 7d00000000'), decoded);
  assert.deepEqual(decoded, { ...newInternalRequest(), idCounter: 7 });
});

test('decodeInternalRequest throws only ProtoError for corrupted entries', () => {
  const prng = new Prng(13);
  const decoded = newInternalRequest();
  const data = encodeInternalRequest(InternalField.Put, utf8Encode('body'), 1, 2, { username: 'u', authRevision: 1 });
  for (let round = 0; round < 5000; round++) {
    try {
      decodeInternalRequest(corrupt(prng, data), decoded);
      assert.ok(decoded.bodyStart <= decoded.bodyEnd);
    } catch (error) {
      assert.ok(error instanceof ProtoError, String(error));
    }
  }
});
