/** Runs the writes of the Keys view, and shows their progress and outcome for as long as it is true. */
import { computed, type Signal, signal, useSignalEffect } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { assessHealth } from '../../lab/health.js';
import { classifyFailure, isTransient } from '../format/failures.js';
import { ApiError } from '../lab/api.js';
import { connection } from '../lab/connection.js';
import { recordGap } from '../lab/recorder.js';
import { useRefresh } from '../lab/refresh.js';
import { session } from '../lab/session.js';
import { state } from '../lab/store.js';

/** The state of a request. A write with a `conflict`, or one that was `refused`, has changed nothing. */
export interface Outcome {
  readonly kind: 'pending' | 'done' | 'conflict' | 'refused' | 'unknown';
  readonly message: string;
  /** Whether a recovery of the cluster or a new login may end the cause of a refusal. */
  readonly isTemporary?: boolean;
}

const WRITES = {
  save: { pending: 'Saving …', failed: 'Not saved', unknown: 'The value may or may not have been saved' },
  delete: { pending: 'Deleting …', failed: 'Not deleted', unknown: 'The deletion may or may not have been applied' },
  import: { pending: 'Importing …', failed: 'Not imported', unknown: 'Some changes may have been applied' },
} as const;

/** Returns the outcome of a request that has certainly changed nothing. `failed` begins the message: `Not saved`. */
export function describeRefusal(failed: string, error: Error): Outcome {
  const isTemporary = error instanceof ApiError && (isTransient(error) || error.status === 401);
  return { kind: 'refused', message: `${failed}: ${error.message}`, isTemporary };
}

/** The outcomes whose form is on the screen. */
const displayed = new WeakSet<Signal<Outcome | null>>();
/** The outcomes that have arrived after the user had left their form. */
const unseen = signal<readonly Outcome[]>([]);
// The next session may not be permitted to see their keys.
session.subscribe(() => (unseen.value = []));

/**
 * Sets `outcome` to the result of `request`. If the user has left the form by then, every view shows the result after
 * `subject`, which is a key or a file name.
 */
export async function reportOutcome(
  outcome: Signal<Outcome | null>,
  subject: string,
  request: Promise<Outcome | null>,
): Promise<void> {
  const requester = session.peek();
  const result = await request;
  outcome.value = result;
  if (result === null || displayed.has(outcome)) return;
  const message = session.peek() === requester ? `${subject}: ${result.message}` : result.message;
  unseen.value = [...unseen.value, { ...result, message }];
}

export function UnseenOutcomes() {
  return (
    <div role="status" aria-label="Results of closed forms">
      {unseen.value.map(outcome => (
        <p key={outcome} class="notice" data-level={outcome.kind === 'done' ? 'healthy' : 'degraded'}>
          {outcome.message}{' '}
          <button type="button" onClick={() => (unseen.value = unseen.value.filter(other => other !== outcome))}>
            Dismiss
          </button>
        </p>
      ))}
    </div>
  );
}

/** Runs `write`, and reports the outcome with which it resolves, if any. Does nothing while an earlier write is pending. */
export async function runWrite(
  outcome: Signal<Outcome | null>,
  name: keyof typeof WRITES,
  subject: string,
  write: () => Promise<Outcome | null>,
): Promise<void> {
  const { pending, failed, unknown } = WRITES[name];
  const earlier = outcome.value?.kind;
  if (earlier === 'pending') return;
  outcome.value = { kind: 'pending', message: pending };
  // A request that fails to connect cannot be told from one whose response is lost.
  const writing =
    connection.value === 'live' ? write() : Promise.reject(new ApiError(0, 'unsent', 'no connection to the server'));
  const result = writing.catch((error: Error): Outcome => {
    const kind = error instanceof ApiError ? classifyFailure(error) : 'unknown';
    if (kind === 'conflict') return { kind, message: error.message };
    // A refusal says nothing about the earlier attempt.
    if (kind === 'refused' && earlier !== 'unknown') return describeRefusal(failed, error);
    recordGap('the outcome of a write is unknown');
    const isLost = error instanceof ApiError && error.status === 0;
    return { kind: 'unknown', message: `${unknown}: ${isLost ? 'no response has arrived' : error.message}` };
  });
  await reportOutcome(outcome, subject, result);
}

const isAvailable = computed(
  () => connection.value === 'live' && state.value !== null && assessHealth(state.value).level !== 'unavailable',
);

interface OutcomeMessageProps {
  readonly outcome: Signal<Outcome | null>;
  /** Reads the keys of a write whose outcome is unknown, and replaces the outcome if they reveal it. */
  readonly onRecheck?: () => Promise<void>;
}

/** Shows an outcome. A temporary refusal ends when the cluster recovers, or when its form is opened again. */
export function OutcomeMessage({ outcome, onRecheck }: OutcomeMessageProps) {
  useLayoutEffect(() => {
    displayed.add(outcome);
    return () => displayed.delete(outcome);
  }, [outcome]);
  useSignalEffect(() => {
    if (isAvailable.value && outcome.peek()?.isTemporary === true) outcome.value = null;
  });
  const { kind, message } = outcome.value ?? {};
  const isFailure = kind === 'conflict' || kind === 'refused' || kind === 'unknown';
  return (
    <div class="outcome" data-kind={kind}>
      {isFailure && <p role="alert">{message}</p>}
      <p role="status">{!isFailure && message}</p>
      {kind === 'unknown' && onRecheck !== undefined && <Recheck onRecheck={onRecheck} />}
    </div>
  );
}

/** Calls `onRecheck` once, and then after every change of the store. */
function Recheck({ onRecheck }: { onRecheck: () => Promise<void> }) {
  useRefresh(() => onRecheck().catch((error: Error) => error));
  return null;
}
