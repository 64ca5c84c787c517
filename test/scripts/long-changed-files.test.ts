/** `npm run test:file -- --changed`, in a small Git repository with a copy of the scripts. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { inOwnRepository, readOutput, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { link } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { requirePeer } from '../support/peers.js';

test('test:file --changed selects the tests of uncommitted changes, or of all changes since a commit', async t => {
  if (requirePeer(t, 'git') === undefined) return;
  const cwd = temporaryDirectory(t);
  const options = inOwnRepository(cwd);
  const git = (line: string) =>
    readOutput('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.test', ...line.split(' ')], options);
  const run = (...flags: string[]) => runCommand(process.execPath, ['scripts/test-file.js', ...flags], options);
  const list = async (flag: string) => (await run('--list', flag)).stdout.match(/(?<=test\/).*(?=\.test\.ts)/g)?.sort();
  const write = (path: string, text = ''): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  };
  for (const path of ['scripts', 'package.json', 'test/unit-folders.json'])
    cpSync(join(packageRoot, path), join(cwd, path), { recursive: true });
  await link(join(packageRoot, 'node_modules'), join(cwd, 'node_modules'));
  for (const name of ['committed', 'deleted', 'edited ü', 'staged', 'unchanged']) {
    write(`src/${name}.ts`);
    write(`test/${name}.test.ts`);
  }
  write('test/untracked.test.ts');
  write('test/obsolete.test.ts');
  for (const line of ['init', 'add .', 'commit --message=first']) await git(line);
  const clean = await run('--changed');
  assert.deepEqual([clean.code, clean.stdout], [0, '']);

  write('src/committed.ts', '1');
  await git('commit --all --message=second');
  for (const name of ['edited ü', 'staged', 'untracked']) write(`src/${name}.ts`, '1');
  for (const line of ['add src/staged.ts', 'rm src/deleted.ts test/obsolete.test.ts']) await git(line);
  assert.deepEqual(await list('--changed'), ['deleted', 'edited ü', 'staged', 'untracked']);
  assert.deepEqual(await list('--changed=HEAD~1'), ['committed', 'deleted', 'edited ü', 'staged', 'untracked']);
  assert.equal((await run('--changed=unknown')).code, 2);
});
