/** The questions that the console asks before an action that loses data or ends a member's thread. */

import { INCIDENTS, type IncidentName } from '../../base/incidents.js';
import type { ActionName, AnyBody } from '../../lab/actions.js';
import { formatDuration } from './numbers.js';

export interface Question {
  /** The action, such as `Kill m2`. */
  readonly title: string;
  /** The label of the button that confirms. */
  readonly verb: string;
  readonly consequence: string;
}

/** Returns the question for an action, or undefined if the action is not destructive. */
export function findQuestion(action: ActionName, body: AnyBody): Question | undefined {
  const { member, lease, seconds, full, failNextSync } = body;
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
      return ask('Remove', `${member}`, 'It leaves the cluster permanently.');
    case 'incident':
      return ask('Cause', `the incident ${body.name}`, INCIDENTS[body.name as IncidentName].effect);
    case 'restore':
      return ask('Restore', 'the checkpoint', 'Every change since the checkpoint is lost.');
    case 'release':
      return ask('Release', 'the checkpoint', 'It can no longer be restored.');
    case 'revoke':
      return ask('Revoke', `lease ${lease}`, 'The keys that are attached to it are deleted.');
    case 'close-proxy':
      return ask('Close', `proxy ${body.name}`, 'Its clients lose their connections, and its endpoints are gone.');
    case 'advance': {
      const consequence = 'Leases without keep-alive may expire, which deletes their keys.';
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
