/**
 * Seeded random key-value programs for differential tests.
 *
 * A program is a list of operations that runs against two servers, whose responses must agree. It is a pure function of
 * (seed, base revision, options). The same seed with another base gives the same program at another point in the
 * store's history, so a failing program can be replayed and shrunk on servers that are already in use. The runner
 * empties and compacts the store first, so a program sees only its own writes.
 *
 * The key space is small, so that operations conflict: single bytes at both ends of the order, keys that are prefixes
 * of each other, more than a dozen numbered keys (etcd sorts large sets differently), long keys, and occasionally the
 * empty key. Revisions are chosen near the program's own, or from edge cases.
 */
import { Prng } from '../../src/base/prng.js';
import { decodeMessage, encodeMessage, type Message, type Value } from './messages.js';

/** The RPCs that a program may use, with their paths and message types. */
export const methods = {
  Range: { path: '/etcdserverpb.KV/Range', request: 'RangeRequest', response: 'RangeResponse' },
  Put: { path: '/etcdserverpb.KV/Put', request: 'PutRequest', response: 'PutResponse' },
  DeleteRange: { path: '/etcdserverpb.KV/DeleteRange', request: 'DeleteRangeRequest', response: 'DeleteRangeResponse' },
  Txn: { path: '/etcdserverpb.KV/Txn', request: 'TxnRequest', response: 'TxnResponse' },
  Compact: { path: '/etcdserverpb.KV/Compact', request: 'CompactionRequest', response: 'CompactionResponse' },
  LeaseGrant: { path: '/etcdserverpb.Lease/LeaseGrant', request: 'LeaseGrantRequest', response: 'LeaseGrantResponse' },
  LeaseLeases: {
    path: '/etcdserverpb.Lease/LeaseLeases',
    request: 'LeaseLeasesRequest',
    response: 'LeaseLeasesResponse',
  },
  /** A streaming RPC, used with one request and one response. */
  LeaseKeepAlive: {
    path: '/etcdserverpb.Lease/LeaseKeepAlive',
    request: 'LeaseKeepAliveRequest',
    response: 'LeaseKeepAliveResponse',
  },
  LeaseRevoke: {
    path: '/etcdserverpb.Lease/LeaseRevoke',
    request: 'LeaseRevokeRequest',
    response: 'LeaseRevokeResponse',
  },
  LeaseTimeToLive: {
    path: '/etcdserverpb.Lease/LeaseTimeToLive',
    request: 'LeaseTimeToLiveRequest',
    response: 'LeaseTimeToLiveResponse',
  },
  HashKV: { path: '/etcdserverpb.Maintenance/HashKV', request: 'HashKVRequest', response: 'HashKVResponse' },
} as const;

export type MethodName = keyof typeof methods;

export interface Operation {
  readonly method: MethodName;
  /** The request as sent, encoded; not always a valid message. */
  readonly body: Buffer;
  /** The decoded request; undefined when the body is not a message. */
  readonly request: Message | undefined;
  /** Served from the member's local store without a quorum, so it must go to a member that has applied all writes. */
  readonly local: boolean;
  /** Which endpoint to use, modulo the number of endpoints. */
  readonly member: number;
}

export interface ProgramOptions {
  /** Enables granted leases and Lease RPCs. Otherwise every lease in a put is unknown. */
  readonly leases: boolean;
  /** Values around the request limits, megabytes each. */
  readonly bigValues: boolean;
  readonly operationsMax: number;
}

/** Lease ids granted before every program and revoked after it. */
export const PROGRAM_LEASES = [0x1001n, 0x1002n] as const;
/** Lease ids that a program may grant itself; one more is never granted. */
export const EXTRA_LEASES = [0x1003n, -0x1004n, 2n ** 63n - 2n] as const;
const UNKNOWN_LEASE = 0x1fffn;
const INT64_MAX = 2n ** 63n - 1n;
const LEASE_SECONDS_MAX = 9_000_000_000n;

/** The servers' default limits for a Raft entry and for a received message. */
const REQUEST_BYTES_MAX = 1_572_864;
const MESSAGE_BYTES_MAX = REQUEST_BYTES_MAX + 512 * 1024;
const TRANSACTION_OPERATIONS_MAX = 128;
/**
 * Value sizes that are accepted, too large for an entry, and too large to be received. The rest of a request takes up
 * to about 5,000 bytes with the longest key, and the sizes keep a margin for that.
 */
const BIG_SIZES = [REQUEST_BYTES_MAX - 6000, REQUEST_BYTES_MAX + 200, MESSAGE_BYTES_MAX + 200] as const;

/** The operations of the program `seed`, for a store whose revision is `base` and whose key space is empty. */
export function generateProgram(seed: number, base: bigint, options: ProgramOptions): Operation[] {
  const generator = new Generator(new Prng(seed), base, options);
  const count = 1 + generator.below(options.operationsMax);
  return Array.from({ length: count }, () => generator.operation());
}

/** Builds a valid operation, for the setup and teardown around a program. */
export function operation(method: MethodName, request: Message, member = 0): Operation {
  return {
    method,
    request,
    body: encodeMessage(methods[method].request, request),
    local: isLocal(method, request),
    member,
  };
}

const SHORT_KEYS = ['a', 'b', 'c', 'aa', 'ab', 'b\0', 'b\0\0', '\0', '\xff', '\xff\xff', 'a\xff', 'b\xff\xff'];
const numberedKeys = Array.from({ length: 16 }, (_, i) => `n/${String(i).padStart(2, '0')}`);
const keys: readonly Buffer[] = [
  ...[...SHORT_KEYS, ...numberedKeys].map(text => Buffer.from(text, 'latin1')),
  Buffer.alloc(300, 'long'),
  Buffer.alloc(5000, 0xab),
];
const nothing = Buffer.alloc(0);
const fromKey = Buffer.from([0]);

/** The end of the range of all keys that start with `prefix`. */
function prefixEnd(prefix: Buffer): Buffer {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const byte = prefix[i] ?? 0;
    if (byte < 0xff) return Buffer.concat([prefix.subarray(0, i), Buffer.from([byte + 1])]);
  }
  return fromKey;
}

function isLocal(method: MethodName, request: Message): boolean {
  if (method === 'Range') return request.serializable === true;
  if (['HashKV', 'LeaseTimeToLive', 'LeaseLeases', 'LeaseKeepAlive'].includes(method)) return true;
  if (method !== 'Txn') return false;
  const branches = [request.success, request.failure].flat() as readonly (Message | undefined)[];
  return branches.every(item => {
    if (item === undefined) return true;
    const nested = item.request_txn as Message | undefined;
    const range = item.request_range as Message | undefined;
    return nested !== undefined ? isLocal('Txn', nested) : range !== undefined && range.serializable === true;
  });
}

class Generator {
  readonly #prng: Prng;
  readonly #base: bigint;
  readonly #options: ProgramOptions;
  #made = 0;
  /** Whether all compactions so far were physical, and have therefore completed. See #hashKv. */
  #compactionsEnded = true;

  constructor(prng: Prng, base: bigint, options: ProgramOptions) {
    this.#prng = prng;
    this.#base = base;
    this.#options = options;
  }

  below(n: number): number {
    return this.#prng.nextBelow(n);
  }

  operation(): Operation {
    this.#made++;
    const [method, request] = this.#call();
    const valid = operation(method, request, this.below(8));
    return this.#chance(0.04) && !method.startsWith('Lease') && !['Compact', 'HashKV'].includes(method)
      ? this.#damage(valid)
      : valid;
  }

  #call(): [MethodName, Message] {
    const big = this.#options.bigValues ? BIG_SIZES[this.#made - 1] : undefined;
    if (big !== undefined) return ['Put', { key: this.#key(), value: Buffer.alloc(big, 'big') }];
    const dice = this.below(100);
    if (dice < 32) return ['Put', this.#put()];
    if (dice < 60) return ['Range', this.#range(this.#sortOrder(), this.#sortTarget())];
    if (dice < 70) return ['DeleteRange', this.#deleteRange()];
    if (dice < 88) return ['Txn', this.#safeTxn()];
    if (dice < 92) return ['Compact', this.#compact()];
    if (dice < 98 && !this.#options.leases) return ['Range', this.#range(0, 0)];
    if (dice < 98) return this.#leaseCall();
    return ['HashKV', this.#hashKv()];
  }

  #leaseCall(): [MethodName, Message] {
    const dice = this.below(100);
    if (dice < 20) return ['LeaseRevoke', { ID: this.#lease(1) }];
    if (dice < 45) return ['LeaseTimeToLive', { ID: this.#lease(1), keys: this.#chance(0.8) }];
    if (dice < 60) return ['LeaseKeepAlive', { ID: this.#lease(1) }];
    if (dice < 75) return ['LeaseLeases', {}];
    // No TTL is short enough to expire while the program runs.
    const ttl = this.#pick([3600n, 100_000n, LEASE_SECONDS_MAX, LEASE_SECONDS_MAX + 1n, INT64_MAX]);
    return ['LeaseGrant', { ID: this.#pick([...PROGRAM_LEASES, ...EXTRA_LEASES, ...EXTRA_LEASES]), TTL: ttl }];
  }

  #compact(): Message {
    const physical = this.#chance(0.5);
    this.#compactionsEnded &&= physical;
    return { revision: this.#revision(0.1), physical };
  }

  /** A server stores a compaction's hash when it completes. Until then, the hash of that revision may vary. */
  #hashKv(): Message {
    return { revision: this.#compactionsEnded ? this.#revision(0.5) : 0n };
  }

  #put(key = this.#key()): Message {
    const ignoreValue = this.#chance(0.08);
    const ignoreLease = this.#chance(0.1);
    return {
      key,
      value: ignoreValue && this.#chance(0.8) ? nothing : this.#value(),
      lease: this.#lease(ignoreLease ? 0.2 : 0.15),
      prev_kv: this.#chance(0.3),
      ignore_value: ignoreValue,
      ignore_lease: ignoreLease,
    };
  }

  #range(sortOrder: number, sortTarget: number): Message {
    const key = this.#key();
    return {
      key,
      range_end: this.#rangeEnd(key),
      limit: this.#chance(0.6) ? 0n : this.#pick([1n, 2n, 3n, 7n, 13n, 100n, -1n, INT64_MAX]),
      revision: this.#revision(0.6),
      sort_order: sortOrder,
      sort_target: sortTarget,
      serializable: this.#chance(0.3),
      keys_only: this.#chance(0.15),
      count_only: this.#chance(0.15),
      min_mod_revision: this.#revision(0.9),
      max_mod_revision: this.#revision(0.9),
      min_create_revision: this.#revision(0.9),
      max_create_revision: this.#revision(0.9),
    };
  }

  #deleteRange(): Message {
    const key = this.#key();
    return { key, range_end: this.#rangeEnd(key), prev_kv: this.#chance(0.4) };
  }

  #safeTxn(): Message {
    for (;;) {
      const txn = this.#txn(0);
      if (!crashesEtcd(txn)) return txn;
    }
  }

  #txn(depth: number): Message {
    // Wide transactions test the operation limit; they hold cheap reads only.
    const wide = this.#chance(0.03) ? this.#pick([100, TRANSACTION_OPERATIONS_MAX, TRANSACTION_OPERATIONS_MAX + 1]) : 0;
    const compareCount = this.#chance(0.03) ? TRANSACTION_OPERATIONS_MAX + 1 : this.below(4);
    return {
      compare: Array.from({ length: compareCount }, () => this.#compare()),
      success: this.#branch(depth, wide),
      failure: this.#branch(depth, 0),
    };
  }

  #branch(depth: number, wide: number): Message[] {
    const reads = Array.from({ length: wide }, (_, i) => ({ request_range: { key: keys[i % keys.length] } }));
    const unused = [...keys];
    const readOnly = this.#chance(0.2);
    const operations = Array.from({ length: this.below(4) }, () => this.#requestOp(depth, unused, readOnly));
    return [...reads, ...operations];
  }

  /** Puts mostly take a key from `unused`, because a duplicate key fails the whole transaction early. */
  #requestOp(depth: number, unused: Buffer[], readOnly: boolean): Message {
    const dice = this.below(100);
    if (dice < 12 && depth < 3) return { request_txn: this.#txn(depth + 1) };
    if (dice < 45 || readOnly) return { request_range: this.#range(this.#sortOrder(), this.#sortTarget()) };
    if (dice < 60) return { request_delete_range: this.#deleteRange() };
    if (dice < 61) return {};
    const key = this.#chance(0.9) ? unused.splice(this.below(unused.length), 1)[0] : this.#key();
    return { request_put: this.#put(key ?? this.#key()) };
  }

  #compare(): Message {
    const key = this.#key();
    const target = this.#chance(0.03) ? 9 : this.below(5);
    const number = this.#chance(0.5) ? this.#revision(0.3) : BigInt(this.below(4));
    const unions: Message[] = [
      { version: BigInt(this.below(4)) },
      { create_revision: number },
      { mod_revision: number },
      { value: this.#value() },
      { lease: this.#lease(0.5) },
    ];
    // Sometimes omit the operand, or use that of another target.
    const union = this.#chance(0.08) ? {} : this.#chance(0.05) ? this.#pick(unions) : (unions[target] ?? {});
    return {
      result: this.#chance(0.02) ? 9 : this.below(4),
      target,
      key,
      range_end: this.#chance(0.75) ? nothing : this.#rangeEnd(key),
      ...union,
    };
  }

  #key(): Buffer {
    return this.#chance(0.01) ? nothing : this.#pick(keys);
  }

  #rangeEnd(key: Buffer): Buffer {
    const dice = this.below(100);
    if (dice < 35) return nothing;
    if (dice < 55) return fromKey;
    if (dice < 75) return prefixEnd(key.subarray(0, 1 + this.below(Math.max(1, key.length))));
    if (dice < 80) return prefixEnd(key);
    return this.#pick(keys); // Often below the key: an empty range.
  }

  #value(): Buffer {
    const dice = this.below(100);
    if (this.#options.bigValues && dice < 3) return Buffer.alloc(this.#pick(BIG_SIZES), 'big');
    if (dice < 15) return nothing;
    if (dice < 75) return Buffer.from(`v${this.below(4)}`);
    if (dice < 95) return Buffer.from(Array.from({ length: this.below(40) }, () => this.below(256)));
    return Buffer.alloc(this.below(3000), `value ${this.#made} `);
  }

  #lease(probability: number): bigint {
    if (!this.#chance(probability)) return 0n;
    const granted = this.#options.leases ? [...PROGRAM_LEASES, ...PROGRAM_LEASES, ...EXTRA_LEASES] : [];
    return this.#pick([...granted, UNKNOWN_LEASE, -5n]);
  }

  /** Zero with the given probability, otherwise mostly around the program's own history. */
  #revision(zeroProbability: number): bigint {
    if (this.#chance(zeroProbability)) return 0n;
    if (this.#chance(0.06)) return this.#pick([-1n, -7n, 1n, INT64_MAX, -INT64_MAX]);
    return this.#base + BigInt(this.below(this.#made + 4) - 2);
  }

  #sortOrder(): number {
    return this.#chance(0.02) ? this.#pick([3, 17, -1]) : this.below(3);
  }

  #sortTarget(): number {
    return this.#chance(0.02) ? this.#pick([5, 23, -1]) : this.below(5);
  }

  /** Changes, truncates, extends or repeats the request's bytes. The result may or may not be a valid message. */
  #damage(valid: Operation): Operation {
    const body = this.#damagedBody(valid.body);
    let request: Message | undefined;
    try {
      request = decodeMessage(methods[valid.method].request, body);
    } catch {
      // The body is no longer a valid message, so the servers reject it.
    }
    if (request !== undefined && crashesEtcd(request)) return valid;
    // The request may now be a serializable read, so it must go to an up-to-date member.
    return { ...valid, body, request, local: true };
  }

  #damagedBody(body: Buffer): Buffer {
    const place = this.below(body.length + 1);
    switch (this.below(4)) {
      case 0:
        return body.subarray(0, place);
      case 1:
        return Buffer.concat([body, Buffer.from([0xfa, 0x3f, 0x02, 0x68, 0x69])]); // field 1023, two bytes
      case 2:
        return Buffer.concat([body, body]);
      default: {
        const changed = Buffer.from(body);
        if (place < body.length) changed[place] = this.below(256);
        // kvorum drops the excess bits in the tenth byte of a varint, and etcd rejects them.
        const isTenthByte = place >= 9 && body.subarray(place - 9, place).every(byte => byte >= 0x80);
        return isTenthByte ? body : changed;
      }
    }
  }

  #chance(probability: number): boolean {
    return this.#prng.nextFloat() < probability;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }
}

/**
 * Returns whether a request may crash etcd: a transaction that deletes "from this key on" and then keeps the value or
 * lease of a deleted key. That overlap passes etcd's check for duplicate keys, and every member then panics.
 */
function crashesEtcd(message: Message): boolean {
  const found = { fromKeyDelete: false, ignore: false };
  visit(message, (name, value, owner) => {
    if (name === 'ignore_value' || name === 'ignore_lease') found.ignore ||= value === true;
    if (name === 'range_end' && 'prev_kv' in owner) found.fromKeyDelete ||= fromKey.equals(value as Buffer);
  });
  return found.fromKeyDelete && found.ignore;
}

/** Calls `see` for every field of a message, recursively. */
function visit(message: Message, see: (name: string, value: Value, owner: Message) => void): void {
  for (const [name, value] of Object.entries(message)) {
    if (value === undefined) continue;
    see(name, value, message);
    for (const item of Array.isArray(value) ? value : [value]) {
      if (typeof item === 'object' && !(item instanceof Uint8Array)) visit(item as Message, see);
    }
  }
}
