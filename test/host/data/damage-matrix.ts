/**
 * The damage matrix: every file and folder of one member, damaged in every way, after a clean stop and after a kill. In
 * each cell the member recovers, or it stays down with one line while the other two serve all data.
 *
 * The cluster runs in this process, so a signal fails the file.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join, sep } from 'node:path';
import type { TestContext } from 'node:test';
import { type Cluster, type ClusterMember, type ClusterOptions, connect, startCluster } from 'kvorum';
import { withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventuallyResolves } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';

const DAMAGED = 'm2';
const SECTOR_BYTES = 512;
/** Enough records for an index snapshot. */
const KEYS_PER_PHASE = 5_100;
/** Part of a value that the second phase writes. Damage to it only shows when the record is read. */
const MARKER = 'value-7650-';

const root = temporaryDirectory();

type Ending = 'a clean stop' | 'a kill';

interface Scenario {
  readonly name: string;
  readonly options: ClusterOptions;
  /** The stopped cluster, and a copy of it from before the second phase. */
  readonly current: string;
  readonly older: string;
  readonly expected: ReadonlyMap<string, string>;
}

interface Cell {
  /** Relative to the member's directory; empty for the directory itself. */
  readonly path: string;
  readonly damage: string;
  apply(target: string): void;
}

/** Writes two phases of keys. After the clean stop the log is compacted and the state is of a new generation. */
async function prepare(ending: Ending): Promise<Scenario> {
  const isClean = ending === 'a clean stop';
  const [current, older] = [join(root, `${ending}, current`), join(root, `${ending}, older`)];
  const options: ClusterOptions = {
    ...ONE_THREAD,
    ...(isClean && { snapshotCount: 20, snapshotCatchUpEntries: 5 }),
  };
  const expected = new Map<string, string>();
  for (const phase of [0, 1]) {
    const cluster = await startCluster(withTestDefaults({ ...options, dataDir: current, logLevel: 'silent' }));
    if (phase === 1 && isClean) {
      const url = `${cluster.member(DAMAGED).endpoint}/v3/maintenance/defragment`;
      assert.equal((await fetch(url, { method: 'POST', body: '{}' })).status, 200);
    }
    for (let first = phase * KEYS_PER_PHASE; first < (phase + 1) * KEYS_PER_PHASE; first += 100) {
      const success = Array.from({ length: 100 }, (_, offset) => ({
        put: `key-${first + offset}`,
        value: `value-${first + offset}-`.padEnd((first + offset) % 1_000 === 0 ? 20_000 : 0),
      }));
      await cluster.client().txn({ success });
      for (const { put, value } of success) expected.set(put, value);
    }
    await cluster.host.requests.hashes();
    if (phase === 1 && !isClean) await Promise.all(cluster.members.map(member => member.kill()));
    await cluster.close();
    if (phase === 0) cpSync(current, older, { recursive: true });
  }
  return { name: ending, options, current, older, expected };
}

/** Returns the positions to damage: the first page header, and one in the content. */
function positionsIn(bytes: Buffer): Record<'start' | 'content', number[]> {
  const markers = [];
  for (let at = bytes.indexOf(MARKER); at >= 0; at = bytes.indexOf(MARKER, at + 1)) markers.push(at);
  const middle = bytes.findLastIndex(byte => byte !== 0) >> 1;
  return { start: [Math.min(25, bytes.length - 1)], content: markers.length > 0 ? markers : [Math.max(0, middle)] };
}

function cellsOfFile(path: string, olderFile: string | undefined): Cell[] {
  const rewrite = (damage: string, change: (bytes: Buffer) => Buffer): Cell => ({
    path,
    damage,
    apply: target => writeFileSync(target, change(readFileSync(target))),
  });
  const cells = [
    { path, damage: 'missing', apply: (target: string) => rmSync(target) },
    rewrite('empty', () => Buffer.alloc(0)),
    rewrite('truncated', bytes => bytes.subarray(0, positionsIn(bytes).content[0])),
  ];
  // LMDB initializes a lock file at every open, so one position in it is enough.
  const parts = basename(path) === 'lock.mdb' ? (['start'] as const) : (['start', 'content'] as const);
  for (const part of parts) {
    const each = (change: (bytes: Buffer, at: number) => void) => (bytes: Buffer) => {
      for (const at of positionsIn(bytes)[part]) change(bytes, at);
      return bytes;
    };
    const zeroSector = (bytes: Buffer, at: number) => {
      const sector = at - (at % SECTOR_BYTES);
      bytes.fill(0, sector, Math.min(sector + SECTOR_BYTES, bytes.length));
    };
    cells.push(rewrite(`zeroed sector (${part})`, each(zeroSector)));
    cells.push(
      rewrite(
        `flipped bit (${part})`,
        each((bytes, at) => bytes.writeUInt8(bytes[at]! ^ 4, at)),
      ),
    );
  }
  if (olderFile !== undefined) cells.push(rewrite('older copy', () => readFileSync(olderFile)));
  return cells;
}

function cellsOfFolder(path: string, olderFolder: string | undefined): Cell[] {
  const remove = (target: string) => rmSync(target, { recursive: true });
  const cells = [{ path, damage: 'missing', apply: remove }];
  if (olderFolder === undefined) return cells;
  const replace = (target: string) => {
    remove(target);
    cpSync(olderFolder, target, { recursive: true });
  };
  return [...cells, { path, damage: 'older copy', apply: replace }];
}

/** Returns a path without its variable parts: the generation of a state and the checksum of an index snapshot. */
function roleOf(path: string): string {
  return path.replace(/state-\d+/, 'state-N').replace(/index-\w+$/, 'index-X');
}

function titleOf({ path, damage }: Cell): string {
  return `${join(DAMAGED, roleOf(path)).replaceAll(sep, '/')}: ${damage}`;
}

function cellsOf({ current, older }: Scenario): Cell[] {
  const list = (dataDir: string) => ['', ...readdirSync(join(dataDir, DAMAGED), { recursive: true, encoding: 'utf8' })];
  const olderPaths = new Map(list(older).map(path => [roleOf(path), join(older, DAMAGED, path)]));
  const paths = list(current).sort();
  for (const role of [
    'stamp',
    'wal-0',
    join('log', 'data.mdb'),
    join('state-N', 'data.mdb'),
    join('state-N', 'index-X'),
  ]) {
    assert.ok(paths.map(roleOf).includes(role), `the member has no ${role}`);
  }
  return paths.flatMap(path => {
    const cellsOfPath = statSync(join(current, DAMAGED, path)).isDirectory() ? cellsOfFolder : cellsOfFile;
    return cellsOfPath(path, olderPaths.get(roleOf(path)));
  });
}

/** Returns the result of a linearizable read of a prefix at one member; undefined if the member is damaged. */
async function readAll(member: ClusterMember, prefix = 'key-'): Promise<Map<string, string> | undefined> {
  // A read fails during an election, or when it finds the damage.
  return await eventuallyResolves(async () => {
    if (member.damage !== undefined) return undefined;
    using client = connect({ endpoints: [member.endpoint], connectTimeoutMs: 200 });
    const { kvs } = await client.getAll({ prefix });
    return new Map(kvs.map(({ key, value }) => [String(key), String(value)]));
  });
}

async function checkCluster(cluster: Cluster, { expected }: Scenario): Promise<void> {
  const damaged = await readAll(cluster.member(DAMAGED));
  assert.deepEqual(damaged ?? (await readAll(cluster.member('m1'))), expected);
  // The hashes below show that the other members have the same data.
  const key = 'key-7650';
  for (const name of ['m1', 'm3'])
    assert.equal((await readAll(cluster.member(name), key))?.get(key), expected.get(key));
  // A repeated put has the same effect, so it can be retried after an election.
  await eventuallyResolves(() => cluster.client().put('written', 'later'));
  assert.equal(new Set((await cluster.host.requests.hashes()).values()).size, 1);
}

/** Runs one cell. Returns the damage that keeps the member down; undefined if it has recovered. */
async function runCell(scenario: Scenario, cell: Cell): Promise<string | undefined> {
  const [dataDir, logFile] = [join(root, 'cell'), join(root, 'log.json')];
  for (const path of [dataDir, logFile]) rmSync(path, { recursive: true, force: true });
  cpSync(scenario.current, dataDir, { recursive: true });
  const target = join(dataDir, DAMAGED, cell.path);
  cell.apply(target);
  const wasLeft = existsSync(target);
  const logging = { logLevel: 'warn', logFormat: 'json', logOutputs: [logFile] } as const;
  // A leader that finds its damage only when it reads has to be replaced.
  const cluster = await startCluster({ ...scenario.options, ...FAST_ELECTIONS, ...logging, dataDir });
  const member = cluster.member(DAMAGED);
  await checkCluster(cluster, scenario).finally(() => cluster.close());
  const log = readFileSync(logFile, 'utf8');
  assert.doesNotMatch(log, /"stack"|\\n\s+at /);
  const errors = log.split('\n').filter(line => line.includes('"level":"error"'));
  assert.equal(errors.length, member.damage === undefined ? 0 : 1, errors.join('\n'));
  if (member.damage === undefined) return undefined;
  assert.ok(member.damage.includes(join(dataDir, DAMAGED)), member.damage);
  assert.match(errors[0] ?? '', /kvorum member replace m2/);
  assert.ok(existsSync(target) || !wasLeft, 'the damaged file is kept');
  return member.damage.replaceAll(dataDir + sep, '');
}

/** Runs the cells whose titles `isWanted` accepts as subtests of `t`. Resolves with their number. */
export async function runCells(t: TestContext, ending: Ending, isWanted: (title: string) => boolean): Promise<number> {
  const scenario = await prepare(ending);
  const cells = cellsOf(scenario).filter(cell => isWanted(titleOf(cell)));
  for (const cell of cells) {
    await t.test(titleOf(cell), async t => {
      const damage = await runCell(scenario, cell);
      t.diagnostic(damage ?? 'recovered');
      // These files are caches.
      if (/^(lock\.mdb|index-)/.test(basename(cell.path))) assert.equal(damage, undefined);
    });
  }
  return cells.length;
}

/** Returns the ending after which a cell runs with `seed`. The other combination is left to other seeds. */
export function chooseEnding(title: string, seed: number): Ending {
  return createHash('sha256').update(`${seed} ${title}`).digest().readUInt8() % 2 === 0 ? 'a clean stop' : 'a kill';
}
