import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { EtcdLog } from '../../src/real-etcd/log.js';
import { temporaryDirectory } from '../support/directory.js';

function openLog(t: TestContext) {
  const path = join(temporaryDirectory(t), 'm1.log');
  return { log: new EtcdLog(path), append: (text: string) => appendFileSync(path, text) };
}

const record = (level: string, msg: string, error?: string): string => `${JSON.stringify({ level, msg, error })}\n`;

test('EtcdLog follows the leader, and waits for the end of a line', t => {
  const { log, append } = openLog(t);
  assert.equal(log.raft, undefined);
  append(record('info', 'raft.node: a1 elected leader a1 at term 2'));
  const change = record('info', 'raft.node: a1 changed leader from a1 to b2 at term 3');
  append(change.slice(0, 40));
  assert.deepEqual(log.raft, { id: 'a1', leaderId: 'a1', term: 2 });
  append(change.slice(40));
  assert.deepEqual(log.raft, { id: 'a1', leaderId: 'b2', term: 3 });
  append(record('info', 'raft.node: a1 lost leader b2 at term 4'));
  assert.deepEqual(log.raft, { id: 'a1', leaderId: undefined, term: 4 });
});

test('EtcdLog keeps only the latest warnings of a log of several megabytes', t => {
  const { log, append } = openLog(t);
  const pair = (at: number) => record('warn', `slow ${at}`) + record('info', 'é'.repeat(500));
  append(Array.from({ length: 3_000 }, (_, at) => pair(at)).join(''));
  const lines = log.takeNotableLines();
  assert.deepEqual([lines.length, lines.at(-1)], [20, record('warn', 'slow 2999').trim()]);
  assert.deepEqual(log.takeNotableLines(), []);
});

for (const [name, text, cause] of [
  [
    'a fatal record',
    record('fatal', 'listener failed', 'no such file') + record('info', 'bye'),
    'listener failed: no such file',
  ],
  ['a usage text', 'flag provided but not defined: -x\nUsage:\n  etcd [flags]\n', 'flag provided but not defined: -x'],
  ['a stack trace', 'panic: bad page\n\ngoroutine 1 [running]:\n', 'panic: bad page'],
  ['a last line without an end', 'first\r\nlast', 'last'],
  ['nothing', '', undefined],
] as const) {
  test(`EtcdLog finds the cause of an exit after ${name}`, t => {
    const { log, append } = openLog(t);
    append(text);
    assert.equal(log.findExitCause(), cause);
  });
}
