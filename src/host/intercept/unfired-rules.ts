/**
 * The rules of a cluster that must still fire. All fixtures and `kvorum exec` fail with the message from here.
 *
 * A rule need not fire once its own `remove` is called, or it has kept `advance` from renewing leases. A rule that ends
 * in any other way stays listed: tests heal as a matter of routine, which says nothing about one rule.
 */
import { formatRule } from './format.js';
import { NearMisses } from './near-misses.js';
import type { RequestSummary } from './request.js';
import type { InjectedRule } from './rule.js';

/** Maximum number of rules in a message. */
const LISTED_MAX = 10;

const REMEDY =
  "Correct the rule, or wait for it with rule.triggered or the lab's triggered. If it need not fire, remove it with " +
  "rule.remove() or the lab's remove-rule. A rule that heal, reset, clear-rules or using ends must still have fired.";

export class UnfiredRules {
  readonly #rules = new Map<InjectedRule, NearMisses>();

  add(rule: InjectedRule): void {
    this.#rules.set(rule, new NearMisses(rule.options));
  }

  /** Forgets `rule` if it no longer has to fire. */
  update(rule: InjectedRule): void {
    if (!rule.isExpected) this.#rules.delete(rule);
  }

  /** Notes a request that has been offered to `rules`, of which `taker` has claimed it. */
  observe(
    rules: readonly InjectedRule[],
    request: RequestSummary,
    proxy: string | undefined,
    taker: InjectedRule | undefined,
  ): void {
    for (const rule of rules) {
      if (rule.isExpected) this.#rules.get(rule)?.add(request, proxy, rule.explainMiss(request, proxy, taker));
    }
  }

  /** Returns the message for the rules with these ids, by default all, or an empty string if none of them must fire. */
  describe(ids?: ReadonlySet<number>, remedy = REMEDY): string {
    const unfired = [...this.#rules].filter(([rule]) => rule.isExpected && (ids?.has(rule.id) ?? true));
    if (unfired.length === 0) return '';
    const lines = unfired
      .slice(0, LISTED_MAX)
      .flatMap(([{ id, options }, misses]) => [
        `rule ${id} has never fired: ${formatRule(options)}`,
        ...misses.describe().map(line => `  ${line}`),
      ]);
    if (unfired.length > LISTED_MAX) lines.push(`${unfired.length - LISTED_MAX} more rules have never fired.`);
    return [...lines, remedy].join('\n');
  }

  /** Like `describe`, and forgets those rules, so that each fails one test at most. */
  take(ids?: ReadonlySet<number>, remedy?: string): string {
    const message = this.describe(ids, remedy);
    for (const rule of this.#rules.keys()) if (ids?.has(rule.id) ?? true) this.#rules.delete(rule);
    return message;
  }
}
