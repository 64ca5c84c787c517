/** Protocol detection from complete and partial input. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type DetectedProtocol, detectProtocol } from '../../src/http2/protocol.js';

const INVALID_PREFACE = 'INVALID CONNECTION PREFACE\r\n\r\n';
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

const CASES: readonly (readonly [bytes: string, protocol: DetectedProtocol | undefined])[] = [
  [PREFACE, 'http/2'],
  [`${PREFACE}and more`, 'http/2'],
  ['PRI * HTTP/2.0\r\n\r\nSM', undefined],
  ['PRI * HTTP/2.0\r\n\r\nSN\r\n\r\n', 'neither'],
  ['PUT /v3/kv/put HTTP/1.1\r\n', 'http/1'],
  ['GET /version HTTP/1.0\n', 'http/1'],
  ['\r\nGET /version HTTP/1.1\r\n', 'http/1'],
  ['M-SEARCH * HTTP/1.1\r\nHost: a\r\n\r\n', 'http/1'],
  ['GET /versi', undefined],
  [`GET /${'x'.repeat(5_000)}`, 'http/1'],
  [INVALID_PREFACE, 'neither'],
  ['GET /version\r\n', 'neither'],
  ['GET /version HTTP/2.0\r\n', 'neither'],
  ['\x16\x03\x01\x02\x00\x01', 'neither'],
  ['\r\n\r\n\r\n', 'neither'],
];

describe('a connection that starts with', () => {
  for (const [bytes, protocol] of CASES) {
    it(`${JSON.stringify(bytes.slice(0, 40))} is detected as ${protocol}`, () => {
      const buffer = Buffer.from(bytes, 'latin1');
      assert.equal(detectProtocol(buffer), protocol);
      // A prefix may already give a result, but never a different one.
      for (let length = 1; length < buffer.length; length += 1) {
        const early = detectProtocol(buffer.subarray(0, length));
        if (early !== undefined) assert.equal(early, protocol, `${length} bytes`);
      }
    });
  }
});
