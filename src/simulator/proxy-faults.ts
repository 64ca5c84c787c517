/**
 * The random faults of a proxy with `simulate({ faults: true })`, one after the other.
 *
 * They have their own random source, and begin when the scenario opens the proxy. Opening one therefore does not
 * shift the random numbers of the cluster's faults.
 */
import type { Prng } from '../base/prng.js';
import type { TestProxy } from '../host/cluster/test-cluster.js';
import type { FaultInjector } from './fault-injector.js';

const GAP_MS_MAX = 10_000;
const FAULT_MS_MAX = 6_000;
const DELAY_MS_MAX = 1_000;

/** Schedules the next fault of `proxy`. The end of each fault schedules another. */
export function scheduleProxyFaults(proxy: TestProxy, injector: FaultInjector, prng: Prng): void {
  const after = (delayMs: number, action: () => void): void => injector.after(delayMs, () => proxy.closed || action());
  after(prng.nextBelow(GAP_MS_MAX), () => {
    if (prng.nextBelow(2) === 0) proxy.cut();
    else proxy.delay(1 + prng.nextBelow(DELAY_MS_MAX));
    after(prng.nextBelow(FAULT_MS_MAX), () => {
      // A reset discards the responses that are held, so that writes fail although they were applied.
      if (prng.nextBelow(2) === 0) proxy.reset();
      proxy.heal();
      scheduleProxyFaults(proxy, injector, prng);
    });
  });
}
