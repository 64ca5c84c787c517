/**
 * Runs one watch program on one server and records what its watchers receive, in a comparable form.
 *
 *   every stream   a recorder first: a watcher of the whole key space, whose events are the history
 *   a write        does not wait for its events, so events arrive in bursts
 *   a control      (create, cancel, progress, compact) is sent once all expected events have arrived, and awaited
 *
 * The expected events follow from the history: those in a watcher's range from its start revision on. The comparison
 * therefore does not depend on timing, and there are no sleeps. A client cannot see whether the server has synced all
 * watchers, so a probe is used: an extra watcher that starts in the past. Its event shows that a sync round has run.
 *
 * The grouping of events into responses is not compared, but checked: each watcher gets its events in order and exactly
 * once, a revision is not split unless fragments were requested, and the header's revision is never below the events'.
 */
import type { Outcome, Side } from './differential.js';
import type { GrpcStream } from './grpc-client.js';
import { decodeMessage, describeMessage, encodeMessage, type Message } from './messages.js';
import { operation, PROGRAM_LEASES } from './programs.js';
import { withDeadline } from './wait.js';
import type { WatchStep } from './watch-programs.js';

/** A cluster under comparison. Unary calls go to its first member, and each stream to any member. */
export interface WatchSide {
  readonly side: Side;
  openWatch(stream: number): WatchWire;
}

/** The stream operations that a program needs. */
export type WatchWire = Pick<GrpcStream, 'send' | 'cancel' | 'status'> & AsyncIterable<Buffer>;

/** The record of one watcher. */
export interface WatcherLog {
  readonly request: Message;
  readonly id: bigint;
  /** The first revision that the watcher covers. */
  readonly start: bigint;
  /** The compacted revision when the watcher was created. */
  readonly compacted: bigint;
  readonly events: Message[];
}

export interface WatchObservation {
  readonly writes: readonly Outcome[];
  /** `controls` are the responses without events. */
  readonly streams: readonly { readonly controls: readonly Message[]; readonly watchers: readonly WatcherLog[] }[];
  /** Violations of the watch guarantees, independent of any comparison. */
  readonly complaints: readonly string[];
  /** Number of responses that were fragments. */
  readonly fragments: number;
}

const RECORDER_ID = 1_000_000n;
const PROBE_ID = 1_000_001n;
const everything = { key: Buffer.from([0]), range_end: Buffer.from([0]) };
const probeKey = Buffer.from('probe');
const NO_PUT = 0;
const NO_DELETE = 1;

/** Empties and compacts the store, runs the program for its revision, and closes the streams. */
export async function runWatchProgram(
  { side, openWatch }: WatchSide,
  streams: number,
  program: (base: bigint) => readonly WatchStep[],
): Promise<WatchObservation> {
  const run = new WatchRun(
    side,
    Array.from({ length: streams }, (_, stream) => openWatch(stream)),
  );
  try {
    return await run.run(program);
  } finally {
    run.close();
  }
}

class WatchRun {
  readonly #side: Side;
  readonly #streams: WatchedStream[];
  readonly #writes: Outcome[] = [];
  #newest = 0n;
  #compacted = 0n;

  constructor(side: Side, streams: readonly WatchWire[]) {
    this.#side = side;
    this.#streams = streams.map((stream, index) => new WatchedStream(stream, `${side.name}, stream ${index}`));
  }

  async run(program: (base: bigint) => readonly WatchStep[]): Promise<WatchObservation> {
    for (const id of PROGRAM_LEASES) await this.#call('LeaseRevoke', { ID: id });
    const { response } = await this.#call('Range', everything);
    const before = (response!.header as Message).revision as bigint;
    for (const stream of this.#streams) {
      await stream.create({ ...everything, watch_id: RECORDER_ID }, before + 1n, 0n);
      stream.newest = before;
    }
    await this.#write('DeleteRange', everything);
    await this.#compact(0n);
    for (const id of PROGRAM_LEASES) await this.#call('LeaseGrant', { ID: id, TTL: 3600n });
    this.#writes.splice(0);
    for (const step of program(this.#newest)) await this.#step(step);
    await this.#settle();
    await this.#probe();
    return {
      writes: this.#writes,
      streams: this.#streams.map(({ controls, watchers }) => ({ controls, watchers })),
      complaints: this.#streams.flatMap(({ complaints }) => complaints),
      fragments: this.#streams.reduce((sum, { fragments }) => sum + fragments, 0),
    };
  }

  close(): void {
    for (const stream of this.#streams) stream.close();
  }

  async #step(step: WatchStep): Promise<void> {
    if (step.kind === 'write') {
      const { method, request } = step.operation;
      await this.#write(method, request!);
      return;
    }
    await this.#settle();
    if (step.kind === 'compact') return this.#compact(step.behind);
    const stream = this.#streams[step.stream]!;
    if (step.kind === 'cancel') return stream.cancel(step.id);
    if (step.kind === 'progress') {
      await this.#probe();
      return stream.progress(this.#newest);
    }
    await stream.create(step.request, this.#newest, this.#compacted);
  }

  /** Syncs all watchers first, because an unsynced watcher may or may not be canceled by the compaction. */
  async #compact(behind: bigint): Promise<void> {
    await this.#write('Put', { key: probeKey });
    await this.#write('DeleteRange', { key: probeKey });
    await this.#settle();
    await this.#probe();
    const revision = this.#newest - behind;
    const outcome = await this.#call('Compact', { revision, physical: true });
    this.#writes.push(outcome);
    if (outcome.status === 0) this.#compacted = revision;
    // Once every stream has received this put, every member has applied the compaction.
    await this.#write('Put', { key: probeKey });
    await this.#settle();
  }

  /** Waits until every stream has received all expected events. */
  async #settle(): Promise<void> {
    const revision = this.#newest;
    await Promise.all(this.#streams.map(stream => stream.settled(revision)));
  }

  /** Waits until the server has synced all watchers. See the comment at the top. */
  async #probe(): Promise<void> {
    await this.#write('Put', { key: probeKey });
    await this.#settle();
    await Promise.all(this.#streams.map(stream => stream.probe(this.#newest)));
    await this.#write('DeleteRange', { key: probeKey });
    await this.#settle();
  }

  async #write(method: Parameters<typeof operation>[0], request: Message): Promise<void> {
    const outcome = await this.#call(method, request);
    this.#writes.push(outcome);
  }

  async #call(method: Parameters<typeof operation>[0], request: Message): Promise<Outcome> {
    const outcome = await this.#side.call(operation(method, request), 0);
    const header = outcome.response?.header as Message | undefined;
    if (header !== undefined) this.#newest = header.revision as bigint;
    return outcome;
  }
}

/** One watch stream, with the received and expected events of its watchers. */
class WatchedStream {
  readonly controls: Message[] = [];
  readonly watchers: WatcherLog[] = [];
  readonly complaints: string[] = [];
  fragments = 0;
  readonly #stream: WatchWire;
  readonly #title: string;
  /** The latest watcher for each ID, unless the client has canceled it. */
  readonly #active = new Map<bigint, WatcherLog>();
  readonly #canceled = new Set<WatcherLog>();
  /** Watchers whose last response was a fragment. */
  readonly #cut = new Set<bigint>();
  /** The latest revision that the recorder has received. `#history` holds all its events. */
  newest = 0n;
  readonly #history: Message[] = [];
  #creating: { request: Message; revision: bigint; compacted: bigint } | undefined;
  #probed = 0n;
  #over = false;
  #changed: () => void = () => {};

  constructor(stream: WatchWire, title: string) {
    this.#stream = stream;
    this.#title = title;
    void this.#read();
  }

  close(): void {
    this.#over = true;
    this.#stream.cancel();
  }

  async create(request: Message, revision: bigint, compacted: bigint): Promise<void> {
    this.#creating = { request, revision, compacted };
    this.#send({ create_request: request });
    await this.#until(() => this.#creating === undefined, 'the create response');
  }

  async cancel(id: bigint): Promise<void> {
    const known = this.#active.has(id);
    this.#send({ cancel_request: { watch_id: id } });
    if (known) await this.#until(() => !this.#active.has(id), `the cancel response for ${id}`);
  }

  async progress(revision: bigint): Promise<void> {
    // A server ignores the request if a watcher was canceled by a compaction, or starts at a future revision.
    const isIgnored = [...this.#active.values()].some(
      log => this.#canceled.has(log) || startOf(log.request) > revision,
    );
    const count = this.controls.length;
    this.#send({ progress_request: {} });
    if (!isIgnored) await this.#until(() => this.controls.length > count, 'a progress response');
  }

  async probe(revision: bigint): Promise<void> {
    this.#send({ create_request: { ...everything, start_revision: revision, watch_id: PROBE_ID } });
    await this.#until(() => this.#probed === revision, 'the event of the probe');
    this.#send({ cancel_request: { watch_id: PROBE_ID } });
    await this.#until(() => this.#probed === 0n, 'the end of the probe');
  }

  /** Resolves when the history is known up to `revision` and every watcher has received its events. */
  async settled(revision: bigint): Promise<void> {
    await this.#until(() => this.newest >= revision, `the recorder at ${revision}`);
    for (const log of this.#active.values()) {
      if (isOvertaken(log)) await this.#until(() => this.#canceled.has(log), `the cancel of overtaken ${log.id}`);
      else {
        const due = this.#history.filter(event => isDue(log, event)).length;
        await this.#until(() => log.events.length >= due, `${due} events of watcher ${log.id}`);
      }
    }
  }

  #send(request: Message): void {
    this.#stream.send(encodeMessage('WatchRequest', request));
  }

  async #read(): Promise<void> {
    for await (const message of this.#stream) {
      this.#take(decodeMessage('WatchResponse', message), message.length);
      this.#changed();
    }
    const { grpcStatus, grpcMessage } = await this.#stream.status;
    if (!this.#over) this.complaints.push(`${this.#title} ended with ${grpcStatus} ${grpcMessage}`);
    this.#over = true;
    this.#changed();
  }

  #take(response: Message, bytes: number): void {
    const id = response.watch_id as bigint;
    const events = response.events as Message[];
    if (id === RECORDER_ID && !response.created) {
      this.#history.push(...events);
      this.newest = (events.at(-1)!.kv as Message).mod_revision as bigint;
    } else if (id === PROBE_ID) {
      if (events.length > 0) this.#probed = (events[0]!.kv as Message).mod_revision as bigint;
      if (response.canceled) this.#probed = 0n;
    } else if (events.length > 0) this.#takeEvents(response, events, bytes);
    else this.#takeControl(response);
  }

  #takeControl(response: Message): void {
    const id = response.watch_id as bigint;
    if (response.created && this.#creating !== undefined) {
      const { request, revision, compacted } = this.#creating;
      this.#creating = undefined;
      if (!response.canceled) {
        const requested = startOf(request);
        const log = { request, id, start: requested === 0n ? revision + 1n : requested, compacted, events: [] };
        if (id !== RECORDER_ID) {
          this.#active.set(id, log);
          this.watchers.push(log);
        }
      }
    } else if (response.canceled) {
      const log = this.#active.get(id);
      if (log !== undefined && response.compact_revision !== 0n) this.#canceled.add(log);
      else this.#active.delete(id);
    }
    if (id !== RECORDER_ID) this.controls.push(response);
  }

  #takeEvents(response: Message, events: readonly Message[], bytes: number): void {
    const id = response.watch_id as bigint;
    const log = this.#active.get(id);
    const complain = (text: string) => this.complaints.push(`${this.#title}, watcher ${id}: ${text}`);
    if (log === undefined) return void complain(`events without a watcher: ${describeMessage(events)}`);
    const revisionOf = (event: Message | undefined) =>
      ((event?.kv as Message | undefined)?.mod_revision ?? 0n) as bigint;
    const last = revisionOf(log.events.at(-1));
    const first = revisionOf(events[0]);
    const cut = this.#cut.has(id);
    if (first < last || (first === last && !cut)) complain(`revision ${first} after ${last}`);
    for (const [i, event] of events.entries()) {
      if (revisionOf(event) < revisionOf(events[i - 1])) complain(`revisions out of order in one response`);
    }
    const { revision } = response.header as Message;
    if ((revision as bigint) < revisionOf(events.at(-1))) complain(`header revision ${revision} behind its events`);
    if (response.fragment && !log.request.fragment) complain('unrequested fragment');
    if (log.request.fragment && bytes > FRAGMENT_BYTES_MAX && events.length > 1)
      complain(`a response of ${bytes} bytes`);
    if (response.fragment) {
      this.#cut.add(id);
      this.fragments++;
    } else this.#cut.delete(id);
    log.events.push(...events);
  }

  async #until(condition: () => boolean, what: string): Promise<void> {
    const wait = async (): Promise<void> => {
      while (!condition()) {
        if (this.#over) throw new Error(`${this.#title} ended before ${what}: ${this.complaints.join('\n')}`);
        await new Promise<void>(resolve => {
          this.#changed = resolve;
        });
      }
    };
    await withDeadline(wait(), `${what} in ${this.#title}`);
  }
}

/** The response size at which servers start to fragment: the request limit plus 512 KiB. */
const FRAGMENT_BYTES_MAX = 1_572_864 + 512 * 1024;

function startOf(request: Message): bigint {
  return (request.start_revision as bigint | undefined) ?? 0n;
}

/** Returns whether a watcher starts at a compacted revision, in which case the server cancels it. */
function isOvertaken(log: WatcherLog): boolean {
  return log.start < log.compacted;
}

/** Returns whether a watcher should receive an event of the history. */
function isDue({ request, start }: WatcherLog, event: Message): boolean {
  const { key, mod_revision: revision } = event.kv as { key: Buffer; mod_revision: bigint };
  const filters = (request.filters ?? []) as readonly number[];
  if (revision < start || filters.includes(event.type === 0 ? NO_PUT : NO_DELETE)) return false;
  const first = (request.key as Buffer).length === 0 ? Buffer.from([0]) : (request.key as Buffer);
  const end = (request.range_end as Buffer | undefined) ?? Buffer.alloc(0);
  if (end.length === 0) return key.equals(first);
  return Buffer.compare(key, first) >= 0 && (end.equals(Buffer.from([0])) || Buffer.compare(key, end) < 0);
}
