/**
 * The clients' view of the store: every acknowledged write, every write with an unknown outcome, and every read result.
 * The server is checked against this record only.
 *
 *   write called ──► acknowledged at revision r          must be there from now on, at r, exactly once
 *               └──► unknown (error, timeout) ────► found at revision r      from then on as if acknowledged
 *                                              └──► not found after restart  must stay absent forever
 *
 * Every write has a unique value, so a value in the store identifies its write. Each effective write takes exactly one
 * revision, so the revisions of all known writes have no gaps. A revision without a write, or with two writes, is a
 * server bug.
 *
 * Invariants: `history` holds each revision once; the versions of a key are ascending.
 */
import { writeFileSync } from 'node:fs';

export interface Write {
  readonly id: number;
  readonly kind: 'put' | 'delete';
  readonly key: string;
  /** Bytes of the value of a put. */
  readonly size: number;
  /** The highest revision seen when the write was issued. The write's revision must be greater. */
  readonly floor: number;
}

export interface Version {
  readonly revision: number;
  readonly write: Write;
}

/** A linearizable read of one key. */
interface Read {
  readonly key: string;
  readonly floor: number;
  readonly revision: number;
  readonly modRevision: number;
  readonly value: Buffer | undefined;
}

/** Key prefixes. Unique keys are written once and may be deleted. Shared keys are overwritten by compare-and-put. */
export const UNIQUE_PREFIX = 'unique/';
export const SHARED_PREFIX = 'shared/';

const FIRST_REVISION = 1;

export class Ledger {
  readonly history = new Map<number, Write>();
  readonly unknown = new Set<Write>();
  readonly violations: string[] = [];
  reads: Read[] = [];
  /** The highest revision in any response. */
  seenRevision = FIRST_REVISION;
  /** All revisions up to this one have been verified. */
  verifiedRevision = FIRST_REVISION;
  /** The highest revision at which a compaction was attempted. Older revisions cannot be read. */
  compactRevision = 0;
  readCount = 0;
  #nextId = 1;
  readonly #versions = new Map<string, Version[]>();
  /** Acknowledged since the last check. */
  fresh: Version[] = [];

  /** Registers a write that is about to be issued. */
  begin(kind: Write['kind'], key: string, size: number): Write {
    const write = { id: this.#nextId++, kind, key, size, floor: this.seenRevision };
    this.unknown.add(write);
    return write;
  }

  acknowledged(write: Write, revision: number): void {
    if (revision <= write.floor) {
      this.violations.push(`${describe(write)} got revision ${revision}, but ${write.floor} had been seen`);
    }
    this.found(write, revision);
    this.saw(revision);
    this.fresh.push({ revision, write });
  }

  /** Records that the write certainly had no effect: its compare failed, or there was nothing to delete. */
  withoutEffect(write: Write): void {
    this.unknown.delete(write);
  }

  /** Records that the write is in the store at `revision`. */
  found(write: Write, revision: number): void {
    this.unknown.delete(write);
    const other = this.history.get(revision);
    if (other !== undefined) {
      this.violations.push(`revision ${revision} is both ${describe(other)} and ${describe(write)}`);
      return;
    }
    this.history.set(revision, write);
    const versions = this.versionsOf(write.key);
    let position = versions.length;
    while (position > 0 && versions[position - 1]!.revision > revision) position--;
    versions.splice(position, 0, { revision, write });
    this.#versions.set(write.key, versions);
  }

  read(read: Read): void {
    if (read.revision < read.floor) {
      this.violations.push(`stale read of ${read.key}: header revision ${read.revision}, already seen ${read.floor}`);
    }
    this.saw(read.revision);
    this.readCount++;
    this.reads.push(read);
  }

  saw(revision: number): void {
    if (revision > this.seenRevision) this.seenRevision = revision;
  }

  keys(): IterableIterator<string> {
    return this.#versions.keys();
  }

  /** All known versions of a key, oldest first. */
  versionsOf(key: string): Version[] {
    return this.#versions.get(key) ?? [];
  }

  /** The version that is current at `revision`; undefined when there is none yet. */
  versionAt(key: string, revision: number): Version | undefined {
    return this.versionsOf(key).findLast(version => version.revision <= revision);
  }

  /** Writes the ledger to a file as JSON Lines, for debugging. */
  dump(path: string): void {
    const lines = [
      ...[...this.history].sort(([a], [b]) => a - b).map(([revision, write]) => ({ revision, ...write })),
      ...[...this.unknown].map(write => ({ unknown: true, ...write })),
      { seenRevision: this.seenRevision, verifiedRevision: this.verifiedRevision, compact: this.compactRevision },
      ...this.violations.map(violation => ({ violation })),
    ];
    writeFileSync(path, `${lines.map(line => JSON.stringify(line)).join('\n')}\n`);
  }
}

/** Returns the value of a put: its ID, followed by padding that is unique to the write. */
export function valueFor(write: Write): Buffer {
  const value = Buffer.alloc(write.size, `${write.id}.`);
  value.write(`${write.id}:`);
  return value;
}

/** Returns the write ID at the start of a value, or NaN if there is none. */
export function idOf(value: Buffer): number {
  const text = value.toString('latin1', 0, 20);
  return text.includes(':') ? Number(text.slice(0, text.indexOf(':'))) : Number.NaN;
}

export function describe(write: Write): string {
  return `${write.kind} ${write.id} of ${write.key}`;
}
