/**
 * The results of one endpoint's health checks. endpoint/health.ts counts them, health-families.ts shows them.
 */

export type CheckType = 'livez' | 'readyz';

/** The results of one check. */
interface CheckCounts {
  readonly type: CheckType;
  readonly name: string;
  healthy: boolean;
  successes: number;
  errors: number;
}

export class HealthCounts {
  /** How often /health reported true. */
  successes = 0;
  failures = 0;
  readonly #checks = new Map<string, CheckCounts>();

  checked(type: CheckType, name: string, healthy: boolean): void {
    const key = `${type} ${name}`;
    const counts = this.#checks.get(key) ?? { type, name, healthy, successes: 0, errors: 0 };
    this.#checks.set(key, counts);
    counts.healthy = healthy;
    if (healthy) counts.successes += 1;
    else counts.errors += 1;
  }

  /** The checks that have run. */
  checks(): CheckCounts[] {
    return [...this.#checks.values()];
  }
}
