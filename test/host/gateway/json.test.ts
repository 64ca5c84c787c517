/**
 * The JSON mapping: examples in both directions, a round trip of every API message, and parse errors.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { messageFromJson, messageToJson } from '../../../src/host/gateway/json.js';
import { JsonError } from '../../../src/host/gateway/json-reader.js';
import { JsonSplitter } from '../../../src/host/gateway/json-splitter.js';
import { METHODS } from '../../../src/wire/methods.js';
import { decode, encode, isMessageName, type MessageName } from '../../../src/wire/schema.js';
import { corrupt, randomMessage } from '../../wire/random-message.js';

function bytes(text: string): Uint8Array {
  return Buffer.from(text);
}

/** Parses a JSON request and returns the decoded message without zero values. */
function read(name: MessageName, json: string): Record<string, unknown> {
  const message = decode(name, messageFromJson(name, bytes(json))) as Record<string, unknown>;
  const isZero = (value: unknown) =>
    value === 0 || value === 0n || value === '' || value === false || (value as { length?: number }).length === 0;
  const kept = Object.entries(message).filter(([, value]) => !isZero(value));
  return Object.fromEntries(
    kept.map(([field, value]) => [field, value instanceof Uint8Array ? Buffer.from(value).toString() : value]),
  );
}

function parseError(name: MessageName, json: string): string {
  try {
    messageFromJson(name, bytes(json));
  } catch (error) {
    assert.ok(error instanceof JsonError, String(error));
    return error.message;
  }
  return assert.fail(`${json} was accepted`);
}

const RANGE = 'etcdserverpb.RangeRequest';
const PUT = 'etcdserverpb.PutRequest';

describe('messageToJson', () => {
  it('uses proto names, strings for 64 bits, base64, enum names, and leaves zeros out', () => {
    const event = { type: 1, kv: { key: bytes('foo'), mod_revision: 2n ** 53n + 1n }, prev_kv: {} };
    const response = encode('etcdserverpb.WatchResponse', {
      header: { cluster_id: 2n ** 64n - 1n, revision: -1n },
      events: [event, { kv: { value: new Uint8Array([0xff, 0xfe, 0xfd]) } }],
      cancel_reason: 'a "quoted" word',
    });
    assert.equal(
      messageToJson('etcdserverpb.WatchResponse', response),
      '{"header":{"cluster_id":"18446744073709551615","revision":"-1"},"cancel_reason":"a \\"quoted\\" word",' +
        '"events":[{"type":"DELETE","kv":{"key":"Zm9v","mod_revision":"9007199254740993"},"prev_kv":{}},' +
        '{"kv":{"value":"//79"}}]}',
    );
    const hash = encode('etcdserverpb.HashKVResponse', { hash: 2 ** 32 - 1, compact_revision: -1n });
    assert.equal(messageToJson('etcdserverpb.HashKVResponse', hash), '{"hash":4294967295,"compact_revision":"-1"}');
    const member = encode('etcdserverpb.Member', { ID: 1n, peerURLs: ['http://a', ''], isLearner: true });
    assert.equal(
      messageToJson('etcdserverpb.Member', member),
      '{"ID":"1","peerURLs":["http://a",""],"isLearner":true}',
    );
  });

  it('writes a oneof member that is zero, and enum numbers without a name', () => {
    const compare = encode('etcdserverpb.Compare', { target: 9, version: 0n });
    assert.equal(messageToJson('etcdserverpb.Compare', compare), '{"target":9,"version":"0"}');
  });

  it('reads shared memory', () => {
    const plain = encode('mvccpb.KeyValue', { key: bytes('foo') });
    const shared = new Uint8Array(new SharedArrayBuffer(plain.length));
    shared.set(plain);
    assert.equal(messageToJson('mvccpb.KeyValue', shared), '{"key":"Zm9v"}');
  });

  it('round-trips every API message', () => {
    const prng = new Prng(7);
    const names = new Set(
      METHODS.filter(info => !info.service.startsWith('grpc.')).flatMap(m => [m.request, m.response]),
    );
    for (const name of names) {
      assert.ok(isMessageName(name), name);
      for (let round = 0; round < 15; round++) {
        const message: Uint8Array = encode(name, randomMessage(prng, name, 3) as object);
        const json = messageToJson(name, message);
        assert.deepEqual(messageFromJson(name, bytes(json)), message, `${name} ${json}`);
        // Reformatted by JSON.stringify, with lowerCamelCase names.
        const other = JSON.stringify(renamed(JSON.parse(json)), undefined, 2);
        assert.deepEqual(messageFromJson(name, bytes(other)), message, `${name} ${other}`);
      }
    }
    assert.ok(names.size > 80);
  });
});

/** All keys in lowerCamelCase. */
function renamed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(renamed);
  if (typeof value !== 'object' || value === null) return value;
  const camel = (name: string) => name.replace(/_(.)/g, (_match, letter: string) => letter.toUpperCase());
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [camel(name), renamed(inner)]));
}

describe('messageFromJson', () => {
  it('accepts both names of a field and ignores unknown fields', () => {
    assert.deepEqual(read(RANGE, '{"range_end":"Zm9v"}'), { range_end: 'foo' });
    assert.deepEqual(read(RANGE, '{"rangeEnd":"Zm9v"}'), { range_end: 'foo' });
    const unknown = '{"nope":[{"a":[1,"x\\"]}",true,null]}], "key":"Zm9v" , "more":{"key":"YmFy"}}';
    assert.deepEqual(read(RANGE, unknown), { key: 'foo' });
    assert.deepEqual(read(RANGE, ' {} '), {});
    assert.deepEqual(read(RANGE, '{"key":null,"limit":null,"sort_order":null}'), {});
  });

  it('keeps every digit of an integer', () => {
    for (const text of ['9007199254740993', '"9007199254740993"', '9.007199254740993e15', '90071992547409930e-1']) {
      assert.deepEqual(read(RANGE, `{"revision":${text}}`), { revision: 9007199254740993n }, text);
    }
    assert.deepEqual(read(RANGE, '{"revision":-9223372036854775808}'), { revision: -(2n ** 63n) });
    assert.deepEqual(read('etcdserverpb.MemberRemoveRequest', '{"ID":18446744073709551615}'), { ID: 2n ** 64n - 1n });
    assert.deepEqual(read(RANGE, '{"limit":0e99}'), {});
    assert.deepEqual(read(RANGE, '{"limit":1.0E+2}'), { limit: 100n });
  });

  it('rejects fractional, malformed and out-of-range integers', () => {
    for (const text of [
      '1.5',
      '9223372036854775808',
      '"12 "',
      '""',
      '"0x1"',
      'true',
      '[]',
      '{}',
      '1e400',
      `"${'9'.repeat(500)}"`,
    ]) {
      assert.match(parseError(RANGE, `{"limit":${text}}`), /^proto: .*invalid value for int64 field limit/, text);
    }
    assert.match(parseError('etcdserverpb.MemberRemoveRequest', '{"ID":-1}'), /invalid value for uint64 field ID: -1$/);
  });

  it('accepts both base64 alphabets, with or without padding', () => {
    const value = (text: string) => [
      ...decode(PUT, messageFromJson(PUT, bytes(JSON.stringify({ value: text })))).value,
    ];
    for (const text of ['+/8=', '+/8', '-_8=', '-_8', '+/\r\n8=\r\n', '+/\r\n8'])
      assert.deepEqual(value(text), [0xfb, 0xff], text);
    assert.deepEqual(value(''), []);
    assert.deepEqual(value('YQ=='), [97]);
    for (const text of ['+_8=', 'YQ=', 'YQ===', 'Y', 'Y Q=', '=', 'YWJjZA=', 'é', '+/8=\n', '+/8\n']) {
      assert.match(parseError(PUT, JSON.stringify({ value: text })), /invalid value for bytes field value/, text);
    }
    assert.match(parseError(PUT, '{"value":1}'), /^proto: \(line 1:10\): invalid value for bytes field value: 1$/);
  });

  it('accepts enums by name and number, and ignores unknown names', () => {
    assert.deepEqual(read(RANGE, '{"sort_order":"DESCEND","sort_target":2}'), { sort_order: 2, sort_target: 2 });
    assert.deepEqual(read(RANGE, '{"sort_order":"descend","sort_target":"NOPE"}'), {});
    const filters = '{"filters":["NODELETE","NOPE",0,1]}';
    assert.deepEqual(read('etcdserverpb.WatchCreateRequest', filters), { filters: [1, 0, 1] });
    assert.match(parseError(RANGE, '{"sort_order":1.5}'), /invalid value for enum field sort_order/);
  });

  it('rejects a duplicate field and two members of a oneof', () => {
    assert.match(parseError(RANGE, '{"range_end":"","rangeEnd":""}'), /duplicate field "rangeEnd"/);
    const two = '{"request_put":{},"requestRange":{}}';
    assert.match(parseError('etcdserverpb.RequestOp', two), /oneof etcdserverpb\.RequestOp\.request is already set/);
    assert.deepEqual(read('etcdserverpb.Compare', '{"version":null,"lease":"5"}'), { lease: 5n });
  });

  it('reports syntax errors with their position', () => {
    const cases: readonly (readonly [string, RegExp])[] = [
      ['{"key":foo}', /^proto: syntax error \(line 1:8\): unexpected token foo$/],
      ['{\n "key": "" x}', /^proto: syntax error \(line 2:12\): unexpected token x$/],
      ['[]', /unexpected token \[/],
      ['null', /unexpected token null/],
      ['{"key":"",}', /unexpected token }/],
      ['{,}', /unexpected token ,/],
      ['{"limit":01}', /unexpected token 1/],
      ['{"limit":-}', /unexpected token -/],
      ['{"limit":.5}', /unexpected token .5/],
      ['{key:"a"}', /unexpected token key/],
      ['{"key" "a"}', /unexpected token "/],
      ['{"key":""} {}', /unexpected token {/],
      ['{"key":""]', /unexpected token ]/],
      ['{"key":"a\tb"}', /invalid character or escape in string/],
      ['{"key":"\\x"}', /invalid character or escape in string/],
      ['{"nope":"\\ud800"}', /invalid character or escape in string/],
      ['{"nope":nul}', /unexpected token nul/],
      ['{"nope":"\\', /unexpected EOF/],
      ['{"nope":"', /unexpected EOF/],
      ['{"nope":', /unexpected EOF/],
      ['{', /unexpected EOF/],
    ];
    for (const [json, expected] of cases) assert.match(parseError(PUT, json), expected, json);
    assert.throws(() => messageFromJson(PUT, new Uint8Array([0x7b, 0xff, 0x7d])), /invalid UTF-8/);
    assert.match(parseError('etcdserverpb.MemberAddRequest', '{"peerURLs":[null]}'), /invalid value for string field/);
    assert.match(parseError('etcdserverpb.MemberAddRequest', '{"peerURLs":"a"}'), /unexpected token/);
    assert.match(parseError('etcdserverpb.MemberAddRequest', '{"isLearner":"true"}'), /invalid value for bool field/);
  });

  it('limits nesting in known and skipped fields', () => {
    const nested = (depth: number, key: string) => `${`{"${key}":[`.repeat(depth)}${']}'.repeat(depth)}`;
    assert.match(parseError(RANGE, nested(20_000, 'nope')), /exceeded maximum recursion depth/);
    const txn = (depth: number) => `${'{"success":[{"request_txn":'.repeat(depth)}{}${'}]}'.repeat(depth)}`;
    assert.match(parseError('etcdserverpb.TxnRequest', txn(20_000)), /exceeded maximum recursion depth/);
    assert.ok(messageFromJson('etcdserverpb.TxnRequest', bytes(txn(300))).length > 0);
  });

  it('accepts only valid JSON and throws only JsonError for corrupted input', () => {
    const prng = new Prng(11);
    let rejected = 0;
    for (let round = 0; round < 2_000; round++) {
      const name = round % 2 === 0 ? 'etcdserverpb.TxnRequest' : 'etcdserverpb.WatchRequest';
      const message: Uint8Array = encode(name, randomMessage(prng, name, 3) as object);
      const json = corrupt(prng, bytes(messageToJson(name, message)));
      let isTaken = true;
      try {
        messageFromJson(name, json);
      } catch (error) {
        assert.ok(error instanceof JsonError, `${Buffer.from(json)}: ${error}`);
        isTaken = false;
        rejected += 1;
      }
      if (isTaken) assert.doesNotThrow(() => JSON.parse(Buffer.from(json).toString()), Buffer.from(json).toString());
    }
    assert.ok(rejected > 500 && rejected < 2_000);
  });

  it('writes fields by number, whatever their order in the text', () => {
    const json = '{"failure":[{"request_put":{"value":"YQ==","key":"Yg=="}}],"compare":[{"key":"Yg==","version":"1"}]}';
    assert.deepEqual(
      messageFromJson('etcdserverpb.TxnRequest', bytes(json)),
      encode('etcdserverpb.TxnRequest', {
        compare: [{ key: bytes('b'), version: 1n }],
        failure: [{ request_put: { key: bytes('b'), value: bytes('a') } }],
      }),
    );
  });
});

describe('JsonSplitter', () => {
  class Sink {
    readonly events: string[] = [];
    onObject(object: Uint8Array): boolean {
      this.events.push(Buffer.from(object).toString());
      return true;
    }
    onTooLarge(length: number): void {
      this.events.push(`too large: ${length}`);
    }
    onTooMany(marks: number): void {
      this.events.push(`too many: ${marks}`);
    }
    onOther(character: string): void {
      this.events.push(`other: ${character}`);
    }
  }

  it('finds the same objects for every chunk size', () => {
    const objects = ['{}', '{"a":"}]\\"{\\\\"}', '{"b":[{"c":[]},"ü{"]}', '{"d":{"e":{}}}'];
    const body = bytes(`\n${objects.join(' \r\n')}{}\t`);
    for (let size = 1; size <= body.length; size++) {
      const sink = new Sink();
      const splitter = new JsonSplitter(1_000);
      for (let at = 0; at < body.length; at += size) splitter.read(body.slice(at, at + size), sink);
      assert.deepEqual(sink.events, [...objects, '{}'], `chunks of ${size}`);
      assert.equal(splitter.midObject, false);
    }
  });

  it('buffers an incomplete object with little overhead', () => {
    const part = Buffer.allocUnsafeSlow(8 * 1024).fill('x');
    const splitter = new JsonSplitter(8_000_000);
    splitter.read(bytes('{"a":"'), new Sink());
    const before = process.memoryUsage().arrayBuffers;
    for (let at = 0; at < 500; at++) splitter.read(part, new Sink());
    const grownBytes = process.memoryUsage().arrayBuffers - before;
    assert.ok(grownBytes < 500 * part.length + 32 * 1024, `${grownBytes} bytes, garbage included`);
  });

  it('stops at a non-object and at an object that is too long', () => {
    const other = new Sink();
    new JsonSplitter(100).read(bytes('{} 5 {}'), other);
    assert.deepEqual(other.events, ['{}', 'other: 5']);
    const large = new Sink();
    const splitter = new JsonSplitter(10);
    splitter.read(bytes('{"a":1}{"aaa'), large);
    assert.equal(splitter.midObject, true);
    splitter.read(bytes('aaaaaa":1}'), large);
    assert.deepEqual(large.events, ['{"a":1}', 'too large: 15']);
  });

  it('limits structural characters, but not those inside strings', () => {
    const sink = new Sink();
    const splitter = new JsonSplitter(1_000_000);
    const most = `{"a":[0${',0'.repeat(32_765)}]}`;
    const long = `{"a":"${',[{:'.repeat(100_000)}"}`;
    for (const object of [most, long, most]) splitter.read(bytes(object), sink);
    assert.deepEqual(sink.events, [most, long, most]);
    splitter.read(bytes(`{"a":[0,0${',0'.repeat(32_765)}`), sink);
    assert.deepEqual(sink.events.slice(3), ['too many: 32768']);
  });
});
