/** The lines that say what a command waits for. long-waiting.test.ts runs the commands on a terminal. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { describeStart } from '../../src/cli/start/describe-start.js';
import { beginWait, reportWait } from '../../src/cli/terminal/waiting.js';
import { DataDirectory } from '../../src/host/data/directory.js';
import { setAwaitsInitialKeys } from '../../src/host/data/initial-keys-marker.js';
import { temporaryDirectory } from '../support/directory.js';
import { followGlobalTimers } from '../support/mock-clock.js';

/** Returns a function that lets two seconds pass, and returns the subjects that standard error has received so far. */
function observe(t: TestContext, isTTY: boolean): () => string[] {
  followGlobalTimers(t);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const lines: string[] = [];
  const stream = { isTTY, write: (text: string) => lines.push(text) };
  t.mock.getter(process, 'stderr', () => stream);
  return () => {
    t.mock.timers.tick(2_000);
    return lines.flatMap(line => /waiting for (.*)\n/.exec(line)?.[1] ?? []);
  };
}

test('a terminal is told once about each wait that lasts, in escaped text', async t => {
  const advance = observe(t, true);
  await reportWait('a result', Promise.resolve());
  await assert.rejects(reportWait('a failure', Promise.reject(new Error())));
  for (const subject of ['a', 'a', 'b\x1b']) beginWait(subject);
  assert.deepEqual(advance(), ['a', 'b\\x1b']);
  beginWait('a');
  assert.deepEqual(advance(), ['a', 'b\\x1b']);
});

test('a wait is not reported if standard error is not a terminal', t => {
  const advance = observe(t, false);
  beginWait('c');
  assert.deepEqual(advance(), []);
});

test('a start names only the data that it loads', t => {
  const dataDir = temporaryDirectory(t);
  const describe = () =>
    /(?<=data of ).*/.exec(describeStart({ dataDir, from: 'etcd:2379', initialKeys: 'keys.yaml' }))?.[0];
  assert.equal(describe(), 'etcd:2379 and keys.yaml');
  const directory = DataDirectory.open(dataDir, { ephemeral: false });
  const members = [{ id: '1', name: 'm1', peerUrls: ['http://127.0.0.1:2380'] }];
  directory.record({ clusterId: '1', token: 'token', members, complete: false });
  directory.close();
  assert.equal(describe(), undefined);
  setAwaitsInitialKeys(dataDir, true, false);
  assert.equal(describe(), 'keys.yaml');
});
