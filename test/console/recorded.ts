/** Records a real cluster for the tests of code generation. */
import type { TestContext } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import {
  appendWrite,
  type RecordedEvent,
  recordAction,
  recordLostEvents,
  recordState,
  type Write,
} from '../../src/console/format/recording.js';
import { type Cluster, startCluster } from '../../src/index.js';
import type { ActionName, AnyBody } from '../../src/lab/actions.js';
import { Lab } from '../../src/lab/lab.js';
import type { ActionEvent, ClusterState } from '../../src/lab/responses.js';
import { STABLE_ELECTIONS } from '../lab/lab-fixture.js';
import { withTestDefaults } from '../support/cluster.js';

export interface Recorder {
  readonly cluster: Cluster;
  /** Runs a lab action. */
  act(action: ActionName, body?: AnyBody): Promise<object>;
  /** Records a write, without sending it. */
  write(write: Pick<Write, 'key' | 'value' | 'isPrefix'>): void;
  /** Forgets the events so far, as "Clear" does. */
  clear(): void;
  /** Runs `work` while the event stream is closed. */
  whileDisconnected(work: () => Promise<unknown>): Promise<void>;
  /** Closes the cluster and its lab, and starts them again. It needs the option `dataDir`. */
  restart(): Promise<void>;
  read(): readonly [recording: readonly RecordedEvent[], current: ClusterState];
}

/** Starts a cluster, and records its lab's events as the console does. */
export async function startRecorder(t: TestContext, options: ClusterOptions = {}): Promise<Recorder> {
  const start = () => startCluster(withTestDefaults({ logLevel: 'silent', ...STABLE_ELECTIONS, ...options }));
  let lab = new Lab(await start());
  const close = async (): Promise<void> => {
    await lab.close();
    await lab.cluster.close();
  };
  t.after(close);
  const requester = { etcdToken: undefined, signal: t.signal };
  let recording: readonly RecordedEvent[] = [];
  let state = lab.state();
  const onEvent = (event: string, data: unknown): void => {
    if (event === 'lab') recording = recordAction(recording, data as ActionEvent, state, Date.now());
    if (event !== 'state') return;
    recording = recordState(recording, state, data as ClusterState, Date.now());
    state = data as ClusterState;
  };
  let unsubscribe = await lab.subscribe(onEvent, null, requester);
  const whileDisconnected = async (work: () => Promise<unknown>): Promise<void> => {
    unsubscribe();
    recording = recordLostEvents(recording, 'the stream was closed', Date.now());
    await work();
    unsubscribe = await lab.subscribe(onEvent, null, requester);
  };
  return {
    get cluster() {
      return lab.cluster;
    },
    act: (action, body = {}) => lab.runAction(action, body, requester),
    write(write) {
      recording = appendWrite(recording, write, lab.state(), Date.now());
    },
    clear() {
      recording = [];
    },
    whileDisconnected,
    restart: () =>
      whileDisconnected(async () => {
        await close();
        lab = new Lab(await start());
      }),
    read: () => [recording, lab.state()],
  };
}
