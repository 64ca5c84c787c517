/** The test runner, on small test files that pass, fail and hang. */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsLinux, needsPosix } from '../support/platform.js';
import { TIERS } from '../support/tier.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { listJobs, listSoakOnlyJobs, listTestFiles } from './jobs.js';
import { Report } from './report.js';
import { type RunFileOptions, runFile } from './run-file.js';
import { CPU_BOUND, MOSTLY_IDLE, runJobs } from './schedule.js';

/** Runs a test file with this source, and returns the report's text and verdict. */
async function runSource(t: TestContext, source: string, options?: RunFileOptions) {
  const file = join(temporaryDirectory(t), 'sample.test.mjs');
  writeFileSync(file, `import { describe, test } from 'node:test';\n${source}`);
  let text = '';
  const report = new Report(line => (text += `${line}\n`));
  report.add(await runFile({ name: 'sample', file, variables: { SEEDS: '7' } }, options));
  return { hasPassed: report.finish(), text };
}

/** Runs a file that calls `hangs()` when it has begun to hang. It times out then, and not after a fixed time. */
async function runHungSource(t: TestContext, source: string, reportTimeoutMs: number) {
  const marker = join(temporaryDirectory(t), 'hangs');
  const prelude = `import fs from 'node:fs'; const hangs = () => fs.writeFileSync(${JSON.stringify(marker)}, '');\n`;
  let reportHang: (() => void) | undefined;
  const watchdog: RunFileOptions['watchdog'] = (_, onHang) => {
    reportHang = onHang;
    return () => {};
  };
  const run = runSource(t, prelude + source, { watchdog, reportTimeoutMs });
  await eventually(() => existsSync(marker));
  reportHang?.();
  return await run;
}

test("a passing file gets one line, and node:test's closing counts", async t => {
  const source = `test('a', t => t.test('b', () => console.log('noise')));
    describe('c', () => { test('d', { skip: 'no peer' }); test('e', { todo: true }); });`;
  const { hasPassed, text } = await runSource(t, source);
  assert.ok(hasPassed, text);
  assert.match(text, /^✔ .* 4 tests {2}sample {2}SEEDS=7\n {4}skipped: d \(no peer\)\n\nSlowest files/);
  assert.match(text, /ℹ tests 4\nℹ suites 1\nℹ pass 2\nℹ fail 0\nℹ cancelled 0\nℹ skipped 1\nℹ todo 1\nℹ duration_ms/);
});

test('a failure is repeated at the end, with its output and a command that reruns only that test', async t => {
  const source = `test('passes', () => {});
    test('fails (a+b)', t => t.test('inner', () => { console.log('context'); throw new Error('the cause'); }));`;
  const { hasPassed, text } = await runSource(t, source);
  assert.equal(hasPassed, false);
  const summary = text.slice(text.indexOf('Failed files:'));
  assert.match(summary, /✖ inner\n +Error: the cause.*context.*ℹ pass 1\nℹ fail 2\n/s);
  const [, pattern, file] = /SEEDS=7 node --test --test-name-pattern=['"](.*)['"] (.*)/.exec(summary) ?? [];
  const args = ['--test', '--test-reporter=tap', `--test-name-pattern=${pattern}`, file as string];
  assert.match((await runCommand(process.execPath, args)).stdout, /the cause.*# pass 0\n# fail 2\n/s);
});

test('a run fails if a file has no tests, does not load, or exits in a test', async t => {
  const expected = {
    '': /No test has passed/,
    "throw new Error('at the top')": /outside any test.*at the top|at the top.*To rerun/s,
    "test('a', () => {}); test('b', () => process.exit(0));": /exited with 0 in the test: b\n/,
  };
  for (const [source, pattern] of Object.entries(expected)) {
    const { hasPassed, text } = await runSource(t, source);
    assert.equal(hasPassed, false, text);
    assert.match(text, pattern);
  }
});

test(
  'a file that waits forever is reported with its running test, threads and handles',
  needsPosix('sends SIGUSR2'),
  async t => {
    const source = `import { createServer } from 'node:net';
    import { Worker } from 'node:worker_threads';
    test('ends', () => {});
    test('outer', t => t.test('waits', () => new Promise(() => {
      const worker = new Worker('setInterval(() => {}, 1000)', { eval: true });
      worker.on('online', () => createServer().listen(0, '127.0.0.1', hangs));
    })));`;
    const { hasPassed, text } = await runHungSource(t, source, HANG_TIMEOUT_MS);
    assert.equal(hasPassed, false);
    assert.match(text, /The file timed out in the test: outer > waits\n/);
    assert.match(text, /Main thread\n.*handle tcp .*127\.0\.0\.1.*Worker thread 1\n/s);
  },
);

test(
  'a file that blocks its main thread is killed, and reported with its running test',
  needsLinux('reads /proc'),
  async t => {
    const source = "test('ends', () => {}); test('spins', () => { hangs(); for (;;); });";
    const { hasPassed, text } = await runHungSource(t, source, 1);
    assert.equal(hasPassed, false);
    assert.match(text, /The file timed out in the test: spins\n.*thread \d+: state .*The process was killed/s);
  },
);

test('an idle file runs next to a CPU-bound file, and every job runs once', async t => {
  const directory = temporaryDirectory(t);
  const marker = JSON.stringify(join(directory, 'started'));
  const wait = JSON.stringify(new URL('../support/wait.js', import.meta.url));
  const bodies = {
    [`${CPU_BOUND[0]}/a`]: `eventually(() => fs.existsSync(${marker}))`,
    [`${MOSTLY_IDLE[0]}-a`]: `fs.writeFileSync(${marker}, '')`,
    [`${MOSTLY_IDLE[0]}-b`]: '{}',
    [`${MOSTLY_IDLE[0]}-c`]: '{}',
    other: '{}',
  };
  const imports = `import fs from 'node:fs'; import { test } from 'node:test'; import { eventually } from ${wait};`;
  const jobs = Object.entries(bodies).map(([name, body], at) => {
    const file = join(directory, `${at}.test.mjs`);
    writeFileSync(file, `${imports} test('a', () => ${body});`);
    return { name, file, variables: {} };
  });
  const lines: string[] = [];
  const report = new Report(line => lines.push(line));
  await runJobs(jobs, report);
  assert.ok(report.finish(), lines.join('\n'));
  assert.deepEqual(report.results.map(({ job }) => job.name).sort(), Object.keys(bodies).sort());
});

test('every file that the runner names exists, and every test file is in a tier or in the soak', () => {
  const files = listTestFiles();
  const jobs = [...listJobs(TIERS), ...listSoakOnlyJobs()];
  assert.deepEqual([...new Set(jobs.map(({ name }) => name))].sort(), files);
  assert.deepEqual(
    [...CPU_BOUND, ...MOSTLY_IDLE].filter(prefix => !files.some(name => name.startsWith(prefix))),
    [],
  );
});

test('no tier runs a job that is meant only for the soak', () => {
  const inTiers = listJobs(TIERS);
  assert.deepEqual(
    listSoakOnlyJobs().filter(job => inTiers.some(other => isDeepStrictEqual(job, other))),
    [],
  );
});
