/**
 * Power cuts of the Raft log alone, with real files and real LMDB. After each cut the log contains exactly the
 * acknowledged operations, with or without the one in flight. This is much faster than a whole server, so it can cover
 * many exact cut points, including the creation of the directory.
 */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import type { RaftLog } from '../../src/member/log/raft-log.js';
import { runCommand } from '../support/command.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { buildFaultyDisk, EXIT_POWER_CUT, faultyDiskArguments, requireFaultyDisk } from './faulty-disk.js';
import { entryOf, hardStateOf, type Operation, openLog } from './log-writer.js';

const DIRECTORIES = 1;
const CUTS_PER_DIRECTORY = 8;
const writer = join(import.meta.dirname, 'log-writer.js');

/** The expected contents of the log: the term of each entry, and the hard state. */
class Model {
  readonly terms = new Map<number, number>();
  last = 0;
  term = 0;
  commit = 0;
  compactedMax = 0;

  apply({ from, to, term, commit, compactTo }: Operation): void {
    for (let index = from; index <= to; index++) this.terms.set(index, term);
    if (to >= from) this.last = to;
    this.term = term;
    this.commit = commit;
    this.compactedMax = Math.max(this.compactedMax, compactTo);
  }

  copy(): Model {
    const copy = new Model();
    for (const [index, term] of this.terms) copy.terms.set(index, term);
    return Object.assign(copy, {
      last: this.last,
      term: this.term,
      commit: this.commit,
      compactedMax: this.compactedMax,
    });
  }
}

const BOOTSTRAP: Operation = { from: 1, to: 1, term: 1, commit: 1, compactTo: 0 };

/** Describes how the log differs from the model. Returns undefined if they match. */
function difference(log: RaftLog, model: Model): string | undefined {
  const { hardState } = log.initialState();
  const expected = hardStateOf(model.term, model.commit);
  if (hardState.term !== expected.term || hardState.vote !== expected.vote || hardState.commit !== expected.commit) {
    const { term, vote, commit } = hardState;
    return `hard state is ${term}/${vote}/${commit}, not ${expected.term}/${expected.vote}/${expected.commit}`;
  }
  if (log.lastIndex() !== model.last) return `ends at ${log.lastIndex()}, not at ${model.last}`;
  if (log.firstIndex() > model.compactedMax + 1) return `begins at ${log.firstIndex()}, after ${model.compactedMax}`;
  if (log.lastIndex() < log.firstIndex()) return undefined;
  for (const entry of log.entries(log.firstIndex(), log.lastIndex() + 1, Number.MAX_SAFE_INTEGER)) {
    const { data } = entryOf(entry.index, model.terms.get(entry.index)!);
    if (entry.term !== model.terms.get(entry.index)) return `entry ${entry.index} has term ${entry.term}`;
    if (!Buffer.from(entry.data).equals(data)) return `entry ${entry.index} has other data`;
  }
  return undefined;
}

/** Runs the writer until the power is cut. Returns the model without and with the in-flight operation. */
async function runUntilPowerCut(directory: string, report: string, model: Model, seed: number, cutAt: number) {
  const program = await buildFaultyDisk();
  const command = [process.execPath, writer, directory, String(seed)];
  const args = faultyDiskArguments(directory, report, { seed, cutAt, syncUs: [0, 100] }, command);
  const { code, stdout, stderr } = await runCommand(program, args);
  assert.equal(code, EXIT_POWER_CUT, stderr);
  let inFlight: Operation | undefined = model.last === 0 ? BOOTSTRAP : undefined;
  for (const line of stdout.split('\n').slice(0, -1)) {
    const message = JSON.parse(line) as Operation & { readonly opened?: true; readonly done?: true };
    if (message.opened === undefined && message.done === undefined) {
      inFlight = message;
    } else if (inFlight !== undefined) {
      model.apply(inFlight);
      inFlight = undefined;
    }
  }
  if (inFlight === undefined) return { without: model, withInFlight: model };
  const withInFlight = model.copy();
  withInFlight.apply(inFlight);
  return { without: model, withInFlight };
}

/** Opens the log in this process and returns the model that it matches. */
async function check(directory: string, without: Model, withInFlight: Model): Promise<Model> {
  const log = openLog(directory);
  try {
    if (without.last === 0 && !log.bootstrapped) return without;
    // A new term is written ahead of its entries.
    const termOnly = Object.assign(without.copy(), { term: withInFlight.term });
    const candidates = [without, withInFlight, termOnly];
    const reasons = candidates.map(model => difference(log, model));
    return candidates[reasons.indexOf(undefined)] ?? assert.fail(`the log matches no state: ${reasons.join('; ')}`);
  } finally {
    await log.close();
  }
}

test(`the Raft log keeps all acknowledged entries across ${DIRECTORIES * CUTS_PER_DIRECTORY} power cuts`, async t => {
  if (!(await requireFaultyDisk(t))) return;
  const seed = singleSeed(t);
  const prng = new Prng(seed);
  const events = requireEvents(t, ['acknowledged entries']);
  for (let i = 0; i < DIRECTORIES; i++) {
    // Not a `temporaryDirectory`, because it is kept after a failure.
    const root = await mkdtemp(join(tmpdir(), 'kvorum-log-'));
    const directory = join(root, 'log');
    await mkdir(directory);
    let model = new Model();
    for (let cut = 0; cut < CUTS_PER_DIRECTORY; cut++) {
      // The first cut hits the creation of the directory or the first records.
      const cutAt = 1 + prng.nextBelow(cut === 0 ? 60 : 1_000);
      try {
        const { without, withInFlight } = await runUntilPowerCut(
          directory,
          join(root, 'report'),
          model,
          prng.nextUint32(),
          cutAt,
        );
        model = (await check(directory, without, withInFlight)).copy();
      } catch (error) {
        throw new Error(`seed ${seed}, cut ${cut} at ${cutAt}, kept in ${root}: ${error}`, { cause: error });
      }
    }
    events.count('acknowledged entries', model.last);
    await rm(root, { recursive: true });
  }
});
