/** Recordings for the tests of code generation: from a real cluster, and from sample states. */
import type { TestContext } from 'node:test';
import { type RecordedEvent, recordAction, recordState, type Write } from '../../src/console/format/recording.js';
import { Cluster } from '../../src/host/cluster/cluster.js';
import type { ActionName, AnyBody } from '../../src/lab/actions.js';
import { Lab } from '../../src/lab/lab.js';
import type { ActionEvent, ClusterState } from '../../src/lab/responses.js';
import { STABLE_ELECTIONS } from '../lab/lab-fixture.js';
import { withTestDefaults } from '../support/cluster.js';

interface Recorder {
  readonly cluster: Cluster;
  /** Runs a lab action. */
  act(action: ActionName, body?: AnyBody): Promise<object>;
  /** Records a write, without sending it. */
  write(write: Pick<Write, 'key' | 'value' | 'isPrefix'>): void;
  /** Forgets the events so far, as "Clear" does. */
  clear(): void;
  read(): readonly [recording: readonly RecordedEvent[], current: ClusterState];
}

/** Starts a cluster, and records its lab's events as the console does. */
export async function startRecorder(t: TestContext): Promise<Recorder> {
  const cluster = await Cluster.start(withTestDefaults({ logLevel: 'silent', ...STABLE_ELECTIONS }));
  const lab = new Lab(cluster);
  t.after(async () => {
    await lab.close();
    await cluster.close();
  });
  const requester = { etcdToken: undefined, signal: t.signal };
  let recording: readonly RecordedEvent[] = [];
  let state = lab.state();
  const onEvent = (event: string, data: unknown): void => {
    if (event === 'lab') recording = recordAction(recording, data as ActionEvent, state, Date.now());
    if (event !== 'state') return;
    recording = recordState(recording, state, data as ClusterState, Date.now());
    state = data as ClusterState;
  };
  await lab.subscribe(onEvent, null, requester);
  return {
    cluster,
    act: (action, body = {}) => lab.runAction(action, body, requester),
    write(write) {
      recording = [...recording, { kind: 'write', at: Date.now(), before: lab.state(), ...write }];
    },
    clear() {
      recording = [];
    },
    read: () => [recording, lab.state()],
  };
}
