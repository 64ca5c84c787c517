/**
 * The places where a release's tests assert something that kvorum does not promise. Each is edited rather than excused
 * as a known failure, so that the rest of its test still runs.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** A replacement of text in a release's test, or in a module that the test uses. */
export interface Adjustment {
  /** The path in the release. */
  readonly file: string;
  /** The only valid reasons. A fixed result is one that CHANGELOG.md lists under "Fixed". */
  readonly kind: 'internal detail' | 'prose' | 'fixed result';
  readonly reason: string;
  /** Text that occurs exactly once in the file. */
  readonly from: string;
  readonly to: string;
}

/** The adjustments that 0.2.0 and 0.3.0 have in common. */
const UNTIL_0_3: readonly Adjustment[] = [
  {
    file: 'src/host/data/running-record.ts',
    kind: 'internal detail',
    reason: 'tests open the private record of a running cluster, which has another name now',
    from: "'kvorum-running.json'",
    to: "'.kvorum-running'",
  },
  {
    file: 'test/cli/stop.test.ts',
    kind: 'internal detail',
    reason: "a data directory's .gitignore has a pattern for the new name of that record",
    from: "['/kvorum-*.json',",
    to: "['/.kvorum-*', '/kvorum-*.json',",
  },
  {
    file: 'test/lab/everything.py',
    kind: 'internal detail',
    reason: 'the script checks that it has tried every route, and the lab has a new one',
    from: "description['paths']} - done",
    to: "description['paths']} - done - {'incident'}",
  },
];

const INCOMPLETE_SNAPSHOT: Adjustment = {
  file: 'test/cli/long-snapshot-stopped.test.ts',
  kind: 'fixed result',
  reason: '`snapshot save` wrote no file although all stores were intact; its exit code is still 1',
  from: "['KVORUM_DATA_DIR_CORRUPT', false]",
  to: "['KVORUM_SNAPSHOT_INCOMPLETE', true]",
};

const MOCKED_CHECKPOINTS: Adjustment = {
  file: 'test/host/lab/system-incidents.test.ts',
  kind: 'internal detail',
  reason: "the test mocks the release's own copy of a private class, which the package's cluster does not use",
  from: "t.mock.method(Checkpoints.prototype, 'findBackup', async () => void cluster.heal());",
  to: 'void Checkpoints; queueMicrotask(() => cluster.heal());',
};

const CLOSE_DURING_KILL: Adjustment = {
  file: 'test/host/lab/system-incidents.test.ts',
  kind: 'internal detail',
  reason: 'the test assumes that the kills of an incident outlast its poll; now a kill itself closes the cluster',
  from: 'await eventually(() => cluster.members.every(({ running }) => !running));',
  to: "t.mock.method(cluster.member('m1'), 'kill', () => cluster.close()); await withDeadline(closed, 'the incident');",
};

const LOCK_FILES: readonly Adjustment[] = [
  {
    file: 'test/cli/long-permissions.test.ts',
    kind: 'internal detail',
    reason: "on Linux, LMDB's lock file is no longer in the data directory",
    from: "[/lock.mdb$/, 0o000, 'start'],",
    to: '',
  },
  {
    file: 'test/cli/long-snapshot-salvage.test.ts',
    kind: 'internal detail',
    reason: "on Linux, LMDB's lock file is no longer in the data directory",
    from: "{ name: 'lock.mdb', files: /lock.mdb$/, starts: true },",
    to: '',
  },
];

/** The adjustments by the version of the release. */
const ADJUSTMENTS: Readonly<Record<string, readonly Adjustment[]>> = {
  '0.2.0': [
    ...UNTIL_0_3,
    {
      file: 'src/base/format.ts',
      kind: 'internal detail',
      reason: "a test reads the current cluster's directory with the release's own function, which knows only format 1",
      from: 'FORMAT_VERSION = 1',
      to: 'FORMAT_VERSION = 2',
    },
  ],
  '0.3.0': [
    ...UNTIL_0_3,
    INCOMPLETE_SNAPSHOT,
    {
      file: 'test/cli/stop.test.ts',
      kind: 'fixed result',
      reason: 'a cluster kept serving from a deleted directory; now only a suspended one is left for `kvorum stop`',
      from: 'rmSync(dataDir, { recursive: true });',
      to: "command.kill('SIGSTOP'); rmSync(dataDir, { recursive: true });",
    },
    {
      file: 'test/lab/actions.test.ts',
      kind: 'fixed result',
      reason: 'the initial state of `kvorum exec` could not be restored after a compaction',
      from: `await assert.rejects(unused.restore(), { code: 'KVORUM_CHECKPOINT_RELEASED' });
  assert.equal((await client.get('key'))?.value, 'third');`,
      to: `await unused.restore();
  assert.equal((await client.get('key'))?.value, 'first');`,
    },
  ],
  '0.4.0': [INCOMPLETE_SNAPSHOT, CLOSE_DURING_KILL],
  '0.5.0': [
    MOCKED_CHECKPOINTS,
    CLOSE_DURING_KILL,
    ...LOCK_FILES,
    {
      file: 'test/cli/drill/system-command.test.ts',
      kind: 'internal detail',
      reason: 'the test lists all variables of a drill, which has a new one',
      from: "assert.deepEqual(names, await listNames('exec'));",
      to: "assert.deepEqual(names, [...(await listNames('exec')), 'KVORUM_DRILL_PORT'].sort());",
    },
    {
      file: 'test/cli/drill/system-command.test.ts',
      kind: 'prose',
      reason: "the service reopens its watch every 4 s, so a timeout at that moment adds a reason before the probe's",
      from: 'assert.match(reasons.join(), /^--probe .* within 5 s/);',
      to: "assert.match(reasons.at(-1) ?? '', /^--probe .* within 5 s/);",
    },
  ],
  '0.6.0': [
    MOCKED_CHECKPOINTS,
    CLOSE_DURING_KILL,
    ...LOCK_FILES,
    {
      file: 'test/host/cluster/system-backups.test.ts',
      kind: 'fixed result',
      reason: 'a new or restored cluster saved a backup at once; it waits for the interval again',
      from: 'backupRetention: 1, ...source };',
      to: 'backupRetention: 1, backupIntervalMs: 5_000, ...source };',
    },
    {
      file: 'test/docs/long-dev-script.test.ts',
      kind: 'prose',
      reason: 'a restart reports the skipped initial keys at the level info, which this command does not print',
      from: "includes('kvorum import keys.yaml'), expectedMode === 'test');",
      to: "includes('kvorum import keys.yaml'), false);",
    },
  ],
};

/** Edits the tests in the unpacked release `root`, and returns the adjustments. */
export function adjustTests(root: string): readonly Adjustment[] {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { readonly version: string };
  const adjustments = ADJUSTMENTS[version] ?? [];
  for (const { file, from, to } of adjustments) {
    const path = join(root, file);
    const parts = readFileSync(path, 'utf8').split(from);
    assert.equal(parts.length, 2, `cannot adjust ${file} of ${version}: it must contain this text once: ${from}`);
    writeFileSync(path, parts.join(to));
  }
  return adjustments;
}
