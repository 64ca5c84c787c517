/**
 * Converts a recording into the steps of a test, which runs them one at a time.
 *
 * A model follows the test's cluster, and every decision derives from it:
 *
 * - A step runs at the first point at which it is certain to succeed. An action that had to wait for a later one
 *   therefore follows it. If there is no such point before its recorded completion, it is left out.
 * - Each action is followed by an assertion of what follows from the faults, which also waits for the election.
 * - The winner of an election is random, so the test moves the leadership to the recorded winner. The later steps then
 *   hit members in the same roles.
 * - Whenever no action was in progress, the test makes up for any difference from the recorded state.
 */
import type { ActionName } from '../../../lab/actions.js';
import type { ClusterState } from '../../../lab/responses.js';
import { listVoters, readQuorum } from '../quorum.js';
import { type Cause, describeOutcome, isCause, isOutcome, type RecordedEvent, type Write } from '../recording.js';
import { diskStep, listFaultChanges, listMembershipChanges } from './differences.js';
import { ClusterModel } from './model.js';
import { findObstacle } from './obstacles.js';
import { type ActionStep, type Assertion, actionStep, type Step } from './step.js';

/** The actions after which it is of interest whether the quorum exists. */
const CLUSTER_ACTIONS: readonly ActionName[] = [
  ...(['kill', 'stop', 'start', 'pause', 'resume', 'add', 'remove', 'disk', 'incident', 'restore'] as const),
  ...(['cut', 'drop', 'delay', 'reconnect', 'partition', 'heal'] as const),
];
/** Stands for the state to which `reset` returns if there is no checkpoint. It sorts before `c1`. */
const INITIAL_CHECKPOINT = 'c0';

/** A recorded step that has not run yet. */
interface Waiting {
  readonly step: ActionStep | Write;
  /** The ID of the recorded action. */
  readonly id?: number | undefined;
  /** The descriptions of its outcomes. */
  readonly comments: readonly Step[];
}

export interface Plan {
  /** The recorded names of the members with which the test's cluster starts. */
  readonly voters: readonly string[];
  readonly steps: readonly Step[];
}

/** Returns the steps from a new cluster, through the recording, to the state `final`. */
export function planTest(recording: readonly RecordedEvent[], final: ClusterState): Plan {
  const causes = recording.filter(isCause);
  const initial = causes[0]?.before ?? final;
  const voters = listVoters(initial);
  const planner = new Planner(voters);
  planner.setUp(initial, listOlderCheckpoints(causes.flatMap(toSteps)));
  for (const [at, cause] of causes.entries()) {
    const next = causes[at + 1];
    const outcomes = recording.slice(recording.indexOf(cause), next && recording.indexOf(next)).filter(isOutcome);
    const comments = outcomes.map((each): Step => ({ kind: 'comment', text: describeOutcome(recording, each) }));
    const id = cause.kind === 'action' ? cause.id : undefined;
    planner.chooseLeader(cause.before);
    for (const [index, step] of toSteps(cause).entries())
      planner.add({ step, id, comments: index === 0 ? comments : [] });
    const inProgress = next?.during ?? [];
    planner.omitWaiting(inProgress);
    if (inProgress.length === 0) planner.catchUp(next?.before ?? final);
  }
  return { voters, steps: planner.steps };
}

function toSteps(cause: Cause): (ActionStep | Write)[] {
  if (cause.kind === 'write') return [cause];
  const { action, body, checkpoint, before } = cause;
  // `keep` and `expire` must name leases that exist.
  if (action === 'advance') return [actionStep(action, { seconds: body.seconds })];
  if (action === 'incident' && body.name === 'restore-backup' && before.checkpoint !== null) {
    return [{ ...cause, checkpoint: checkpoint ?? before.checkpoint }];
  }
  if (action !== 'reset') return [cause];
  // The library has no `reset`.
  const restore = { ...actionStep('restore'), checkpoint: checkpoint ?? INITIAL_CHECKPOINT };
  return [actionStep('stop-load'), actionStep('heal', { all: true }), restore];
}

/** Returns the names of the checkpoints that the steps use without having taken them, oldest first. */
function listOlderCheckpoints(steps: readonly (ActionStep | Write)[]): string[] {
  const actions = steps.filter(step => step.kind === 'action');
  return [...new Set(actions.flatMap(({ checkpoint }) => checkpoint ?? []))]
    .filter(name => actions.find(({ checkpoint }) => checkpoint === name)?.action !== 'checkpoint')
    .toSorted((a, b) => Number(a.slice(1)) - Number(b.slice(1)));
}

class Planner {
  readonly steps: Step[] = [];
  readonly #model: ClusterModel;
  #waiting: readonly Waiting[] = [];
  /** Whether the cluster had a quorum at the last assertion. */
  #hadQuorum = true;
  /** The last leader that the test has chosen, until it has asserted a successor. */
  #chosenLeader: string | undefined;

  constructor(voters: readonly string[]) {
    this.#model = new ClusterModel(voters);
  }

  /** Reproduces the learners, the leader, the checkpoints and the faults that are older than the recording. */
  setUp(state: ClusterState, checkpoints: readonly string[]): void {
    for (const step of listMembershipChanges(this.#model, state)) this.#run(step);
    if (readQuorum(state).leader === undefined) this.#assertQuorum();
    this.chooseLeader(state);
    for (const checkpoint of checkpoints) this.#run({ ...actionStep('checkpoint'), checkpoint });
    this.#changeFaults(state);
    for (const { name, disk } of state.members) {
      if (disk.failNextSync) this.add({ step: diskStep(name, disk), comments: [] });
    }
    this.omitWaiting([]);
  }

  /** Moves the leadership to the leader of `state`, if that is certain to succeed. */
  chooseLeader(state: ClusterState): void {
    const { leader } = readQuorum(state);
    if (leader === undefined || leader === this.#model.leader) return;
    const step = actionStep('move-leader', { member: leader });
    if (findObstacle(this.#model, step) === undefined) this.#run(step);
  }

  /** Runs `added` if it can run, and then the earlier steps that were waiting for it. */
  add(added: Waiting): void {
    this.#waiting = [...this.#waiting, added];
    for (let next = this.#findRunnable(); next !== undefined; next = this.#findRunnable()) {
      this.#waiting = this.#waiting.filter(other => other !== next);
      this.#runRecorded(next);
    }
  }

  /** Leaves out the waiting steps, except those of the actions that were still in progress. */
  omitWaiting(inProgress: readonly number[]): void {
    const completed = this.#waiting.filter(({ id }) => id === undefined || !inProgress.includes(id));
    this.#waiting = this.#waiting.filter(waiting => !completed.includes(waiting));
    for (const { step, comments } of completed) {
      this.steps.push({ kind: 'omitted', step, reason: findObstacle(this.#model, step) as string }, ...comments);
    }
  }

  /** Brings the cluster to `state`. */
  catchUp(state: ClusterState): void {
    const changes = listMembershipChanges(this.#model, state);
    if (changes.length === 0 && listFaultChanges(this.#model, state).length === 0) return;
    this.steps.push({ kind: 'comment', text: 'the next steps lead to the recorded state, but were not recorded' });
    for (const step of changes) {
      if (findObstacle(this.#model, step) !== undefined) this.#run(actionStep('heal', { all: true }));
      this.#run(step);
      this.#assertQuorum();
    }
    this.#changeFaults(state);
  }

  #changeFaults(state: ClusterState): void {
    const changes = listFaultChanges(this.#model, state);
    for (const step of changes) this.#run(step);
    if (changes.length > 0) this.#assertQuorum();
  }

  #findRunnable(): Waiting | undefined {
    return this.#waiting.find(({ step }) => findObstacle(this.#model, step) === undefined);
  }

  #runRecorded({ step, comments }: Waiting): void {
    if (step.kind === 'write') return void this.steps.push(step, ...comments);
    const { action, body } = step;
    const member = body.member as string;
    this.#run(step);
    if (action === 'disk' && body.failNextSync === true) {
      this.steps.push({ kind: 'fsync', member });
      // A follower may acknowledge the write before its fsync. After `stop`, the fault is used up in any case.
      this.#run(actionStep('stop', { member }));
      this.#run(actionStep('start', { member }));
    }
    this.steps.push(...comments);
    if (action === 'move-leader') this.steps.push({ kind: 'assertion', fact: 'leader', member });
    if (CLUSTER_ACTIONS.includes(action)) this.#assertQuorum();
  }

  #run(step: ActionStep): void {
    this.steps.push(step);
    this.#model.apply(step);
    this.#chosenLeader = this.#model.leader ?? this.#chosenLeader;
  }

  #assertQuorum(): void {
    const assertion = this.#findAssertion();
    if (assertion !== undefined) this.steps.push(assertion);
    if (assertion?.fact === 'other-leader') this.#chosenLeader = undefined;
    this.#hadQuorum = this.#model.electable.length > 0;
  }

  #findAssertion(): Assertion | undefined {
    const kind = 'assertion';
    const { electable, hasStableQuorum } = this.#model;
    if (electable.length === 0) return this.#hadQuorum ? { kind, fact: 'no-quorum' } : undefined;
    if (!hasStableQuorum) return undefined;
    // A previous leader that reaches a majority may win again, whatever happened in the recording.
    const previous = this.#model.findMember(this.#chosenLeader);
    const isDeposed = previous !== undefined && !electable.includes(previous);
    return isDeposed ? { kind, fact: 'other-leader', member: previous.name } : { kind, fact: 'quorum' };
  }
}
