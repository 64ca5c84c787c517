import assert from 'node:assert/strict';
import { chmodSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { BootstrapCache, type BootstrapData } from '../../../src/kubernetes/bootstrap-cache.js';
import { realClock } from '../../../src/runtime/real-clock.js';
import { temporaryDirectory } from '../../support/directory.js';
import { assertMode, needsPosix } from '../../support/platform.js';

const DATA: BootstrapData = {
  version: 'v1.34.3',
  certificate: { ca: 'ca', cert: 'cert', key: 'key' },
  objects: [['/registry/namespaces/default', 'azhzAA==']],
};
const DAY_MS = 24 * 3_600_000;

/** Returns a cache that has {@link DATA}. */
function fillCache(t: TestContext) {
  const root = temporaryDirectory(t);
  const [directory, binary, config] = [join(root, 'cache'), join(root, 'kube-apiserver'), join(root, 'config.yaml')];
  for (const path of [binary, config]) writeFileSync(path, 'first');
  const flags = { 'watch-cache': false, 'encryption-provider-config': config };
  const open = (extra = {}) => new BootstrapCache(directory, binary, { ...extra, ...flags });
  open().write(DATA);
  return { open, directory, binary, config, file: join(directory, readdirSync(directory)[0] as string) };
}

test('the bootstrap cache returns its data, from one file that only the owner can read', t => {
  const { open, directory, file } = fillCache(t);
  assert.deepEqual(open().read(), DATA);
  assert.equal(readdirSync(directory).length, 1);
  assertMode(file, 0o600);
});

test('the bootstrap cache misses for other flags, another configuration file, and another binary', t => {
  const { open, binary, config } = fillCache(t);
  assert.equal(open({ 'feature-gates': 'A=true' }).read(), undefined);
  writeFileSync(config, 'other');
  assert.equal(open().read(), undefined);
  writeFileSync(config, 'first');
  assert.deepEqual(open().read(), DATA);
  utimesSync(binary, 1, 1);
  assert.equal(open().read(), undefined);
});

test('the bootstrap cache misses if its file is truncated or has one byte changed, and can be written again', t => {
  const { open, file } = fillCache(t);
  const cache = open();
  const intact = readFileSync(file);
  for (let at = 0; at < intact.length; at += 1) {
    for (const damaged of [intact.subarray(0, at), intact.with(at, (intact[at] as number) ^ 1)]) {
      writeFileSync(file, damaged);
      assert.equal(cache.read(), undefined, `at byte ${at}`);
    }
  }
  cache.write(DATA);
  assert.deepEqual(cache.read(), DATA);
});

test('the bootstrap cache ignores a file that other users can access', needsPosix('has file modes'), t => {
  const { open, file } = fillCache(t);
  chmodSync(file, 0o664);
  assert.equal(open().read(), undefined);
});

test('the bootstrap cache misses if its certificate may have expired, or may not be valid yet', t => {
  const { open } = fillCache(t);
  const nowMs = Date.now();
  const clock = t.mock.method(realClock, 'wallMs');
  for (const offsetMs of [31 * DAY_MS, -DAY_MS]) {
    clock.mock.mockImplementation(() => nowMs + offsetMs);
    assert.equal(open().read(), undefined);
  }
});

test('a write to the bootstrap cache removes its expired and abandoned files, and no others', t => {
  const { open, directory, file } = fillCache(t);
  const old = [file, `${file}.0123456789abcdef`, join(directory, 'kubernetes-notes.json')];
  for (const path of old) {
    writeFileSync(path, '');
    utimesSync(path, 1, 1);
  }
  open({ v: 2 }).write(DATA);
  const left = readdirSync(directory).map(name => join(directory, name));
  assert.deepEqual(
    old.map(path => left.includes(path)),
    [false, false, true],
  );
});

test('the bootstrap cache does nothing if it is disabled or its directory cannot be created', t => {
  const { binary } = fillCache(t);
  for (const directory of [false, join(binary, 'below-a-file')] as const) {
    const cache = new BootstrapCache(directory, binary, {});
    cache.write(DATA);
    assert.equal(cache.read(), undefined);
  }
});
