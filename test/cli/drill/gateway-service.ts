/** A service that registers itself and follows config/. gateway.ts describes its argument. */
import { follow, register, repeat } from './gateway.js';

await Promise.all([repeat(register), repeat(follow)]);
