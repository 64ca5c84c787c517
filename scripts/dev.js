/**
 * Watch mode. Runs test-file.js at the start and after every change to a source file.
 *
 *     npm run dev                                              keeps dist up to date, including the bundles
 *     npm run dev -- test/member/mvcc/compaction.test.ts       reruns tests; takes the arguments of `test:file`
 *
 * A change during a run causes another run after it. The script polls, because in Node.js 20 on Linux a recursive
 * `fs.watch` loses track of files that an editor saves by renaming.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { listSources, modifiedMs, ROOT } from './transpile.js';

const POLL_INTERVAL_MS = 500;

/** Returns a string that changes whenever a source file is added, modified or deleted. */
function fingerprintSources() {
  return listSources()
    .map(path => `${path} ${modifiedMs(path)}`)
    .join('\n');
}

const args = process.argv.length > 2 ? process.argv.slice(2) : ['--build-only'];
for (let previous = ''; ; await sleep(POLL_INTERVAL_MS)) {
  const current = fingerprintSources();
  if (current === previous) continue;
  previous = current;
  const { status } = spawnSync(process.execPath, [join(ROOT, 'scripts', 'test-file.js'), ...args], {
    stdio: 'inherit',
  });
  // Exit code 2 means invalid arguments, which no edit can fix.
  if (status === 2) process.exit(status);
  console.log(`\n${status === 0 ? 'Done' : 'Failed'}. Watching for changes; press Ctrl-C to exit.`);
}
