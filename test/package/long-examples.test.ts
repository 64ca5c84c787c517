/** Runs the scripts of examples/job-queue with the packed package. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd } from '../support/etcd.js';
import { installExample, npm } from './example.js';

const directory = temporaryDirectory();
before(() => installExample('job-queue', directory));

test('the job queue example compiles with TypeScript 5', async () => {
  await npm(directory, ['run', 'typecheck']);
});

test('the job queue example passes in vitest with both clients', async () => {
  const { stdout } = await npm(directory, ['run', 'test:vitest']);
  assert.match(stdout, /Tests +8 passed \(8\)/);
});

test('the job queue example passes in jest with ts-jest and both clients, and jest exits', async () => {
  const { stderr } = await npm(directory, ['run', 'test:jest', '--', '--cacheDirectory', join(directory, 'cache')]);
  assert.match(stderr, /Tests: +8 passed, 8 total/);
  assert.doesNotMatch(stderr, /did not exit/);
});

test('on etcd, the job queue example skips the tests with a partition or a long advance, and no other', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const variables = { KVORUM_ETCD: etcd.server };
  const { stdout } = await npm(directory, ['run', 'test:vitest'], variables);
  assert.match(stdout, /Tests +4 passed \| 4 skipped \(8\)/);
  const args = ['run', 'test:jest', '--', '--cacheDirectory', join(directory, 'cache')];
  const { stderr } = await npm(directory, args, variables);
  assert.match(stderr, /Tests: +4 skipped, 4 passed, 8 total/);
  assert.doesNotMatch(stderr, /did not exit/);
});
