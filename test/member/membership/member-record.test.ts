import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Decode, utf8Encode } from '../../../src/base/bytes.js';
import { decodeMemberRecord, encodeMemberRecord } from '../../../src/member/membership/member-record.js';

const FULL_RECORD = {
  id: 18_446_744_073_709_551_615n,
  name: 'a<b>&"c"',
  peerUrls: ['http://p:1'],
  clientUrls: ['http://c:1', 'http://c:2'],
  isLearner: true,
};

test("encodeMemberRecord uses etcd's key order and Go's escaping, and keeps a 64-bit id exact", () => {
  const text = utf8Decode(encodeMemberRecord(FULL_RECORD));
  assert.equal(
    text,
    '{"id":18446744073709551615,"peerURLs":["http://p:1"],"isLearner":true,' +
      '"name":"a\\u003cb\\u003e\\u0026\\"c\\"","clientURLs":["http://c:1","http://c:2"]}',
  );
  assert.deepEqual(decodeMemberRecord(utf8Encode(text!))?.member, FULL_RECORD);
});

test('encodeMemberRecord omits empty fields and writes null for no peer URLs', () => {
  const bare = { id: 7n, name: '', peerUrls: [], clientUrls: [], isLearner: false };
  assert.equal(utf8Decode(encodeMemberRecord(bare)), '{"id":7,"peerURLs":null}');
  assert.deepEqual(decodeMemberRecord(encodeMemberRecord(bare))?.member, bare);
});

test('decodeMemberRecord handles a name that looks like an id field', () => {
  const tricky = { ...FULL_RECORD, name: '"id":5,' };
  assert.deepEqual(decodeMemberRecord(encodeMemberRecord(tricky))?.member, tricky);
});

test('decodeMemberRecord decodes the context of a promotion', () => {
  const context = decodeMemberRecord(utf8Encode('{"id":9,"peerURLs":null,"isPromote":true}'));
  assert.equal(context?.isPromote, true);
  assert.equal(context?.member.id, 9n);
});

test('decodeMemberRecord returns undefined for invalid input', () => {
  for (const text of ['', '{', 'null', '5', '{}', '{"id":"x"', '[]']) {
    assert.equal(decodeMemberRecord(utf8Encode(text)), undefined, text);
  }
  assert.equal(decodeMemberRecord(new Uint8Array([0xff])), undefined);
});
