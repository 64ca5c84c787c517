/**
 * All forms of `etcdctl watch`, and interactive transactions, print the same with kvorum as with a real etcd.
 *
 * A watch does not report when it has started, so the scenarios set a start revision. The output then does not depend
 * on whether the event or the watch comes first. Each event is awaited before the next write.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareScenarios, type ScenarioRunner } from '../support/etcdctl-scenarios.js';
import { RARE_ELECTIONS_FLAGS } from '../support/subject.js';
import { eventually } from '../support/wait.js';

// etcdctl writes an event line by line, so these match the end of a final event in each format.
const DELETION_END = /DELETE\nh\/one\n\n|"type":1.*\n|DELETE[\s\S]*"Lease" : \d+\n/;
const LAST_PUT_END = /\nlast\n|\n\\x6c\\x61\\x73\\x74\n|"bGFzdA==".*\n|"Value" : "last"\n"Lease" : \d+\n/;

const scenarios = { history, live, interactive, typedTransactions, compacted, fromNowOn };

test('etcdctl watch prints the same with kvorum as with etcd', t =>
  compareScenarios(t, scenarios, { flags: RARE_ELECTIONS_FLAGS }));

/** Watches that begin in the past. */
async function history(runner: ScenarioRunner): Promise<void> {
  const from = `--rev=${(await runner.revision()) + 1}`;
  await runner.run('put', 'h/one', '1');
  await runner.run('put', 'h/two', '2');
  await runner.run('put', 'h/one', 'one and a half\nin two lines');
  await runner.run('del', 'h/one');
  await runner.command({ flags: ['txn'], input: '\nput h/three 3\nput h/umlauts/äöü 日本語\ndel h/two\n\n\n' });
  await runner.run('put', 'h/last', 'last');
  // A linearizable read ensures that the follower has applied all writes, so they are history for its watches too.
  await runner.command({ flags: ['get', 'h/last'], endpoints: 'follower' });
  for (const format of ['simple', 'json', 'fields']) {
    for (const flags of [
      ['h/one'],
      ['h/', '--prefix'],
      ['h/', '--prefix', '--prev-kv'],
      ['h/one', 'h/three'],
      ['h/', 'h0', '--hex'],
    ]) {
      const watch = runner.openOnFollower('watch', ...flags, from, '-w', format);
      await watch.shows(flags[0] === 'h/one' ? DELETION_END : LAST_PUT_END);
      await runner.end(watch);
    }
  }
  const command = ['sh', '-c', 'env | grep ^ETCD_WATCH_ | sort'];
  const executing = runner.open('watch', 'h/', '--prefix', from, '--', ...command);
  await executing.shows(/ETCD_WATCH_VALUE="last"/);
  await runner.end(executing, 'SIGTERM');
  const failing = runner.open('watch', 'h/', '--prefix', from, '--', 'sh', '-c', 'echo called; exit 4');
  await runner.ended(failing);
  await runner.run('watch');
  await runner.run('watch', 'a', 'b', '--prefix');
}

/** Watches that receive events as they happen. */
async function live(runner: ScenarioRunner): Promise<void> {
  const from = `--rev=${(await runner.revision()) + 1}`;
  const watches = ['simple', 'json', 'fields'].flatMap(format => [
    runner.open('watch', 'l/key', from, '-w', format),
    runner.openOnFollower('watch', 'l/', '--prefix', '--prev-kv', from, '-w', format),
  ]);
  const everywhere = (pattern: RegExp) => Promise.all(watches.map(watch => watch.shows(pattern)));
  await runner.run('put', 'l/key', 'first-value');
  await everywhere(/first-value|Zmlyc3QtdmFsdWU=/);
  await runner.command({ flags: ['txn'], input: '\nput l/key second-value\nput l/other x\n\n\n' });
  await everywhere(/second-value|c2Vjb25kLXZhbHVl/);
  await runner.run('del', 'l/', '--prefix');
  await everywhere(/DELETE|"type":1/);
  await runner.run('put', 'l/key', 'last');
  await everywhere(LAST_PUT_END);
  for (const watch of watches) await runner.end(watch);
}

/** Several watches and a progress request in one interactive etcdctl. */
async function interactive(runner: ScenarioRunner): Promise<void> {
  const from = `--rev=${(await runner.revision()) + 1}`;
  const session = runner.openOnFollower('watch', '-i');
  session.write(`watch i/one ${from}\n`);
  await runner.run('put', 'i/one', 'first');
  await session.shows(/PUT\ni\/one\nfirst/);
  session.write(`watch ${from} --prev-kv --prefix i/t\n`);
  await runner.run('put', 'i/two', 'second');
  await session.shows(/PUT\n\n?i\/two\nsecond/);
  session.write(`watch i/called ${from} -- echo command\n`);
  await runner.run('put', 'i/called', 'third');
  await session.shows(/PUT\n\n?i\/called\nthird\ncommand\n/);
  session.write('progress\n');
  await session.shows(/progress notify: \d+\n(?:.*\n)*?progress notify: \d+\n(?:.*\n)*?progress notify: \d+\n/);
  session.write('bogus line\n');
  await session.shows(/bogus/);
  session.write('watch\n');
  await session.shows(/watch|Watch/);
  session.closeInput();
  await runner.ended(session);
}

/** `txn -i` prompts for the comparisons and the success and failure requests. */
async function typedTransactions(runner: ScenarioRunner): Promise<void> {
  await runner.run('put', 't/key', 'value');
  const inputs = [
    'value("t/key") = "value"\n\nput t/key changed\nget t/key\n\nget t/other\n\n',
    'value("t/key") = "value"\ncreate("t/key") > "0"\n\nput t/key never\n\nget t/key\ndel t/key\n\n',
    'mod("t/key") = "0"\nver("t/key") < "0"\n\nput t/key "a b"\n\nput t/none x\n\n',
    'nonsense\n\n\n\n',
    'create("t/key") = "0"\n\nnonsense\n\n\n',
  ];
  for (const input of inputs) {
    for (const format of ['simple', 'json', 'fields']) {
      await runner.command({ flags: ['txn', '-i', '-w', format], input });
    }
  }
}

/** The server cancels a watch at a compacted revision. */
async function compacted(runner: ScenarioRunner): Promise<void> {
  await runner.run('put', 'c/key', '1');
  await runner.run('put', 'c/key', '2');
  await runner.run('compaction', `${await runner.revision()}`);
  for (const format of ['simple', 'json', 'fields']) {
    await runner.run('watch', 'c/key', '--rev=2', '-w', format);
  }
  // The revision of the compaction itself is still there.
  const watch = runner.open('watch', 'c/key', `--rev=${await runner.revision()}`, '-w', 'json');
  await watch.shows(/Events/);
  await runner.end(watch);
}

/** A watch without a start revision. It does not report when it has started, so a key is written until it shows up. */
async function fromNowOn(runner: ScenarioRunner): Promise<void> {
  const watch = runner.openOnFollower('watch', 'n/', '--prefix');
  await eventually(
    () => runner.quiet({ flags: ['put', 'n/probe', 'probe'] }),
    () => !watch.silent,
  );
  await runner.quiet({ flags: ['put', 'n/key', 'seen'] });
  await watch.shows(/PUT\nn\/key\nseen\n/);
  await runner.quiet({ flags: ['del', 'n/key'] });
  await watch.shows(/DELETE\nn\/key\n/);
  const { code, signal, stdout } = await watch.end();
  assert.equal(stdout.replaceAll('PUT\nn/probe\nprobe\n', ''), 'PUT\nn/key\nseen\nDELETE\nn/key\n\n');
  assert.deepEqual({ code, signal }, { code: null, signal: 'SIGINT' });
}
