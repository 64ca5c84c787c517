/** Runs the client's tests against other targets than the default ones. */
import { setTargets, type TargetSettings } from './targets.js';

/** Registers the tests of every file in this folder that uses targets. */
export async function repeatClientTests(targets: Readonly<Record<string, TargetSettings>>): Promise<void> {
  setTargets(targets);
  await Promise.all([
    import('./system-lease.test.js'),
    import('./system-lock.test.js'),
    import('./system-production.test.js'),
    import('./system-recipes.test.js'),
    import('./system-results.test.js'),
    import('./system-text.test.js'),
    import('./system-watch.test.js'),
  ]);
}
