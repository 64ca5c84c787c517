/** An imitated terminal for the tests of the progress line. */
import type { TestContext } from 'node:test';
import { realClock } from '../../src/runtime/real-clock.js';

/** Replaces standard error and the clock. `shown` collects each drawn line; an empty one has cleared the line. */
export function imitateTerminal(t: TestContext) {
  const shown: string[] = [];
  const write = (text: string) => shown.push(text.replace('\r\x1b[K', ''));
  const terminal = { isTTY: true, columns: 120, nowMs: 0, shown, write };
  t.mock.getter(process, 'stderr', () => terminal);
  t.mock.method(realClock, 'nowMs', () => terminal.nowMs);
  return terminal;
}
