/** The library's entry shim, which runs the bundle next to it. */
import { loadBundle } from './code-cache.js';

loadBundle(__filename, module, require)();
