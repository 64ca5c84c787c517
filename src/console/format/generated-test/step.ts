/** The steps of a generated test, which are the same in every language. */
import type { ActionName, AnyBody } from '../../../lab/actions.js';
import type { RecordedAction, Write } from '../recording.js';

export type ActionStep = Pick<RecordedAction, 'kind' | 'action' | 'body' | 'added' | 'rule' | 'checkpoint'>;

export type Assertion =
  | { readonly kind: 'assertion'; readonly fact: 'quorum' | 'no-quorum' }
  | { readonly kind: 'assertion'; readonly fact: 'leader' | 'other-leader'; readonly member: string };

/** A step that the test cannot repeat. It becomes a comment. */
export interface OmittedStep {
  readonly kind: 'omitted';
  readonly step: ActionStep | Write;
  readonly reason: string;
}

export type Step =
  | ActionStep
  | Write
  | Assertion
  | OmittedStep
  /** A write that the member must sync. It may fail. */
  | { readonly kind: 'fsync'; readonly member: string }
  | { readonly kind: 'comment'; readonly text: string };

export const actionStep = (action: ActionName, body: AnyBody = {}): ActionStep => ({ kind: 'action', action, body });

/** Returns whether a step kills and starts all members that are not down. */
export function isRestart({ action, body }: ActionStep): boolean {
  return action === 'incident' && (body.name === 'restart' || body.name === 'restore-backup');
}
