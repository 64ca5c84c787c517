/**
 * The log of one etcd process. It is a file, not a pipe: etcd then never waits for a test that blocks the event loop,
 * and a synchronous call such as `leader()` sees everything that etcd has logged.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { attempt } from '../runtime/file-errors.js';

/** A member's view of the leader. */
export interface RaftView {
  /** The member's own id, in hexadecimal. */
  readonly id: string;
  readonly leaderId: string | undefined;
  readonly term: number;
}

/** The Raft library of every release logs each change of the leader like this. */
const LEADER_CHANGE =
  /"msg":"raft\.node: (\w+) (?:(?:elected leader|changed leader from \w+ to) (\w+)|lost leader \w+) at term (\d+)"/;
/** Lines that give the cause of an exit, but that a usage text or a stack trace follows. */
const FATAL_LINE = /^(flag provided but not defined|invalid .*value|panic:|fatal error:|\{"level":"(fatal|panic)")/;
const WARNING = /^\{"level":"(warn|error|fatal|panic)"/;
const NOTABLE_LINES_MAX = 20;
const CHUNK_BYTES = 1 << 20;

export class EtcdLog {
  readonly #path: string;
  #offset = 0;
  /** The end of the file, if it is not a whole line. */
  #rest = Buffer.alloc(0);
  #raft: RaftView | undefined;
  #lastLine: string | undefined;
  #fatalLine: string | undefined;
  readonly #notableLines: string[] = [];

  constructor(path: string) {
    this.#path = path;
  }

  /** Undefined until the member has known a leader, and if etcd does not log at the level `info`. */
  get raft(): RaftView | undefined {
    this.#read();
    return this.#raft;
  }

  /** Returns the latest warnings and changes of the leader since the previous call, as lines of JSON. */
  takeNotableLines(): string[] {
    this.#read();
    return this.#notableLines.splice(0);
  }

  /** Returns the cause that a process has logged for its exit, or undefined if it has logged nothing. */
  findExitCause(): string | undefined {
    this.#read();
    const line = this.#fatalLine ?? (this.#rest.toString().trim() || this.#lastLine);
    const { msg, error }: { msg?: string; error?: string } = attempt(() => JSON.parse(line ?? '')) ?? {};
    return msg === undefined ? line : [msg, error].filter(Boolean).join(': ');
  }

  #read(): void {
    for (let size = this.#size; this.#offset < size; size = this.#size) {
      const chunk = Buffer.allocUnsafe(Math.min(size - this.#offset, CHUNK_BYTES));
      const fd = openSync(this.#path, 'r');
      const length = readSync(fd, chunk, 0, chunk.length, this.#offset);
      closeSync(fd);
      this.#offset += length;
      const bytes = Buffer.concat([this.#rest, chunk.subarray(0, length)]);
      const end = bytes.lastIndexOf('\n') + 1;
      this.#rest = bytes.subarray(end);
      for (const line of bytes.toString('utf8', 0, end).split(/\r?\n/)) if (line.trim() !== '') this.#add(line);
    }
  }

  /** The file is removed with its cluster. */
  get #size(): number {
    return statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }

  #add(line: string): void {
    this.#lastLine = line;
    if (FATAL_LINE.test(line)) this.#fatalLine ??= line;
    const [, id, leaderId, term] = LEADER_CHANGE.exec(line) ?? [];
    if (id !== undefined) this.#raft = { id, leaderId, term: Number(term) };
    if (id === undefined && !WARNING.test(line)) return;
    if (this.#notableLines.push(line) > NOTABLE_LINES_MAX) this.#notableLines.shift();
  }
}
