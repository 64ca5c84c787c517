/** Adapts steps to the cluster of a test, which has the default member names, and no proxy, rule or checkpoint. */
import { ACTIONS, type ActionName } from '../../../lab/actions.js';
import { mapMembers } from '../../../lab/fields.js';
import { actionStep, type Step } from './step.js';

const PROXY_FAULTS: readonly ActionName[] = ['cut-proxy', 'delay-proxy', 'reset-proxy', 'heal-proxy', 'close-proxy'];

/** `voters` are the recorded names of the members with which the test's cluster starts. */
export function adaptSteps(steps: readonly Step[], voters: readonly string[]): Step[] {
  return renameMembers(removeRules(adaptRules(openProxies(adaptCheckpoints(steps)))), voters);
}

/** Numbers the checkpoints from 1. */
function adaptCheckpoints(steps: readonly Step[]): Step[] {
  const taken: string[] = [];
  return steps.map(step => {
    if (step.kind !== 'action' || step.checkpoint === undefined) return step;
    if (step.action === 'checkpoint') return { ...step, checkpoint: `c${taken.push(step.checkpoint)}` };
    // Names start again after a restart of the server.
    const checkpoint = `c${taken.lastIndexOf(step.checkpoint) + 1}`;
    return { ...step, checkpoint, body: { ...step.body, checkpoint } };
  });
}

/** Opens each proxy whose opening was not recorded, before its first use. */
function openProxies(steps: readonly Step[]): Step[] {
  const opened = new Set<unknown>([undefined]);
  return steps.flatMap((step): Step[] => {
    if (step.kind !== 'action') return [step];
    const { action, body } = step;
    if (action === 'proxy') opened.add(body.name);
    const name = PROXY_FAULTS.includes(action) ? body.name : body.proxy;
    const opening = opened.has(name) ? [] : [actionStep('proxy', { name })];
    if (action === 'close-proxy') opened.delete(name);
    else opened.add(name);
    return [...opening, step];
  });
}

/** Numbers the rules from 1. An action on a rule whose addition was not recorded is left out. */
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
    if (rule === undefined) return [{ kind: 'omitted', step, reason: 'the recording lacks this rule' }];
    return [{ ...step, body: { ...step.body, rule } }];
  });
}

/** Removes the rules at the end. The test lacks the requests that have fired them, so `kvorum exec` would fail it. */
function removeRules(steps: readonly Step[]): Step[] {
  const rules = new Set<unknown>();
  for (const step of steps) {
    if (step.kind !== 'action') continue;
    if (step.action === 'inject') rules.add(step.rule);
    if (step.action === 'remove-rule') rules.delete(step.body.rule);
  }
  if (rules.size === 0) return [...steps];
  return [
    ...steps,
    { kind: 'comment', text: 'a rule must fire or be removed; delete its removal once the test sends its request' },
    ...[...rules].map(rule => actionStep('remove-rule', { rule })),
  ];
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
      if ('member' in step) return [{ ...step, member: rename(step.member) }];
      if (step.kind !== 'action') return [step];
      if (step.added === undefined)
        return [{ ...step, body: mapMembers(ACTIONS[step.action].fields, step.body, rename) }];
      addedCount += 1;
      names.set(step.added, `added${addedCount}`);
      return [...explain(step.added), { ...step, added: rename(step.added) }];
    }),
  ];
}
