/** The guided scenario: partition the leader, watch the logs diverge and heal. However it ends, it leaves no fault. */
import { signal } from '@preact/signals';
import { LOAD_LIMITS } from '../../lab/actions.js';
import type { ClusterState } from '../../lab/responses.js';
import { advanceScenario, beginScenario, describeScenario, findObstacle, type Scenario } from '../format/scenario.js';
import { sendBeforeClose } from '../lab/api.js';
import { runAction } from '../lab/run-action.js';
import { state } from '../lab/store.js';

/** Puts per second and member: few enough that single entries remain visible in the logs. */
const RATE_PER_MEMBER = 5;

/** The titles in the list of steps, each with the steps of the state machine that it covers. */
const STAGES: readonly (readonly [title: string, steps: readonly Scenario['step'][]])[] = [
  ['Write through every member', ['writing', 'ready']],
  ['Isolate the leader', ['isolating', 'electing']],
  ['Watch the logs diverge', ['diverged']],
  ['Heal the partition', ['healing']],
];

/** The running scenario. It continues while other views are shown. */
export const scenario = signal<Scenario | null>(null);
/** Whether an action of the scenario is in flight. The buttons are disabled meanwhile, so that actions stay in order. */
const isBusy = signal(false);
/** The actions that undo what the scenario has done so far. */
const undoActions = new Set<'heal' | 'stop-load'>();

async function run(work: () => Promise<unknown>): Promise<void> {
  isBusy.value = true;
  await work();
  isBusy.value = false;
}

async function startLoad({ members }: ClusterState): Promise<boolean> {
  undoActions.add('stop-load');
  const body = { rate: RATE_PER_MEMBER * members.length, seconds: LOAD_LIMITS.seconds.max };
  const isStarted = await runAction('load', body);
  if (!isStarted) undoActions.delete('stop-load');
  return isStarted;
}

async function begin(current: ClusterState): Promise<void> {
  if (await startLoad(current)) scenario.value = beginScenario(current);
}

async function isolate(from: Scenario, current: ClusterState, member: string): Promise<void> {
  if (current.load === null && !(await startLoad(current))) return;
  undoActions.add('heal');
  scenario.value = { ...from, step: 'isolating', member };
  if (!(await runAction('partition', { groups: [[member]] }))) scenario.value = from;
}

async function undo(action: 'heal' | 'stop-load'): Promise<void> {
  if (undoActions.has(action) && (await runAction(action))) undoActions.delete(action);
}

async function cleanUp(): Promise<void> {
  await undo('heal');
  await undo('stop-load');
}

async function close(): Promise<void> {
  scenario.value = null;
  await cleanUp();
}

state.subscribe(current => {
  const before = scenario.peek();
  if (current === null || before === null) return;
  const next = advanceScenario(before, current);
  scenario.value = next;
  if (next.step !== before.step && (next.step === 'done' || next.step === 'interrupted')) void run(cleanUp);
});

addEventListener('pagehide', () => {
  for (const action of undoActions) sendBeforeClose(`/lab/${action}`);
  undoActions.clear();
  scenario.value = null;
});

export function ScenarioPanel(current: ClusterState) {
  return (
    <section class="scenario" aria-label="Guided scenario">
      <h2>Partition the leader</h2>
      {scenario.value === null ? (
        <Introduction {...current} />
      ) : (
        <Progress running={scenario.value} current={current} />
      )}
    </section>
  );
}

function Introduction(current: ClusterState) {
  const obstacle = findObstacle(current);
  return (
    <>
      <p>{obstacle ?? 'Watch the logs diverge and heal, in four steps. The scenario writes temporary keys.'}</p>
      <button
        type="button"
        class="primary"
        disabled={obstacle !== undefined || isBusy.value}
        onClick={() => void run(() => begin(current))}
      >
        Start the guided scenario
      </button>
    </>
  );
}

function Progress({ running, current }: { running: Scenario; current: ClusterState }) {
  const { step } = running;
  const { leader, load } = current;
  const at = step === 'done' ? STAGES.length : STAGES.findIndex(([, steps]) => steps.includes(step));
  const obstacle = at === 0 ? findObstacle(current) : undefined;
  // If the load was stopped, the first step would never end.
  const canIsolate = (step === 'ready' || load === null) && obstacle === undefined && !isBusy.value;
  return (
    <>
      <ol>
        {STAGES.map(([title], stage) => (
          <li key={title} aria-current={stage === at ? 'step' : undefined} data-done={stage < at}>
            {title}
          </li>
        ))}
      </ol>
      <p role="status">{obstacle ?? describeScenario(running)}</p>
      <div class="row">
        {at === 0 && leader !== null && (
          <button
            type="button"
            class="primary"
            disabled={!canIsolate}
            onClick={() => void run(() => isolate(running, current, leader))}
          >
            Isolate {leader}
          </button>
        )}
        {step === 'diverged' && (
          <button type="button" class="primary" disabled={isBusy.value} onClick={() => void run(() => undo('heal'))}>
            Heal the partition
          </button>
        )}
        <button type="button" disabled={isBusy.value} onClick={() => void run(close)}>
          {step === 'done' || step === 'interrupted' ? 'Close' : 'Abandon'}
        </button>
      </div>
    </>
  );
}
