/**
 * Counts the events that a seeded test exists for, such as a login or an installed snapshot. A generator that no longer
 * reaches them violates no property, so without the counts the test would pass and check nothing.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { hasCiSeeds, hasExplicitSeeds } from './seeds.js';

/** Events that must happen at least once, or the minimum count of each event. */
export type RequiredEvents<Name extends string = string> = readonly Name[] | Readonly<Partial<Record<Name, number>>>;

/** The number of times that each event has happened. */
export class EventCounts<Name extends string = string> extends Map<Name, number> {
  count(event: Name, times = 1): void {
    this.set(event, (this.get(event) ?? 0) + times);
  }

  countAll(counts: Iterable<readonly [Name, number]>): void {
    for (const [event, times] of counts) this.count(event, times);
  }

  /** Returns the events that have not reached their minimum. */
  listMissing(required: RequiredEvents<Name>): Name[] {
    const minimums = Array.isArray(required) ? required.map(name => [name, 1]) : Object.entries(required);
    // Negated, so that a count of NaN is missing too.
    return minimums.filter(([name, minimum]) => !((this.get(name) ?? 0) >= minimum)).map(([name]) => name);
  }

  override toString(): string {
    return [...this].map(([event, count]) => `${event}: ${count}`).join(', ');
  }
}

/**
 * Returns counts that are checked when `t` ends, unless SEEDS names a seed or a range. Call it after the test has
 * registered its cleanup, because node:test runs no further hook after a failed one.
 *
 * @param common - Events that are required in every tier and in the soak.
 * @param rare - Events that are required only with the fixed seeds of the integration tier.
 */
export function requireEvents(t: TestContext, common: RequiredEvents, rare: RequiredEvents = []): EventCounts {
  const events = new EventCounts();
  t.after(() => {
    t.diagnostic(String(events));
    if (hasExplicitSeeds) return;
    const missing = [...events.listMissing(common), ...(hasCiSeeds ? events.listMissing(rare) : [])];
    assert.ok(missing.length === 0, `these required events are missing or too rare: ${missing.join(', ')}`);
  });
  return events;
}
