/** What the adapters share for tests on a real etcd: the decision to skip a test, and longer timeouts. */
import { escapeLine } from '../../base/escape.js';
import { findEtcdCommand } from '../../runtime/etcd-variable.js';

/** On etcd, `advance` waits for up to 30 s, and an election takes seconds. */
const EXTRA_TIMEOUT_MS = 60_000;
const TIMER_DELAY_MS_MAX = 2 ** 31 - 1;

export function isOnEtcd(): boolean {
  return findEtcdCommand() !== undefined;
}

/** Returns the timeout on etcd for a test or hook that has `ms` on kvorum. A value that means no timeout is kept. */
export function extendTimeout(ms: number): number {
  return ms > 0 && ms + EXTRA_TIMEOUT_MS <= TIMER_DELAY_MS_MAX ? ms + EXTRA_TIMEOUT_MS : ms;
}

/**
 * Returns the first message in `unsupported`, unless one of `errors` has another cause. Runners copy errors or keep only
 * their text, so the messages are compared.
 */
export function findSkipReason(unsupported: readonly string[], errors: readonly unknown[]): string | undefined {
  const isExplained = (error: unknown): boolean =>
    listMessages(error).some(text => unsupported.some(message => text.includes(message)));
  return unsupported.length > 0 && errors.every(isExplained) ? unsupported[0] : undefined;
}

/** Prints why a test is skipped, for the runners that show no reason. */
export function printSkip(name: string, reason: string): void {
  process.stderr.write(`kvorum: skipped "${escapeLine(name)}": ${reason}\n`);
}

/** Returns the messages of `error` and of its causes. */
function listMessages(error: unknown): string[] {
  const chain = new Set([error]);
  for (const each of chain) chain.add(Object(each).cause);
  return [...chain].map(each => Object(each).message ?? each).filter(text => typeof text === 'string');
}
