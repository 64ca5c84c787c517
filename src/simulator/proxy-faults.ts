/** The random faults of a proxy. */
import type { Prng } from '../base/prng.js';
import type { TestProxy } from '../host/cluster/test-cluster.js';
import type { FaultSource } from './fault-schedule.js';

const GAP_MS_MAX = 10_000;
const DELAY_MS_MAX = 1_000;

/** Returns a source of cuts and delays of `proxy`, half of which end with a reset. */
export function createProxyFaults(proxy: TestProxy, prng: Prng): FaultSource {
  return {
    gapMsMax: GAP_MS_MAX,
    begin() {
      if (prng.nextBelow(2) === 0) proxy.cut();
      else proxy.delay(1 + prng.nextBelow(DELAY_MS_MAX));
      return () => {
        // A reset discards the responses that are held, so that writes fail although they were applied.
        if (prng.nextBelow(2) === 0) proxy.reset();
        proxy.heal();
      };
    },
  };
}
