/** Adapts steps to the cluster of a test, which has the default member names, and no proxy, rule, checkpoint or lease. */
import { ACTIONS, type ActionName } from '../../../lab/actions.js';
import { mapMembers } from '../../../lab/fields.js';
import { actionStep, type Step } from './steps.js';

const PROXY_FAULTS: readonly ActionName[] = ['cut-proxy', 'delay-proxy', 'reset-proxy', 'heal-proxy', 'close-proxy'];
const CHECKPOINT_ACTIONS: readonly ActionName[] = ['checkpoint', 'restore', 'release'];
/** Stands for the state to which `reset` returns if there is no checkpoint. It sorts before `c1`. */
const INITIAL_CHECKPOINT = 'c0';

/** `voters` are the recorded names of the members with which the test's cluster starts. */
export function adaptSteps(steps: readonly Step[], voters: readonly string[]): Step[] {
  const own = adaptCheckpoints(omitUnrepeatable(steps.flatMap(expandReset)));
  return renameMembers(adaptRules(openProxies(own)), voters);
}

/** The library has no `reset`. */
function expandReset(step: Step): Step[] {
  if (step.kind !== 'action' || step.action !== 'reset') return [step];
  const { checkpoint = INITIAL_CHECKPOINT } = step;
  return [actionStep('stop-load'), actionStep('heal', { all: true }), { ...actionStep('restore'), checkpoint }];
}

/** Numbers the checkpoints from 1, and first takes those that are older than the recording. */
function adaptCheckpoints(steps: readonly Step[]): Step[] {
  const actions = steps.filter(step => step.kind === 'action');
  const older = [...new Set(actions.flatMap(({ checkpoint }) => checkpoint ?? []))]
    .filter(name => actions.find(({ checkpoint }) => checkpoint === name)?.action !== 'checkpoint')
    .toSorted((a, b) => Number(a.slice(1)) - Number(b.slice(1)));
  const taken: string[] = [];
  return [...older.map(checkpoint => ({ ...actionStep('checkpoint'), checkpoint })), ...steps].map(step => {
    if (step.kind !== 'action' || step.checkpoint === undefined) return step;
    if (step.action === 'checkpoint') return { ...step, checkpoint: `c${taken.push(step.checkpoint)}` };
    // Names start again after a restart of the server.
    const checkpoint = `c${taken.lastIndexOf(step.checkpoint) + 1}`;
    return { ...step, checkpoint, body: { ...step.body, checkpoint } };
  });
}

function omitUnrepeatable(steps: readonly Step[]): Step[] {
  const rules = new Set<unknown>();
  return steps.map(step => {
    // The recording lacks the failed writes that have used up a rule, and the console writes with another method.
    if (step.kind === 'write' && rules.size > 0) return { kind: 'omitted', step, reason: 'a rule may fail or hold it' };
    if (step.kind !== 'action') return step;
    const { action, body } = step;
    if (action === 'inject') rules.add(step.rule);
    if (action === 'remove-rule') rules.delete(body.rule);
    if (action === 'heal' || action === 'clear-rules') rules.clear();
    if (action === 'revoke') return { kind: 'omitted', step, reason: 'lease IDs differ between runs' };
    if (action === 'release-held') return { kind: 'omitted', step, reason: 'needs the client whose request was held' };
    const needsCheckpoint = CHECKPOINT_ACTIONS.includes(action) || body.checkpoint !== undefined;
    if (needsCheckpoint && step.checkpoint === undefined) return { kind: 'omitted', step, reason: 'had not completed' };
    // `keep` and `expire` must name leases that exist.
    return action === 'advance' ? actionStep(action, { seconds: body.seconds }) : step;
  });
}

/** Opens each proxy that is older than the recording, before its first use. */
function openProxies(steps: readonly Step[]): Step[] {
  const opened = new Set<unknown>([undefined]);
  return steps.flatMap((step): Step[] => {
    if (step.kind !== 'action') return [step];
    const { action, body } = step;
    if (action === 'proxy') opened.add(body.name);
    const name = PROXY_FAULTS.includes(action) ? body.name : body.proxy;
    if (opened.has(name)) return [step];
    opened.add(name);
    return [actionStep('proxy', { name }), step];
  });
}

/** Numbers the rules from 1. An action on a rule that is older than the recording is left out. */
function adaptRules(steps: readonly Step[]): Step[] {
  const numbers = new Map<unknown, number>();
  let count = 0;
  return steps.flatMap((step): Step[] => {
    if (step.kind !== 'action') return [step];
    if (step.action === 'inject') {
      count += 1;
      numbers.set(step.rule, count);
      return [{ ...step, rule: count }];
    }
    if (step.body.rule === undefined) return [step];
    const rule = numbers.get(step.body.rule);
    return rule === undefined ? [] : [{ ...step, body: { ...step.body, rule } }];
  });
}

/**
 * Calls the voters m1, m2, … as a new cluster does. The name of an added member is not predictable, so it becomes one
 * of the variables added1, added2, …
 */
function renameMembers(steps: readonly Step[], voters: readonly string[]): Step[] {
  const names = new Map(voters.map((recorded, at) => [recorded, `m${at + 1}`]));
  const rename = (recorded: string): string => names.get(recorded) ?? recorded;
  const explain = (recorded: string): Step[] =>
    rename(recorded) === recorded ? [] : [{ kind: 'comment', text: `${rename(recorded)} was recorded as ${recorded}` }];
  let addedCount = 0;
  return [
    ...voters.flatMap(explain),
    ...steps.flatMap((step): Step[] => {
      if (step.kind === 'assertion' && 'member' in step) return [{ ...step, member: rename(step.member) }];
      if (step.kind !== 'action') return [step];
      if (step.added === undefined)
        return [{ ...step, body: mapMembers(ACTIONS[step.action].fields, step.body, rename) }];
      addedCount += 1;
      names.set(step.added, `added${addedCount}`);
      return [...explain(step.added), { ...step, added: rename(step.added) }];
    }),
  ];
}
