import assert from 'node:assert/strict';
import { existsSync, readdirSync, truncateSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { dataFileIn } from '../../../src/member/store/disk.js';
import { removePath } from '../../../src/member/store/remove.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

test('removePath removes a large file at once, and leaves no descriptor', needsPosix('reads /dev/fd'), async t => {
  const directory = temporaryDirectory(t);
  writeFileSync(dataFileIn(directory), '');
  truncateSync(dataFileIn(directory), 64 << 20);
  const countDescriptors = () => readdirSync('/dev/fd').length;
  const before = countDescriptors();
  removePath(directory, dataFileIn(directory));
  assert.equal(existsSync(directory), false);
  await eventually(countDescriptors, count => count <= before);
});
