/** The reader of users' files and streams, just below and above a limit. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type InputLimit, readBoundedFile, readBoundedStream } from '../../src/runtime/bounded-input.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';

const LIMIT: InputLimit = { bytesMax: 200_000, tooLarge: name => new RangeError(name) };
const explain = ({ code }: NodeJS.ErrnoException) => new TypeError(code);

test('readBoundedFile returns a file of the maximum size, and rejects one more byte', t => {
  const path = join(temporaryDirectory(t), 'file');
  const bytes = randomBytes(LIMIT.bytesMax);
  writeFileSync(path, bytes);
  assert.deepEqual(readBoundedFile(path, LIMIT), bytes);
  writeFileSync(path, 'x', { flag: 'a' });
  assert.throws(() => readBoundedFile(path, LIMIT, explain), new RangeError(path));
});

test('readBoundedFile rejects a device that has no size and no end', needsPosix('/dev/zero'), () => {
  assert.throws(() => readBoundedFile('/dev/zero', LIMIT, explain), new RangeError('/dev/zero'));
});

test('readBoundedFile lets the caller explain a system error', t => {
  const path = join(temporaryDirectory(t), 'missing');
  assert.throws(() => readBoundedFile(path, LIMIT), { code: 'ENOENT' });
  assert.throws(() => readBoundedFile(path, LIMIT, explain), new TypeError('ENOENT'));
});

test('readBoundedStream returns a stream of the maximum size, and stops at the chunk that exceeds it', async () => {
  let read = 0;
  async function* generate(count: number): AsyncGenerator<Uint8Array> {
    for (read = 1; read <= count; read++) yield new Uint8Array(LIMIT.bytesMax / 4);
  }
  assert.equal((await readBoundedStream(generate(4), 'input', LIMIT)).length, LIMIT.bytesMax);
  await assert.rejects(readBoundedStream(generate(100), 'input', LIMIT), new RangeError('input'));
  assert.equal(read, 5);
});
