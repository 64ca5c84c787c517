/** Log outputs: etcd's keys, both formats, and outputs that are slow, full or closed. */
import assert from 'node:assert/strict';
import { type StdioOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, readFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { beforeEach, type TestContext, test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { logMemberRecord, openLog } from '../../src/host/logger.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsLinux, needsPosix } from '../support/platform.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';

const module = new URL('../../src/host/logger.js', import.meta.url).href;

let base = '';

beforeEach(t => {
  base = temporaryDirectory(t as TestContext);
});

/** Reads the records of a file, and checks and removes their timestamps. */
function records(file: string): unknown[] {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n');
  return lines.map(line => {
    const { ts, ...rest } = JSON.parse(line) as { ts: string };
    assert.match(ts, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
    return rest;
  });
}

test("the json format has etcd's keys and errors with their stack, for records of both host and members", () => {
  const file = join(base, 'log');
  const { logger, close } = openLog({ level: 'info', format: 'json', outputs: [file] });
  const failure = new Error('no space left');
  logger.info({ 'cluster-id': 'cdf818194e3a8c32' }, 'started');
  logger.debug('unheard');
  logger.error({ err: failure, took: '3ms' }, 'backup failed');
  const record = { level: 'warn', msg: 'lost leader', term: 4 };
  logMemberRecord(logger.child({ member: 'm1' }), Buffer.from(JSON.stringify(record)));
  close();
  assert.deepEqual(records(file), [
    { level: 'info', 'cluster-id': 'cdf818194e3a8c32', msg: 'started' },
    { level: 'error', took: '3ms', error: 'no space left', stacktrace: failure.stack, msg: 'backup failed' },
    { level: 'warn', member: 'm1', term: 4, msg: 'lost leader' },
  ]);
});

test('the error that has ended a worker thread is logged with its message', async () => {
  const file = join(base, 'log');
  const { logger, close } = openLog({ level: 'info', format: 'json', outputs: [file] });
  const [failure] = await once(new Worker('throw new Error("invariant violated")', { eval: true }), 'error');
  logger.error({ err: failure }, 'member died');
  logger.error({ err: 'no error object' }, 'member died');
  close();
  assert.deepEqual(records(file), [
    { level: 'error', error: 'invariant violated', stacktrace: failure.stack, msg: 'member died' },
    { level: 'error', error: 'no error object', msg: 'member died' },
  ]);
});

test('the console format has no colors in a file, and all outputs receive the same records', () => {
  const [one, two] = [join(base, 'one'), join(base, 'two')];
  const { logger, close } = openLog({ level: 'debug', format: 'console', outputs: [one, two] });
  logger.info({ term: 2 }, 'became leader');
  close();
  assert.match(readFileSync(one, 'utf8'), /^\[\d\d:\d\d:\d\d\.\d{3}\] INFO: became leader \{"term":2\}\n$/);
  assert.equal(readFileSync(two, 'utf8'), readFileSync(one, 'utf8'));
});

test('openLog rejects an invalid output with a one-line error', () => {
  const open = (...outputs: string[]) => openLog({ level: 'info', format: 'json', outputs });
  assert.throws(() => open('default', 'stdout'), /multi logoutput for "default" is not supported yet/);
  assert.throws(() => open('systemd/journal'), { code: 'KVORUM_INVALID_OPTION' });
  assert.throws(() => open(join(base, 'no', 'such', 'log')), { code: 'KVORUM_FILE_ACCESS' });
});

test('a full disk drops log records without throwing', needsLinux('writes to /dev/full'), () => {
  const { logger, close } = openLog({ level: 'info', format: 'json', outputs: ['/dev/full'] });
  for (let count = 0; count < 1_000; count += 1) logger.info({ filler: 'x'.repeat(10_000) }, 'into the void');
  close();
});

/**
 * Runs a program that has a `logger` on stderr, a shell pipe that is not read until the program has
 * written to stdout. Its stdin ends when it has reported dropped records.
 */
async function run(program: string): Promise<{ lines: string[]; code: number | null }> {
  const pipe = join(base, 'pipe');
  await readOutput('mkfifo', [pipe]);
  const reader = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  const writer = openSync(pipe, constants.O_WRONLY);
  const source = `
    const { openLog } = await import(${JSON.stringify(module)});
    const { logger } = openLog({ level: 'info', format: 'json', outputs: ['default'] });
    ${program}`;
  const stdio: StdioOptions = ['pipe', 'pipe', writer];
  const child = spawn(process.execPath, ['--input-type=module', '-e', source], { stdio, timeout: HANG_TIMEOUT_MS });
  closeSync(writer);
  const exited = once(child, 'exit') as Promise<[number | null]>;
  await once(child.stdout as Readable, 'data');
  const chunks: Buffer[] = [];
  const stderr = new Socket({ fd: reader, writable: false });
  for await (const chunk of stderr) {
    chunks.push(chunk as Buffer);
    if (Buffer.concat(chunks.slice(-2)).includes('"dropped"')) child.stdin?.end();
  }
  stderr.destroy();
  (child.stdout as Readable).destroy();
  const [code] = await exited;
  return { lines: Buffer.concat(chunks).toString().trimEnd().split('\n'), code };
}

test(
  'a stalled reader does not block the process, and dropped records are counted',
  needsPosix('runs mkfifo'),
  async () => {
    const { lines, code } = await run(`
    const filler = 'x'.repeat(10_000);
    for (let count = 0; count < 1_000; count += 1) logger.info({ count, filler }, 'much');
    setTimeout(() => process.stdout.write('still going'), 10);
    const timer = setInterval(() => {
      logger.info('more');
    }, 5);
    process.stdin.on('end', () => clearInterval(timer)).resume();`);
    assert.equal(code, 0);
    const read = lines.map(line => JSON.parse(line) as { msg: string; dropped?: number });
    const dropped = read.reduce((sum, record) => sum + (record.dropped ?? 0), 0);
    const much = read.filter(({ msg }) => msg === 'much').length;
    assert.ok(dropped > 0);
    assert.ok(much > 0 && much + dropped >= 1_000, `${much} came, ${dropped} were counted`);
  },
);

test('a record logged just before a crash is written', needsPosix('runs mkfifo'), async () => {
  const { lines, code } = await run(`
    for (let count = 0; count < 100; count += 1) logger.info({ count }, 'last words');
    process.stdout.write('now');
    throw new Error('unforeseen');`);
  assert.equal(code, 1);
  const counts = lines
    .filter(line => line.includes('last words'))
    .map(line => (JSON.parse(line) as { count: number }).count);
  assert.deepEqual(
    counts,
    Array.from({ length: 100 }, (_, at) => at),
  );
});
