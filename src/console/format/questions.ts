/** The questions that the console asks before an action that loses data or ends a member's thread. */

import { INCIDENTS, type IncidentName } from '../../base/incidents.js';
import { formatList, plural } from '../../base/prose.js';
import { type ActionName, type AnyBody, CHECKPOINTS_MAX } from '../../lab/actions.js';
import type { CheckpointState, ClusterState } from '../../lab/responses.js';
import { formatCount, formatDuration } from './numbers.js';

export interface Question {
  /** The action, such as `Kill m2`. */
  readonly title: string;
  /** The label of the button that confirms. */
  readonly verb: string;
  readonly consequence: string;
  /** Identifies what is lost, if the title does not. A confirmation is valid only while both are unchanged. */
  readonly subject?: number | undefined;
}

/** The keys that an action deletes. */
export interface DeletedKeys {
  /** The first keys, formatted for display. */
  readonly names: readonly string[];
  /** Total number of keys. */
  readonly count: number;
}

/** The leases that an action may end, with their keys. */
export interface DueLeases extends DeletedKeys {
  readonly leases: number;
  /** Whether there may be others, which were not read or which the user may not see. */
  readonly isPartial: boolean;
}

/** The facts from which a question names what is lost. */
export interface QuestionContext {
  readonly state: Pick<
    ClusterState,
    'revision' | 'compactRevision' | 'checkpoints' | 'backupRevision' | 'backupObstacle' | 'members'
  >;
  /** In milliseconds since 1970. */
  readonly nowMs: number;
  /** For `revoke`: the keys of the lease. */
  readonly keys?: DeletedKeys | undefined;
  /** For an action that ends leases: those leases, or the error that has prevented their count. */
  readonly due?: DueLeases | Error | undefined;
}

export const NAMED_KEYS_MAX = 5;
const KEY_LENGTH_MAX = 120;

/** Returns the remaining TTL in seconds up to which an action ends leases; undefined if it ends none. */
export function findDueSeconds(action: ActionName, body: AnyBody): number | undefined {
  if (action === 'advance') return Number(body.seconds);
  return action === 'incident' && body.name === 'lose-leases' ? Number.POSITIVE_INFINITY : undefined;
}

/** Returns the question for an action, or undefined if the action is not destructive. */
export function findQuestion(action: ActionName, body: AnyBody, context: QuestionContext): Question | undefined {
  const { member, lease, seconds, full, failNextSync } = body;
  const { checkpoints } = context.state;
  const [oldest] = checkpoints;
  const latest = checkpoints.at(-1);
  const ask = (verb: string, object: string, consequence: string): Question => ({
    title: `${verb} ${object}`,
    verb,
    consequence,
  });
  switch (action) {
    case 'kill':
      return ask(
        'Kill',
        `${member}`,
        'It stops at once, as after kill -9. Its data remain, and you can start it again.',
      );
    case 'remove':
      return ask(
        'Remove',
        `${member}`,
        `It leaves the cluster permanently.${describeLostCheckpoints(member, context)}`,
      );
    case 'incident':
      return {
        ...ask('Cause', `the incident ${body.name}`, describeIncident(body.name as IncidentName, context)),
        subject: body.name === 'restore-backup' ? context.state.backupRevision : undefined,
      };
    case 'checkpoint': {
      if (oldest === undefined || checkpoints.length < CHECKPOINTS_MAX) return undefined;
      const consequence = `The lab keeps ${CHECKPOINTS_MAX} checkpoints. ${describeRelease(oldest, context)}`;
      return ask('Replace', `the oldest checkpoint, ${oldest.name}`, consequence);
    }
    case 'restore':
      return latest && ask('Restore', `checkpoint ${latest.name}`, describeRestore(latest, context));
    case 'release':
      return (
        latest && ask('Release', `checkpoint ${latest.name}`, `${describeRelease(latest, context)} No key changes.`)
      );
    case 'revoke':
      return ask('Revoke', `lease ${lease}`, describeRevoke(context));
    case 'close-proxy':
      return ask('Close', `proxy ${body.name}`, 'Its clients lose their connections, and its endpoints are gone.');
    case 'advance': {
      const effect = 'The leases that are due by then expire, unless a client keeps them alive.';
      const consequence = `${effect} ${describeDue('may delete', context)}`;
      return ask('Advance', `the clock by ${formatDuration(Number(seconds))}`, consequence);
    }
    case 'disk':
      if (full === true)
        return ask('Fill', `the disk of ${member}`, 'It rejects writes until you clear its disk faults.');
      if (failNextSync !== true) return undefined;
      return ask('Fail', `the next fsync of ${member}`, 'It crashes at its next write, and then restarts.');
    default:
      return undefined;
  }
}

function describeIncident(name: IncidentName, context: QuestionContext): string {
  if (name === 'restore-backup') {
    const { backupObstacle } = context.state;
    if (backupObstacle !== undefined)
      return `It will fail, because its checkpoint cannot be restored: ${backupObstacle}.`;
    return `All members restart, and no watch is told. ${describeBackup(context)}`;
  }
  if (name === 'lose-leases') return `All leases expire. ${describeDue('deletes', context)}`;
  const { effect } = INCIDENTS[name];
  if (name !== 'compact-watches') return effect;
  const { compactRevision, revision } = context.state;
  const range = `revisions ${formatCount(Math.max(1, compactRevision))} to ${formatCount(revision)}`;
  return `${effect} The history of every key is lost: ${range} can no longer be read or watched. The current values stay.`;
}

function describeBackup(context: QuestionContext): string {
  const { checkpoints, backupRevision, compactRevision } = context.state;
  if (backupRevision === undefined) {
    const origin =
      compactRevision > 0 ? `its last compaction, at revision ${formatCount(compactRevision)}` : 'its start';
    return (
      `There is no checkpoint, so a temporary cluster returns to ${origin}, and every later write is lost. ` +
      'A cluster with a data directory rejects the incident.'
    );
  }
  const checkpoint = checkpoints.findLast(({ revision }) => revision === backupRevision);
  if (checkpoint !== undefined) return describeRestore(checkpoint, context);
  const backup = `a checkpoint that the program has taken at revision ${formatCount(backupRevision)}`;
  return `The cluster returns to ${backup}. ${describeLaterChanges(backupRevision, context)}`;
}

function describeRestore(checkpoint: CheckpointState, context: QuestionContext): string {
  const target = `checkpoint ${describeCheckpoint(checkpoint, context)}`;
  return checkpoint.retainsHistory
    ? `The cluster returns to ${target}. ${describeLaterChanges(checkpoint.revision, context)}`
    : `The Kubernetes objects return to ${target}. Every later change of an object is lost.`;
}

function describeLaterChanges(revision: number, { state }: QuestionContext): string {
  const revisions = plural(Math.max(0, state.revision - revision), 'revision');
  return `Every later write is lost (${revisions} so far), as are later leases, users and members.`;
}

/** Returns the sentences, each after a space, about the checkpoints whose restore needs the member `name`. */
function describeLostCheckpoints(name: unknown, { state }: QuestionContext): string {
  const { checkpoints, members, backupRevision } = state;
  const id = members.find(member => member.name === name)?.id ?? '';
  const lost = checkpoints.filter(({ memberIds, obstacle }) => obstacle === undefined && memberIds?.includes(id));
  const hasOthers = backupRevision !== undefined && !checkpoints.some(({ revision }) => revision === backupRevision);
  const names = `${lost.length === 1 ? 'Checkpoint' : 'Checkpoints'} ${formatList(lost.map(({ name }) => name))}`;
  return (
    (lost.length > 0 ? ` ${names} can then no longer be restored.` : '') +
    (hasOthers ? ' A checkpoint that the program has taken with this member can then no longer be restored.' : '')
  );
}

const describeRelease = (checkpoint: CheckpointState, context: QuestionContext): string =>
  `Checkpoint ${describeCheckpoint(checkpoint, context)}, is lost, and can no longer be restored.`;

/** Returns a phrase such as `c2, taken 3 min ago at revision 12`. */
const describeCheckpoint = ({ name, revision, createdAt }: CheckpointState, { nowMs }: QuestionContext): string =>
  `${name}, taken ${formatDuration((nowMs - createdAt) / 1000)} ago at revision ${formatCount(revision)}`;

function describeRevoke({ keys }: QuestionContext): string {
  if (keys === undefined) return 'The keys that are attached to it are deleted.';
  if (keys.count === 0) return 'No key is attached to it. Its client can no longer renew it.';
  return describeKeys(`This deletes ${plural(keys.count, 'key')}`, keys);
}

function describeDue(verb: string, { due }: QuestionContext): string {
  if (due === undefined || due instanceof Error) {
    return `This ${verb} their keys${due === undefined ? '' : `, which cannot be counted: ${due.message}`}.`;
  }
  const { count, leases, isPartial } = due;
  if (count === 0 && !isPartial) return 'At present, this deletes no key.';
  const amount = `${isPartial ? 'at least ' : ''}${plural(count, 'key')} of ${plural(leases, 'lease')}`;
  return describeKeys(`At present, this ${verb} ${amount}`, due);
}

/** Completes the sentence `start` with the first keys. */
function describeKeys(start: string, keys: DeletedKeys): string {
  const names = keys.names
    .slice(0, NAMED_KEYS_MAX)
    .map(name => (name.length > KEY_LENGTH_MAX ? `${name.slice(0, KEY_LENGTH_MAX)}…` : name));
  if (names.length === 0) return `${start}.`;
  const others = keys.count > names.length ? [`${formatCount(keys.count - names.length)} more`] : [];
  return `${start}: ${formatList([...names, ...others])}.`;
}
