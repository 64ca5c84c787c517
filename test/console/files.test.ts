/** The console's files in the package. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { packageRoot } from '../support/package-root.js';

const folder = join(packageRoot, 'dist', 'lib', 'console');
const names = readdirSync(folder);
const BYTES_MAX = 150_000;

test('the console is at most 150 kB when compressed', () => {
  const bytes = names.map(name => gzipSync(readFileSync(join(folder, name)), { level: 9 }).length);
  const sum = bytes.reduce((a, b) => a + b, 0);
  assert.ok(names.includes('index.html') && names.includes('main.js'), names.join());
  assert.ok(sum <= BYTES_MAX, `${sum} bytes compressed: ${names.map((name, at) => `${name} ${bytes[at]}`).join(', ')}`);
});

test('the console ships the licenses of its bundled packages', () => {
  const licenses = readFileSync(join(folder, 'licences.txt'), 'utf8');
  for (const name of ['preact', '@preact/signals', 'diff', '@fontsource-variable/atkinson-hyperlegible-next']) {
    assert.match(licenses, new RegExp(`^${name}@\\d`, 'm'));
  }
});

test('only the file that is loaded on demand has the schema of Kubernetes, which the licenses credit', () => {
  const withSchema = names.filter(name => readFileSync(join(folder, name), 'utf8').includes('core/v1.Pod='));
  assert.match(withSchema.join(), /^decoder-\w+\.js$/);
  assert.match(readFileSync(join(folder, 'licences.txt'), 'utf8'), /The Kubernetes Authors/);
});

test('the console contains no external URLs', () => {
  for (const name of names.filter(file => /\.(html|js|css)$/.test(file))) {
    const text = readFileSync(join(folder, name), 'utf8');
    // XML namespace names look like URLs, but are never fetched.
    const addresses = (text.match(/https?:\/\/[^\s"'`)]+/g) ?? []).filter(url => !url.startsWith('http://www.w3.org/'));
    assert.deepEqual(addresses, [], name);
  }
});
