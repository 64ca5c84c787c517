/**
 * The lab of a running cluster: verbs that break and mend it, reads that etcd does not have, and the stream that keeps a
 * page live. Its server (server.ts) is the only way in.
 */
import type { EtcdClient, Watch } from '../client/client.js';
import type { Cluster } from '../host/cluster/cluster.js';
import { realClock } from '../runtime/real-clock.js';
import { Cell } from '../transport/control.js';
import { acts } from './acts.js';
import { Checkpoints } from './checkpoints.js';
import { LabError, toLabError } from './error.js';
import { Events, type Send } from './events.js';
import { type AnyBody, problemOf, withMembers } from './fields.js';
import { history, listKeys } from './keys.js';
import { nextLeader } from './leader.js';
import { readLog } from './log.js';
import { openApi } from './openapi.js';
import { limitOf } from './page-budget.js';
import { type Asked, isQuery, type QueryName, queries, readQuery } from './queries.js';
import { Recent } from './recent.js';
import { type ClusterState, type Experiment, readState, seatOf, seatsOf, servingSeat } from './state.js';
import { named } from './texts.js';
import { type Body, commandOf, isVerb, typeScriptOf, type VerbName, verbs } from './verbs.js';
import { listLeases, listWatchers } from './watchers.js';
import { WriteFigures } from './writes.js';

/** Of a changed value, what is told. */
const valueBytesMax = 1_000;

/** Who asks. */
export interface Asker {
  /** Of a login to etcd; undefined: none. */
  readonly etcdToken: string | undefined;
  /** Aborted when nobody waits for the answer any more. */
  readonly signal: AbortSignal;
}

type Reads = { readonly [Name in QueryName]: (asked: Asked<Name>, asker: Asker) => Promise<unknown> };

export class Lab {
  readonly cluster: Cluster;
  readonly #experiment: Experiment;
  readonly #recent = new Recent();
  readonly #events: Events;
  readonly #reads: Reads = {
    state: async () => this.state(),
    leader: (asked, { signal }) => nextLeader(this.cluster, asked, signal),
    log: async ({ limit, before = Number.MAX_SAFE_INTEGER }, asker) => {
      await this.#refuseStrangers(asker);
      return await readLog(seatsOf(this.cluster), limitOf(limit), before);
    },
    keys: async (asked, asker) => listKeys(await this.#clientOf(asker), asked),
    history: async (asked, asker) =>
      history(await this.#clientOf(asker), servingSeat(this.cluster), this.state().compactRevision, asked),
    watchers: asked => listWatchers(seatsOf(this.cluster), asked),
    leases: async (asked, asker) => listLeases(await this.#clientOf(asker), asked),
    openapi: async () => openApi(),
  };
  #steps = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.#experiment = { cluster, checkpoints: new Checkpoints(cluster), advancedSeconds: 0 };
    const figures = new WriteFigures(new Recent());
    this.#events = new Events(
      () => this.state(),
      () => figures.read(cluster),
    );
  }

  state(): ClusterState {
    return readState(this.#experiment, this.#recent);
  }

  /** What `GET /lab/NAME` answers. Rejects with LabError or EtcdError. */
  async read(name: string, query: URLSearchParams, asker: Asker): Promise<unknown> {
    if (!isQuery(name)) {
      const others = `there are ${Object.keys(queries).join(', ')}, events`;
      const hint = isVerb(name) ? `${name} is a verb: POST it` : others;
      throw new LabError(404, 'path', `there is no GET /lab/${name}; ${hint}`);
    }
    const asked = readQuery(name, query);
    if (typeof asked === 'string') throw new LabError(400, 'query', asked);
    return await this.#read(name, asked, asker);
  }

  /** Does what a verb says, and resolves when it is done. Rejects with LabError or EtcdError. */
  async act(name: string, given: AnyBody): Promise<object> {
    if (!isVerb(name)) {
      const hint = isQuery(name) ? `${name} is read: GET it` : `there are ${Object.keys(verbs).join(', ')}`;
      throw new LabError(404, 'verb', `there is no verb ${name}; ${hint}`);
    }
    const problem = problemOf(name, verbs[name].fields, given);
    if (problem !== undefined) throw new LabError(400, 'body', problem);
    // Code names members, whose ids are no names.
    const body = withMembers(verbs[name].fields, given, member => seatOf(this.cluster, member).name);
    this.#steps += 1;
    const step = { id: this.#steps, verb: name, body };
    const said = { at: realClock.wallMs(), cli: commandOf(name, body), ts: typeScriptOf(name, body) };
    this.#events.tell('lab', { ...step, phase: 'begun', ...said });
    const fromMs = realClock.nowMs();
    try {
      const outcome = await this.#act(name, body);
      const done = { ...step, tookMs: Math.round((realClock.nowMs() - fromMs) * 10) / 10, ...outcome };
      this.#events.tell('lab', { ...done, phase: 'done' });
      return done;
    } catch (error) {
      const failure = toLabError(error);
      this.#events.tell('lab', { ...step, phase: 'failed', message: failure.message });
      throw failure;
    }
  }

  /**
   * Has `send` told what happens, until the returned function is called. With `changes`, a prefix, also every change of the
   * keys below it.
   */
  async subscribe(send: Send, changes: string | null, asker: Asker): Promise<() => void> {
    const watch = changes === null ? undefined : (await this.#clientOf(asker)).watch({ prefix: changes });
    // Whoever may not see them hears it instead of an answer.
    await watch?.created;
    const stop = this.#events.subscribe(send);
    if (watch !== undefined) void tellChanges(watch, send);
    return () => {
      watch?.cancel();
      stop();
    };
  }

  close(): void {
    this.#events.close();
  }

  async #act<Name extends VerbName>(name: Name, body: AnyBody): Promise<object> {
    // The table has checked that it is one.
    const outcome = await acts[name](this.#experiment, body as unknown as Body<Name>);
    return typeof outcome === 'object' && outcome !== null ? outcome : {};
  }

  #read<Name extends QueryName>(name: Name, asked: AnyBody, asker: Asker): Promise<unknown> {
    return this.#reads[name](asked as unknown as Asked<Name>, asker);
  }

  /** A client that may see what the asker may see. */
  #clientOf({ etcdToken }: Asker): Promise<EtcdClient> {
    return this.cluster.clientOf(etcdToken);
  }

  /** The log shows every key: with auth on it is for those who may read them all. */
  async #refuseStrangers(asker: Asker): Promise<void> {
    if (!this.#hasUsers()) return;
    const client = await this.#clientOf(asker);
    await client.getAll({ prefix: '' }, { limit: 1, keysOnly: true, serializable: true });
  }

  #hasUsers(): boolean {
    return seatsOf(this.cluster).some(({ handle }) => handle.cells.get(Cell.authEnabled) === 1);
  }
}

/** Tells every change of a watch until it ends. */
async function tellChanges(watch: Watch, send: Send): Promise<void> {
  try {
    for await (const { type, kv, revision } of watch) {
      const value = type === 'put' ? named('value', kv.valueBytes.subarray(0, valueBytesMax)) : {};
      send('change', { type, ...named('key', kv.keyBytes), revision, ...value });
    }
  } catch (error) {
    // It went with the cluster, or its history is gone: whoever still listens connects again.
    send('change', { type: 'end', message: (error as Error).message });
  }
}
