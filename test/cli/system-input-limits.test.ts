/** Every command refuses an input that is huge, endless or deeply nested with one line, within a cap on its memory. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { useTestCluster } from '../support/cluster.js';
import { KVORUM, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';

const RESIDENT_KIB_MAX = 512 * 1024;
/** Ends a command that reads without a limit. It also counts what V8 only reserves for the code of each thread. */
const DATA_KIB_MAX = 6 * 1024 * 1024;
const RECORD_PEAK = `process.on('exit', () => {
  require('node:fs').writeFileSync('peak', String(process.resourceUsage().maxRSS));
});`;
/** Hashing this much would take several times the deadline of a command. The file is sparse. */
const HUGE_BYTES = 2 ** 40;
const DIGEST_BYTES = 32;
const DEPTH = 50_000;

const etcd = useTestCluster({ members: 1 });
const cwd = temporaryDirectory();

const SERVER = '--data-dir data --listen-client-urls https://127.0.0.1:0';
/** A shell command, and a part of its error. `kvorum` runs the command, and `client` adds the cluster's endpoint. */
const REFUSALS: readonly (readonly [command: string, error: RegExp])[] = [
  ['client put a < /dev/zero', /stdin: a value .* 64 MiB/],
  ['client put a --max-request-bytes 73400320 < huge', /stdin: a value .* 70 MiB/],
  ['client txn < /dev/zero', /stdin: a transaction .* 64 MiB/],
  ['(echo; yes "get a") 2> /dev/null | client txn', /100,000 lines/],
  ['client txn < words', /10,000 words/],
  ['client watch -i < /dev/zero', /stdin: a line .* 2 MiB/],
  ['client get a --user root < /dev/zero', /stdin: a line .* 2 MiB/],
  ['client import /dev/zero', /zero: a key file .* 64 MiB/],
  ['client get a --cacert /dev/zero', /zero: .* 16 MiB/],
  [`kvorum ${SERVER} --cert-file huge --key-file huge`, /huge: .* 16 MiB/],
  ['kvorum --name a --config-file /dev/zero', /zero: a configuration file .* 256 KiB/],
  ['kvorum --name a --config-file nested.yaml', /nested\.yaml:2: .* levels/],
  ['kvorum bench --baseline /dev/zero', /zero: .* 64 MiB/],
  ['kvorum bench --baseline nested.json', /nested\.json is not a report/],
  ['kvorum snapshot restore huge --data-dir restored', /huge: not a bbolt database/],
  ['kvorum snapshot check huge', /huge: not a bbolt database/],
  ['kvorum get a --snapshot huge', /huge: not a bbolt database/],
];

test('a command refuses an input beyond its limit with one line', needsPosix('a shell and /dev/zero'), async t => {
  writeFileSync(join(cwd, 'huge'), '');
  truncateSync(join(cwd, 'huge'), HUGE_BYTES + DIGEST_BYTES);
  writeFileSync(join(cwd, 'words'), `\nput ${'a '.repeat(10_000)}\n\n\n`);
  writeFileSync(join(cwd, 'nested.yaml'), `name:\n  ${'- '.repeat(DEPTH)}a\nb: 1\n`);
  writeFileSync(join(cwd, 'nested.json'), '['.repeat(30_000_000));
  writeFileSync(join(cwd, 'record-peak.cjs'), RECORD_PEAK);
  const prelude = `ulimit -d ${DATA_KIB_MAX}; kvorum() { exec "$NODE" --require=./record-peak.cjs "$KVORUM" "$@"; }
    client() { kvorum "$@" --endpoints ${etcd.endpoints.join()}; }`;
  const env = { NODE: process.execPath, KVORUM };
  for (const [command, error] of REFUSALS) {
    await t.test(command, async () => {
      const { code, stderr } = await runCommand('sh', ['-c', `${prelude}; ${command}`], { cwd, env });
      assert.match(stderr, /^.*\n$/);
      assert.match(stderr, error);
      assert.notEqual(code, 0);
      const peakKib = Number(readFileSync(join(cwd, 'peak'), 'utf8'));
      rmSync(join(cwd, 'peak'));
      assert.ok(peakKib < RESIDENT_KIB_MAX, `${peakKib} KiB`);
    });
  }
});
