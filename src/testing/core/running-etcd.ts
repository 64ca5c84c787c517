/** A fixture's cluster of a real etcd. It has no checkpoints, so a reset writes the saved state again. */
import type { ClusterOptions, KvorumError } from 'kvorum';
import type { EtcdCluster, EtcdState, EtcdStates } from '../../real-etcd/index.js';
import { ETCD_VARIABLE } from '../../runtime/etcd-variable.js';
import { type ClusterLog, formatRecord, withClusterLog } from './cluster-log.js';
import type { InitialState } from './initial-state.js';
import { Inputs } from './inputs.js';
import { RunningCluster, type Scope } from './running-cluster.js';

export class RunningEtcd extends RunningCluster {
  readonly etcd: EtcdCluster;
  readonly kubernetes = undefined;
  readonly #states: EtcdStates;
  readonly #saved = new WeakMap<InitialState, EtcdState>();
  /** The state that was saved last, until the next test or hook begins. */
  #untouched: InitialState | undefined;
  /** etcd's log since the test began, as text. */
  #etcdLog: string[] = [];

  private constructor(etcd: EtcdCluster, states: EtcdStates, log: ClusterLog | undefined, inputs: Inputs) {
    super(etcd.facade, etcd.scopes, log, inputs);
    this.etcd = etcd;
    this.#states = states;
  }

  /** Starts a cluster of the etcd that `command` names, with `state` if there is one. */
  static start(command: string, options: ClusterOptions, state: EtcdState | undefined): Promise<RunningEtcd> {
    return withClusterLog(options, async (withLog, log) => {
      const { EtcdStates, startEtcdCluster } = await import('../../real-etcd/index.js');
      const inputs = new Inputs(options);
      const etcd = await startEtcdCluster(command, ETCD_VARIABLE, withLog);
      const states = new EtcdStates(etcd);
      try {
        if (state !== undefined) await states.restore(state);
      } catch (error) {
        await etcd.close();
        throw error;
      }
      return new RunningEtcd(etcd, states, log, inputs);
    });
  }

  has(initialState: InitialState): boolean {
    return this.#saved.has(initialState);
  }

  recover(): Promise<void> {
    return this.etcd.recover();
  }

  async save(initialState: InitialState, withSnapshot: boolean): Promise<void> {
    try {
      const state = await this.#states.save();
      this.#saved.set(initialState, state);
      if (withSnapshot) initialState.snapshot = state;
    } catch (error) {
      // Without the password of root, only a new cluster that runs `setup` again can have the same data.
      if (withSnapshot || (error as KvorumError).code !== 'KVORUM_UNSUPPORTED_ON_ETCD') throw error;
    }
    this.#untouched = initialState;
  }

  raftIndex(): Promise<number> {
    return this.etcd.readCommitIndex();
  }

  async reset(initialState: InitialState): Promise<boolean> {
    if (this.#untouched === initialState) return true;
    this.#untouched = undefined;
    if (this.etcd.closed || !this.has(initialState)) return false;
    return await this.restore(initialState).then(
      () => true,
      () => false,
    );
  }

  /** Like `reset`, for an initial state that the cluster {@link has}. Rejects with the cause of a failure. */
  async restore(initialState: InitialState): Promise<void> {
    await this.disposals;
    await this.#states.restore(this.#saved.get(initialState) as EtcdState);
  }

  /** The comparison looks for bugs in kvorum. */
  async compareMembers(): Promise<void> {}

  takeUnfiredRules(): string {
    return '';
  }

  takeUnfiredSetupRules(): string {
    return '';
  }

  override listUnsupported(): string[] {
    return this.etcd.unsupported.messages;
  }

  override takeUnsupported(): string[] {
    return this.etcd.unsupported.take();
  }

  override checkKubernetes(): void {
    throw this.etcd.unsupported.reject('Kubernetes');
  }

  override beginTest(): Scope {
    this.#untouched = undefined;
    this.takeUnsupported();
    this.#readEtcdLog();
    this.#etcdLog = [];
    return super.beginTest();
  }

  override openSuiteScope(): void {
    this.#untouched = undefined;
    super.openSuiteScope();
  }

  report(): string {
    this.#readEtcdLog();
    const timeOf = (line: string): string => line.slice(0, line.indexOf(' '));
    const lines = this.#etcdLog.toSorted((a, b) => timeOf(a).localeCompare(timeOf(b))).join('\n');
    const ofEtcd = lines && `Warnings and elections of etcd during the failed test:\n\n${lines}\n`;
    const unsupported = this.listUnsupported().map(message => `${message}\n`);
    return [this.log?.read('Cluster log'), this.log && ofEtcd, ...unsupported].filter(Boolean).join('\n');
  }

  protected closeCluster(): Promise<void> {
    return this.etcd.close();
  }

  #readEtcdLog(): void {
    for (const { name, process } of this.etcd.members) {
      this.#etcdLog.push(...process.log.takeNotableLines().flatMap(line => formatRecord(line, name)));
    }
  }
}
