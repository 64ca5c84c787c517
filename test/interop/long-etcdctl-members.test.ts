/**
 * Compares the output and the errors of etcdctl's member commands between kvorum and a real etcd.
 *
 * kvorum does not start the added members here, as etcd does not, because much of the output concerns unstarted
 * members.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { ControlSession } from '../support/control-session.js';
import { requireEtcd } from '../support/etcd.js';
import { compareScenarios, type ScenarioRunner } from '../support/etcdctl-scenarios.js';
import { RARE_ELECTIONS_FLAGS, startSubject } from '../support/subject.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

const ADDED = /Member\s+([0-9a-f]+) added/;
/** Reserved ports for the peer URLs of unstarted members, which etcd dials. Sorted, as the servers sort URLs. */
const PORTS = (await freePorts(3)).sort();

/** The first addition is retried until the cluster has been up long enough to count as healthy. */
async function voters(runner: ScenarioRunner): Promise<void> {
  const first = await runner.runUntilDone(
    ADDED,
    'ADDED1',
    'member',
    'add',
    'newcomer',
    `--peer-urls=http://127.0.0.1:${PORTS[0]}`,
  );
  for (const format of ['simple', 'json', 'table', 'fields']) await runner.run('member', 'list', '-w', format);
  await runner.run('member', 'update', first, `--peer-urls=http://127.0.0.1:${PORTS[1]},http://127.0.0.1:${PORTS[2]}`);
  await runner.run('member', 'list');
  await runner.run('member', 'update', first, `--peer-urls=http://127.0.0.1:${PORTS[1]}`, '-w', 'json');
  await runner.run('member', 'promote', first);
  await runner.run('member', 'remove', first);
  await runner.run('member', 'remove', first);
  await runner.run('member', 'update', first, `--peer-urls=http://127.0.0.1:${PORTS[1]}`);
  await runner.run('member', 'promote', first);
  await runner.run('member', 'list', '-w', 'json');
}

async function learners(runner: ScenarioRunner): Promise<void> {
  const add = ['member', 'add', 'pupil', '--learner', `--peer-urls=http://127.0.0.1:${PORTS[0]}`];
  const learner = await runner.runUntilDone(ADDED, 'ADDED2', ...add);
  await runner.run('member', 'list', '-w', 'fields');
  await runner.run('member', 'add', 'another', '--learner', `--peer-urls=http://127.0.0.1:${PORTS[1]}`);
  await runner.run('member', 'add', 'another', `--peer-urls=http://127.0.0.1:${PORTS[1]},http://127.0.0.1:${PORTS[0]}`);
  await runner.run('member', 'promote', learner);
  await runner.run('member', 'remove', learner, '-w', 'json');
  await runner.run('member', 'promote', learner);
}

async function invalidCommands(runner: ScenarioRunner): Promise<void> {
  await runner.run('member', 'add');
  await runner.run('member', 'add', 'nobody');
  await runner.run('member', 'add', 'nobody', '--peer-urls=127.0.0.1:41');
  await runner.run('member', 'add', 'nobody', '--peer-urls=http://127.0.0.1');
  await runner.run('member', 'add', 'nobody', '--peer-urls=http://127.0.0.1:41/path');
  await runner.run('member', 'remove');
  await runner.run('member', 'remove', 'not-hex');
  await runner.run('member', 'remove', '1234abcd');
  await runner.run('member', 'update', '1234abcd', '--peer-urls=http://127.0.0.1:41');
  await runner.run('member', 'promote', '1234abcd');
}

test('etcdctl member prints the same with kvorum as with etcd', t =>
  compareScenarios(
    t,
    { voters, learners, invalidCommands },
    { flags: RARE_ELECTIONS_FLAGS, kvorumFlags: ['--start-added-members=false'] },
  ));

test('kvorum starts a member that etcdctl adds, and lists it as healthy with its endpoint', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const subject = await startSubject('kvorum', { members: 1, flags: NO_ELECTIONS_FLAGS });
  const control = (...flags: string[]) =>
    new ControlSession(binaries.control, subject.endpoints[0] ?? '', flags, null).ended();
  try {
    const { stdout, stderr } = await control('member', 'add', 'any', `--peer-urls=http://127.0.0.1:${PORTS[0]}`);
    const id = ADDED.exec(stdout)?.[1] ?? '';
    assert.notEqual(id, '', stderr);
    const started = new RegExp(
      `^${id}, started, m2, http://127\\.0\\.0\\.1:${PORTS[0]}, http://127\\.0\\.0\\.1:\\d+, false$`,
      'm',
    );
    await eventually(
      () => control('member', 'list'),
      ({ stdout }) => started.test(stdout),
    );
    const health = await control('endpoint', 'health', '--cluster');
    assert.equal(`${health.stdout}${health.stderr}`.match(/is healthy/g)?.length, 2, health.stderr);
  } finally {
    await subject.stop();
  }
});
