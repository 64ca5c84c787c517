/** `kvorum drill` as a command: its output, flags, errors and cleanup. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { drillCommand } from '../../../src/cli/drill/command.js';
import type { TrialResult } from '../../../src/cli/drill/outcome.js';
import { shellQuote } from '../../../src/host/data/files.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { KVORUM, runKvorum, startKvorum } from '../../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../../support/directory.js';
import { needsPosix, temporaryDirectoryVariables } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

const SERVICE = ['--', process.execPath, join(import.meta.dirname, 'gateway-service.js')];
const PORT_SERVICE = ['--', process.execPath, join(import.meta.dirname, 'port-service.js')];
const TWO_TRIALS = ['--members=1', '--parallel=2', '--incident=restart', '--incident=restart'];
const node = (...args: string[]): string => [process.execPath, ...args].map(shellQuote).join(' ');

async function drill(...args: string[]): Promise<TrialResult & { readonly code: number | null }> {
  const { code, stdout, stderr } = await runKvorum(['drill', '--json', ...args]);
  assert.equal(stderr, '');
  return { code, ...JSON.parse(stdout).incidents[0] };
}

describe('kvorum drill', { concurrency: 5 }, () => {
  test('reports a failure with its requests, output, remedy and command', async () => {
    const flags = ['--incident=expire-tokens', '--incident', 'restart', '--timeout=3s', '--members=1'];
    const { code, stdout } = await runKvorum(['drill', ...flags, ...SERVICE, 'restart']);
    assert.equal(code, 1);
    assert.match(stdout, /^expire-tokens {7}not applicable: the program does not log in\nrestart {13}FAILED {2}\w/);
    assert.match(stdout, /Last requests:\n.* Watch config\/\*.*Last output:\n.*Usual remedy:\n/s);
    assert.match(stdout, / Watch config\/\*.*--- the incident restart began ---/s);
    assert.match(stdout, /^Not tested: .*empty ranges/m);
    assert.match(stdout, /^ +kvorum drill --incident restart \S*--timeout=3s\S* \S+ -- .* restart$/m);
  });

  test(
    "fails a probe that hangs, and does not take the probe's requests for the program's",
    needsPosix('uses sh'),
    async t => {
      const mark = shellQuote(join(temporaryDirectory(t), 'mark'));
      const request = JSON.stringify({ method: 'POST', body: JSON.stringify({ key: btoa('probed') }) });
      const put = `fetch(process.env.KVORUM_ENDPOINTS.split(',')[0] + '/v3/kv/put', ${request})`;
      const probe = `if [ -e ${mark} ]; then echo hangs; sleep 600; fi; ${node('-e', put)} && touch ${mark}`;
      const { code, reasons, probeOutput, requests } = await drill(
        '--incident=lose-leases',
        '--timeout=6s',
        '--probe',
        probe,
        ...SERVICE,
      );
      assert.deepEqual([code, probeOutput], [1, ['hangs']]);
      assert.match(reasons.at(-1) ?? '', /^--probe .* within 5 s/);
      assert.doesNotMatch(requests.join(), /probed/);
    },
  );

  test('runs allowed failures in parallel, folds their requests, and names the unneeded allowance', async () => {
    const flags = [
      '--parallel=2',
      '--members=1',
      '--timeout=4s',
      '--incident=lose-leases',
      '--allow-failure=lose-leases',
      '--allow-failure=expire-tokens',
    ];
    const { code, stdout } = await runKvorum(['drill', ...flags, ...SERVICE, 'lose-leases']);
    assert.equal(code, 0);
    assert.match(stdout, /^lose-leases +FAILED .*\(allowed\)$/m);
    assert.match(stdout, /LeaseKeepAlive .*\(\d+ times\)$/m);
    assert.deepEqual(stdout.match(/--allow-failure.\S+/g), ['--allow-failure expire-tokens']);
  });

  test('gives the setup, the program, the probe and the check of each parallel trial one free port', async t => {
    const note = node('-e', 'fs.appendFileSync(path.join(process.argv[1], process.env.KVORUM_DRILL_PORT), "x")');
    const folder = temporaryDirectory(t);
    const hook = `${note} ${shellQuote(folder)}`;
    const probe = node(join(import.meta.dirname, 'generated-probe.js'));
    const flags = ['--json', ...TWO_TRIALS, '--setup', hook, '--probe', probe, '--check', hook];
    const { code, stdout } = await runKvorum(['drill', ...flags, ...PORT_SERVICE]);
    assert.equal(code, 0, stdout);
    const ports = (JSON.parse(stdout).incidents as TrialResult[]).map(({ output }) => output[0] ?? '');
    assert.deepEqual(
      ports.map(port => readFileSync(join(folder, port), 'utf8')),
      ['xx', 'xx'],
    );
  });

  test('names a fixed port as a likely cause if a parallel trial does not start', async () => {
    const [port] = await freePorts(1);
    // The reservation of the port is a UDP socket, so both trials find the port taken.
    const { code, stderr } = await runKvorum(['drill', ...TWO_TRIALS, ...PORT_SERVICE, `${port}`]);
    assert.equal(code, 1);
    assert.match(stderr, /^kvorum: .*--parallel.*KVORUM_DRILL_PORT/);
  });

  test("does not take the requests of --check for the program's", async () => {
    const flags = ['--members=1', '--incident=restart', '--check', node(KVORUM, 'get', 'k')];
    const readsOnce = `fetch(process.env.KVORUM_ENDPOINTS + '/v3/kv/range', { method: 'POST', body: '{"key":"YQ=="}' });
      setInterval(() => {}, 1000)`;
    const { code, verdict, isInconclusive } = await drill(...flags, '--', process.execPath, '-e', readsOnce);
    assert.deepEqual([code, verdict, isInconclusive], [1, 'inconclusive', true]);
  });

  test('begins a failure with the starvation of its own cluster', needsPosix('sends SIGSTOP'), async () => {
    // The check keeps the drill, which is the parent of its shell, from running.
    const check = 'kill -STOP $PPID; sleep 2.5; kill -CONT $PPID; exit 1';
    const flags = ['--members=1', '--incident=lose-leases', '--check', check];
    const { code, isInconclusive, reasons } = await drill(...flags, ...SERVICE);
    assert.deepEqual([code, isInconclusive, reasons.length], [1, true, 2]);
    assert.match(reasons[0] ?? '', /starved of CPU/);
  });

  test('keeps the earlier results after an error in a trial', async t => {
    const setup = node('-e', 'fs.mkdirSync(process.argv[1])', join(temporaryDirectory(t), 'once'));
    const flags = ['--json', '--members=1', '--incident=expire-tokens', '--incident=restart', '--setup', setup];
    const { code, stdout } = await runKvorum(['drill', ...flags, ...SERVICE]);
    const { incidents, hasPassed, error } = JSON.parse(stdout);
    assert.deepEqual([code, incidents.length, hasPassed, error.incident], [1, 1, false, 'restart']);
  });

  test('runs --check after the recovery, with the members that have a quorum', async () => {
    const check = node('-e', "console.log(process.env.KVORUM_ENDPOINTS.split(',').length);process.exitCode=3");
    const { code, verdict, reasons, checkOutput } = await drill(
      '--incident=isolate-member',
      '--check',
      check,
      ...SERVICE,
    );
    assert.deepEqual([code, verdict, reasons.at(-1), checkOutput], [1, 'failed', '--check exited with code 3', ['2']]);
  });

  test('keeps the data of --setup in the backup', async () => {
    const check = node(KVORUM, 'put', 'seed', '--ignore-value');
    const { code, verdict } = await drill(
      '--incident=restore-backup',
      '--setup',
      node(KVORUM, 'put', 'seed', 'v'),
      '--check',
      check,
      ...SERVICE,
    );
    assert.deepEqual([code, verdict], [0, 'recovered']);
  });

  for (const [flags, expectedCode] of [
    [[], 1],
    [['--strict=false'], 0],
  ] as const) {
    const outcome = `exits with code ${expectedCode} ${flags[0] ? `under ${flags[0]}` : 'by default'}`;

    test(`${outcome} if the program exits in an incident`, async () => {
      const program = ['--', process.execPath, KVORUM, 'watch', 'k'];
      const { code, verdict } = await drill(...flags, '--incident=compact-watches', ...program);
      assert.deepEqual([code, verdict], [expectedCode, 'exited']);
    });

    test(`${outcome} if its only incident is not applicable to one member`, async () => {
      const { code, verdict } = await drill(...flags, '--incident=lose-quorum', '--members=1', ...SERVICE);
      assert.deepEqual([code, verdict], [expectedCode, 'not-applicable']);
    });
  }

  for (const [title, args, message] of [
    ['never connects', ['--', process.execPath, '-p', '"\\x07bell"'], /did not connect.*KVORUM_ENDPOINTS.*\\abell/s],
    ['does not exist', ['--', 'no-such-program'], /cannot run no-such-program/],
    ['is below a file', ['--', join(KVORUM, 'program')], /^kvorum: cannot run /],
    ['exits before the incident', ['--', process.execPath, KVORUM, 'get', 'k'], /before the incident/],
    ['has a failing setup', ['--setup', 'exit 4', ...SERVICE], /--setup exited with code 4/],
  ] as const) {
    test(`fails without a verdict if the program ${title}`, async () => {
      const { code, stdout, stderr } = await runKvorum(['drill', '--members=1', ...args]);
      assert.deepEqual([code, stdout], [1, '']);
      assert.match(stderr, message);
    });
  }

  test('gives the program the variables of exec, and a port', async t => {
    const file = join(temporaryDirectory(t), 'names');
    const program = [
      process.execPath,
      '-e',
      'fs.writeFileSync(process.argv[1], Object.keys(process.env).join())',
      file,
    ];
    const listNames = async (command: string): Promise<string[]> => {
      writeFileSync(file, '');
      await runKvorum([command, '--members', '1', '--', ...program], { env: { 'app.log-level': 'x', PWD: undefined } });
      return readFileSync(file, 'utf8').split(',').sort();
    };
    const names = await listNames('drill');
    assert.ok(names.includes('app.log-level'));
    assert.deepEqual(names, [...(await listNames('exec')), 'KVORUM_DRILL_PORT'].sort());
  });

  test('rejects invalid flags, and the flags of exec that would falsify it', async () => {
    const print = { out: assert.fail, error: assert.fail };
    const own = [
      '--incident=x',
      '--timeout=0',
      '--probe=',
      '--allow-failure=x',
      '--parallel=0',
      '--parallel=2 --port=2379',
    ];
    for (const flags of [...own, '--data-dir=d', '--chaos', '--kubernetes']) {
      await assert.rejects(drillCommand([...flags.split(' '), ...SERVICE], print), { code: 'KVORUM_INVALID_OPTION' });
    }
    await assert.rejects(drillCommand([], print), { code: 'KVORUM_INVALID_OPTION' });
  });

  test('leaves no process or file after Ctrl-C', needsPosix('sends SIGINT'), async t => {
    const temporary = temporaryDirectory(t);
    const pidFile = join(temporaryDirectory(t), 'pid');
    writeFileSync(pidFile, '');
    const args = ['drill', '--', 'sh', '-c', 'echo $$ >"$0"; exec sleep 600', pidFile];
    const running = startKvorum(t, args, { env: temporaryDirectoryVariables(temporary) });
    const pid = await eventually(() => Number(readFileSync(pidFile, 'utf8')));
    assert.notDeepEqual(listTemporaryFiles(temporary), []);
    assert.equal((await running.stop('SIGINT')).code, 130);
    assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' });
    assert.deepEqual(listTemporaryFiles(temporary), []);
  });
});
