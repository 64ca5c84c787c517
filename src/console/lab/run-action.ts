/** Runs the lab's actions, and keeps their progress and the last error for display. */
import { signal } from '@preact/signals';
import { type ActionName, type AnyBody, formatCommand } from '../../lab/actions.js';
import { ApiError, request } from './api.js';
import { selected } from './store.js';

/** In-flight actions, as command lines. There can be several, because `start` waits until there is a leader. */
export const pendingActions = signal<ReadonlySet<string>>(new Set());
/** Error message of the last failed action. */
export const errorMessage = signal<string | null>(null);

/** Runs a lab action, as `kvorum lab` does. Returns false if it has failed, and displays the error. */
export async function runAction(action: ActionName, body: AnyBody = {}): Promise<boolean> {
  const line = formatCommand(action, body);
  pendingActions.value = new Set([...pendingActions.value, line]);
  errorMessage.value = null;
  // Keep the affected member selected, even if it loses leadership.
  const { member, groups } = body as { member?: string; groups?: readonly (readonly string[])[] };
  const name = action === 'remove' ? undefined : (member ?? groups?.[0]?.[0]);
  if (name !== undefined) selected.value = name;
  try {
    await request(`/lab/${action}`, body);
    return true;
  } catch (error) {
    const remedy =
      error instanceof ApiError && error.code === 'login'
        ? 'authentication is enabled; log in on the Keys page'
        : undefined;
    errorMessage.value = `${line}: ${remedy ?? (error as Error).message}`;
    return false;
  } finally {
    pendingActions.value = new Set([...pendingActions.value].filter(other => other !== line));
  }
}
