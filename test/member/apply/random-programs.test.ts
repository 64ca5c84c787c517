/**
 * Runs seeded programs against the reference model and compares every response byte by byte. Compaction slices,
 * commits, restarts and crashes occur between the requests.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { ProtoError } from '../../../src/base/proto.js';
import { revisionBytes } from '../../../src/member/mvcc/storage.js';
import { etcdErrorName } from '../../../src/wire/errors.js';
import { decode } from '../../../src/wire/schema.js';
import { KvModel, kvMessage, type ModelResult } from '../../support/kv-model.js';
import { KvSubject, SUBJECT_CLUSTER_ID, SUBJECT_TERM } from '../../support/kv-subject.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';
import { decodeMessage, encodeMessage, type Message } from '../../support/messages.js';
import { generateProgram, methods, type Operation, PROGRAM_LEASES } from '../../support/programs.js';
import { EventCounts, requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

const PROGRAM_SEEDS = seeds(25, 1_000);
const PROGRAM_OPTIONS = {
  bigValues: false,
  operationsMax: 60,
  leases: true,
};
const KV_METHODS = ['Range', 'Put', 'DeleteRange', 'Txn', 'Compact'] as const;
type KvMethod = (typeof KV_METHODS)[number];

function isKv(method: string): method is KvMethod {
  return (KV_METHODS as readonly string[]).includes(method);
}

/** The generator corrupts some requests. Those that etcd's decoder rejects never reach the store. */
function isDecodable(method: KvMethod, body: Uint8Array): boolean {
  try {
    decode(`etcdserverpb.${methods[method].request}`, body);
    return true;
  } catch (error) {
    assert.ok(error instanceof ProtoError);
    return false;
  }
}

class Run {
  readonly events = new EventCounts();
  readonly #prng: Prng;
  readonly model = new KvModel(PROGRAM_LEASES);
  subject = new KvSubject(new MemoryStateStore(), { leases: PROGRAM_LEASES });

  constructor(seed: number) {
    this.#prng = new Prng(seed);
  }

  step({ method, request, body }: Operation): void {
    if (request === undefined || !isKv(method) || !isDecodable(method, body)) return;
    const expected = this.model.execute(method, decodeMessage(methods[method].request, body));
    const reply = this.subject.execute(method, body);
    assert.ok(reply !== undefined, 'a wanted request gets a response');
    if ('error' in expected || 'error' in reply) {
      assert.equal(
        'error' in reply ? etcdErrorName(reply.error) : 'none',
        'error' in expected ? expected.error : 'none',
      );
    } else {
      const actual = 'ok' in reply ? reply.ok : this.#finishCompaction(reply.afterCompaction);
      assert.deepEqual(Buffer.from(actual), encoded(method, expected));
    }
    this.events.count('error' in reply ? 'errors' : method);
    this.#between();
  }

  /** Completes and commits a physical compaction, and returns its response. */
  #finishCompaction(revision: number): Uint8Array {
    assert.equal(BigInt(revision), this.model.compacted);
    while (!this.subject.applier.compacted(revision)) this.subject.applier.background(1 + this.#prng.nextBelow(4));
    this.subject.store.commit();
    return this.subject.applier.compactionReply(SUBJECT_TERM);
  }

  #between(): void {
    const roll = this.#prng.nextBelow(20);
    if (roll < 6) this.subject.applier.background(1 + this.#prng.nextBelow(5));
    if (roll === 6) this.subject.store.commit();
    if (roll === 7) {
      this.subject.restart(this.subject.store.crash());
      this.events.count('crashes');
    }
    if (roll === 8) this.#compareWithRebuilt();
  }

  /** Asserts that a clean restart rebuilds an identical index, unless a compaction is in progress. */
  #compareWithRebuilt(): void {
    const { mvcc } = this.subject.applier;
    if (mvcc.finishedCompactRevision !== mvcc.compactRevision) return;
    this.subject.store.commit();
    const rebuilt = new KvSubject(this.subject.store.crash(), { leases: PROGRAM_LEASES });
    assert.deepEqual(dumpIndex(rebuilt), dumpIndex(this.subject));
    this.events.count('indexes rebuilt');
  }

  /** Asserts that the final records match the model's history, and that the index matches the records. */
  finish(): void {
    this.subject.settle();
    const expected = this.model.records().map(({ main, sub, key, kv }) => ({
      revision: Buffer.from(revisionBytes(Number(main), Number(sub), kv === undefined)).toString('hex'),
      value: encodeMessage('KeyValue', kv === undefined ? { key: Buffer.from(key, 'latin1') } : kvMessage(kv)),
    }));
    const found: typeof expected = [];
    this.subject.store.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, value) => {
      const revision = Buffer.from(revisionBytes(main, sub, tombstone)).toString('hex');
      return found.push({ revision, value: Buffer.from(value) }) > 0;
    });
    assert.deepEqual(found, expected);
    this.subject.applier.mvcc.index.check();
    this.#compareWithRebuilt();
    assert.equal(BigInt(this.subject.applier.currentRevision), this.model.revision);
  }
}

function encoded(method: KvMethod, expected: ModelResult): Buffer {
  assert.ok('response' in expected);
  const { response } = expected;
  const ids = { cluster_id: SUBJECT_CLUSTER_ID, member_id: 0xa1n, raft_term: BigInt(SUBJECT_TERM) };
  const header = { ...(response.header as Message), ...ids };
  return encodeMessage(methods[method].response, { ...response, header });
}

function dumpIndex({ applier }: KvSubject<MemoryStateStore>): unknown {
  const { index, currentRevision, compactRevision } = applier.mvcc;
  const { table } = index;
  const keys: unknown[] = [];
  index.visitAll(slot => {
    const revisions = Array.from({ length: table.count(slot) }, (_, at) =>
      [table.mainAt(slot, at), table.subAt(slot, at), table.tombstoneAt(slot, at)].join(' '),
    );
    const key = Buffer.from(table.key(slot)).toString('latin1');
    return keys.push({ key, revisions, created: table.createdMain(slot), version: table.version(slot) }) > 0;
  });
  return { keys, size: index.size, currentRevision, compactRevision };
}

test(`${PROGRAM_SEEDS.length} programs return the same responses as the model`, t => {
  const events = requireEvents(t, [...KV_METHODS, 'errors', 'crashes', 'indexes rebuilt']);
  for (const seed of PROGRAM_SEEDS) {
    const run = new Run(seed);
    const program = generateProgram(seed, 1n, PROGRAM_OPTIONS);
    program.forEach((operation, at) => {
      try {
        run.step(operation);
      } catch (error) {
        throw new Error(`seed ${seed}, operation ${at} (${operation.method}): ${(error as Error).message}`, {
          cause: error,
        });
      }
    });
    run.finish();
    events.countAll(run.events);
  }
});
