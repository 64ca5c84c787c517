/** The globals that the build replaces in bundled packages. */
import { realClock } from './real-clock.js';

/** Replaces `Math.random`, which tests stub. comlink makes its message ids from it. */
export function random(): number {
  return realClock.random();
}
