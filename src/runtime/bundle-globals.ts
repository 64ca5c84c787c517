/**
 * The globals that the build injects into the library and the client, for pure code and bundled packages, which cannot
 * import them. jsdom lacks the text codecs. comlink makes its message ids from `Math.random`, which tests stub.
 */
import { realClock } from './real-clock.js';

const random = (): number => realClock.random();

export { TextDecoder, TextEncoder } from 'node:util';
export { random as 'Math.random' };
