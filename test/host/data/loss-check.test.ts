import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { withStubs } from '../../support/built-in-stub.js';
import { temporaryDirectory } from '../../support/directory.js';

const { statSync } = fs;

const failWith = (code: string) => () => {
  throw Object.assign(new Error(code), { code });
};

const STUBS = {
  'stat returns a made-up object': { statSync: () => ({ size: 5, isFile: () => true }) },
  'stat returns nothing': { statSync: () => undefined },
  'stat describes another file': { statSync: () => statSync(process.execPath, { bigint: true }) },
  'stat misses only the lock': {
    statSync: (path: string) => statSync(path.replace(/lock$/, 'missing'), { bigint: true }),
  },
  'stat and open find no file at all': { statSync: failWith('ENOENT'), openSync: failWith('ENOENT') },
  'stat and open fail with ESTALE': { statSync: failWith('ESTALE'), openSync: failWith('ESTALE') },
  'stat and open fail with EIO': { statSync: failWith('EIO'), openSync: failWith('EIO') },
};

for (const [condition, stubs] of Object.entries(STUBS)) {
  test(`an intact data directory is not lost while ${condition}`, t => {
    const directory = DataDirectory.open(temporaryDirectory(t), { ephemeral: false });
    const loss = withStubs(fs, stubs, () => directory.findLoss());
    directory.close();
    assert.equal(loss, undefined);
  });
}
