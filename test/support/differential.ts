/**
 * Runs one program on two servers and compares every response, field by field.
 *
 *   frame in     lease revokes, delete everything, compact to now, grant two leases     (also compared)
 *   program      the generated operations, one after the other, on both sides at once
 *   frame out    hash of the whole store                                                (also compared)
 *
 * The comparison omits only server-specific values: cluster_id, member_id, raft_term and a lease's remaining TTL.
 * known-differences.ts lists the intended differences. Anything else is a divergence. A divergence is
 * shrunk on the same two servers: `align` resets both to an empty state at the same revision, and smaller and smaller
 * subsets of the program are tried.
 */
import { isDeepStrictEqual } from 'node:util';
import { comparable } from './comparable.js';
import type { GrpcClient } from './grpc-client.js';
import { findKnownDifference } from './known-differences.js';
import { decodeMessage, describeMessage, encodeMessage, type Message, type Value } from './messages.js';
import {
  EXTRA_LEASES,
  generateProgram,
  methods,
  type Operation,
  operation,
  PROGRAM_LEASES,
  type ProgramOptions,
} from './programs.js';
import { HANG_TIMEOUT_MS } from './timeouts.js';

/** The server implementation, which determines the known differences that apply. */
export type Family = 'etcd' | 'kvorum';

/** One of the two compared servers. */
export interface Side {
  readonly name: string;
  readonly family: Family;
  readonly members: number;
  call(operation: Operation, member: number): Promise<Outcome>;
}

export interface Outcome {
  readonly status: number;
  readonly text: string;
  /** The decoded response, if the status is OK. */
  readonly response: Message | undefined;
}

interface Divergence {
  readonly seed: number;
  readonly operation: Operation;
  readonly left: Outcome;
  readonly right: Outcome;
  /** Path of the first difference, e.g. `response.kvs[1].version`. */
  readonly path: string;
  /** All operations since the store was empty. The last one is the one that differs. */
  readonly history: readonly Operation[];
}

interface RunResult {
  readonly operations: number;
  /** Count of each error message, with numbers masked. */
  readonly refusals: ReadonlyMap<string, number>;
  /** Count of each known difference. */
  readonly known: ReadonlyMap<string, number>;
  readonly divergence: Divergence | undefined;
}

const SHRINK_TRIALS_MAX = 150;
const ALL_LEASES = [...PROGRAM_LEASES, ...EXTRA_LEASES];

/** Returns a side that calls a real cluster, with one client per endpoint. */
export function sideOf(name: string, family: Family, clients: readonly GrpcClient[]): Side {
  return {
    name,
    family,
    members: clients.length,
    async call(operation, member) {
      const { path, response } = methods[operation.method];
      const result = await clients[member % clients.length]!.unary(path, operation.body, {
        deadlineMs: HANG_TIMEOUT_MS,
      });
      const [message] = result.messages;
      if (result.grpcStatus === 0 && message === undefined) throw new Error(`${path}: OK without a message`);
      return {
        status: result.grpcStatus,
        text: result.grpcMessage,
        response: message === undefined ? undefined : decodeMessage(response, message),
      };
    },
  };
}

/** Runs the program `seed` on both sides; stops at the first divergence. */
export async function runProgram(
  seed: number,
  left: Side,
  right: Side,
  options: ProgramOptions,
  keep?: ReadonlySet<number>,
): Promise<RunResult> {
  const run = new Run(seed, left, right);
  await run.all(frameIn());
  const now = await run.revision();
  await run.step(operation('Compact', { revision: now, physical: true }));
  if (options.leases) for (const id of PROGRAM_LEASES) await run.step(operation('LeaseGrant', { ID: id, TTL: 3600n }));
  const program = generateProgram(seed, now, options);
  await run.all(keep === undefined ? program : program.filter((_, index) => keep.has(index)));
  await run.step(operation('HashKV', {}));
  return run.result();
}

/** Returns the divergence of the smallest diverging subset of the program that it can find. */
export async function shrink(found: Divergence, left: Side, right: Side, options: ProgramOptions): Promise<Divergence> {
  let smallest = found;
  let kept = generateProgram(found.seed, 0n, options).map((_, index) => index);
  let trials = 0;
  for (let size = Math.ceil(kept.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = 0; from < kept.length && trials < SHRINK_TRIALS_MAX; trials++) {
      const candidate = [...kept.slice(0, from), ...kept.slice(from + size)];
      await align(left, right);
      const { divergence } = await runProgram(found.seed, left, right, options, new Set(candidate));
      if (divergence === undefined) {
        from += size;
      } else {
        smallest = divergence;
        kept = candidate;
      }
    }
  }
  return smallest;
}

/** Resets two diverged servers to an empty key space, compacted at the same revision. */
export async function align(left: Side, right: Side): Promise<void> {
  const sides = [left, right] as const;
  const padding = Buffer.from('padding');
  const put = operation('Put', { key: padding });
  const remove = operation('DeleteRange', { key: padding });
  for (const request of frameIn()) await Promise.all(sides.map(side => side.call(request, 0)));
  const [leftRevision, rightRevision] = [await revisionOf(left), await revisionOf(right)];
  const behind = leftRevision < rightRevision ? left : right;
  const gap = leftRevision < rightRevision ? rightRevision - leftRevision : leftRevision - rightRevision;
  // Each put adds one revision, and so does each delete that finds the key.
  for (let i = 0n; i < gap; i++) await behind.call(i % 2n === 0n ? put : remove, 0);
  for (const side of sides) {
    await side.call(put, 0);
    await side.call(remove, 0);
    await side.call(operation('Compact', { revision: await revisionOf(side), physical: true }), 0);
  }
}

/** Formats a divergence: how to reproduce it, the operations, and both responses. */
export function describeDivergence(divergence: Divergence, left: Side, right: Side): string {
  const { seed, history, path } = divergence;
  const lines = history.map((item, index) => `  ${String(index + 1).padStart(3)}. ${describeOperation(item)}`);
  return [
    `${left.name} and ${right.name} respond differently at ${path} (program seed ${seed}).`,
    `Run this program alone: SEEDS=${seed}`,
    'Operations since the store was empty and compacted, the last one differs:',
    ...lines,
    `${left.name}: ${describeOutcome(divergence.left)}`,
    `${right.name}: ${describeOutcome(divergence.right)}`,
  ].join('\n');
}

/** Returns the path of the first difference between two values, or undefined if they are equal. */
export function firstDifference(left: Value, right: Value, path = ''): string | undefined {
  if (isDeepStrictEqual(left, right)) return undefined;
  if (!isComposite(left) || !isComposite(right)) return path;
  const [a, b] = [left as Message, right as Message];
  for (const name of new Set([...Object.keys(a), ...Object.keys(b)])) {
    const step = Array.isArray(left) ? `${path}[${name}]` : `${path}.${name}`;
    const difference = firstDifference(a[name], b[name], step);
    if (difference !== undefined) return difference;
  }
  return path;
}

function isComposite(value: Value): boolean {
  return typeof value === 'object' && !(value instanceof Uint8Array);
}

function frameIn(): Operation[] {
  const everything = Buffer.from([0]);
  return [
    ...ALL_LEASES.map(id => operation('LeaseRevoke', { ID: id })),
    operation('DeleteRange', { key: everything, range_end: everything }),
  ];
}

async function revisionOf(side: Side): Promise<bigint> {
  const outcome = await side.call(operation('Range', { key: Buffer.from('a'), count_only: true }), 0);
  const header = outcome.response?.header as Message | undefined;
  if (header === undefined) throw new Error(`${side.name} returned no revision: ${describeOutcome(outcome)}`);
  return header.revision as bigint;
}

/** The state of one run: its history, the up-to-date members and the counters. */
class Run {
  readonly #seed: number;
  readonly #left: Side;
  readonly #right: Side;
  readonly #members: number;
  readonly #history: Operation[] = [];
  readonly #known = new Map<string, number>();
  /** Members known to have applied all writes, because they served the last write or a later linearizable read. */
  #current = new Set<number>([0]);
  readonly #refusals = new Map<string, number>();
  #divergence: Divergence | undefined;

  constructor(seed: number, left: Side, right: Side) {
    this.#seed = seed;
    this.#left = left;
    this.#right = right;
    this.#members = Math.min(left.members, right.members);
  }

  /** Sends an operation to both sides and compares the responses. Does nothing after a divergence. */
  async step(item: Operation): Promise<void> {
    if (this.#divergence !== undefined) return;
    let member = item.member % this.#members;
    if (item.local && !this.#current.has(member)) member = Math.min(...this.#current);
    const [left, right] = await Promise.all([this.#left.call(item, member), this.#right.call(item, member)]);
    this.#history.push(item);
    if (left.status !== 0) count(this.#refusals, left.text.replaceAll(/\d+/g, 'N'));
    // Only the member that served a write is known to have applied it. A linearizable read catches a member up.
    if (left.status === 0 && item.method === 'Range') {
      if (!item.local) this.#current.add(member);
    } else if (left.status === 0) {
      this.#current = new Set([member]);
    }
    this.#compare(item, left, right);
  }

  async all(items: readonly Operation[]): Promise<void> {
    for (const item of items) await this.step(item);
  }

  revision(): Promise<bigint> {
    return revisionOf(this.#left);
  }

  result(): RunResult {
    return {
      operations: this.#history.length,
      refusals: this.#refusals,
      known: this.#known,
      divergence: this.#divergence,
    };
  }

  #compare(item: Operation, left: Outcome, right: Outcome): void {
    const [a, b] = [plain(left), plain(right)];
    const path = firstDifference(a, b);
    if (path === undefined) return;
    const [etcd, kvorum] = this.#left.family === 'etcd' ? [left, right] : [right, left];
    const known = findKnownDifference({ method: item.method, request: item.request, etcd, kvorum });
    if (known !== undefined) {
      count(this.#known, known);
      return;
    }
    this.#divergence = { seed: this.#seed, operation: item, left, right, path: path.slice(1), history: this.#history };
  }
}

function count(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

function plain(outcome: Outcome): Message {
  return {
    status: outcome.status,
    text: outcome.text,
    response: outcome.response === undefined ? undefined : comparable(outcome.response),
  };
}

function describeOperation(item: Operation): string {
  const body = `body 0x${item.body.subarray(0, 400).toString('hex')}${item.body.length > 400 ? '…' : ''}`;
  if (item.request === undefined) return `${item.method} ${body}`;
  const exact = item.body.equals(encodeMessage(methods[item.method].request, withoutUnknown(item.request)));
  return `${item.method} ${describeMessage(item.request)}${exact ? '' : ` (${body})`}`;
}

function withoutUnknown(message: Message): Message {
  const { unknown: _unknown, ...rest } = message;
  return rest;
}

function describeOutcome(outcome: Outcome): string {
  return outcome.response === undefined
    ? `status ${outcome.status} ${JSON.stringify(outcome.text)}`
    : describeMessage(comparable(outcome.response));
}
