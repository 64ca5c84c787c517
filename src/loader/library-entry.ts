/** Stands in the place of the library, and runs the bundled file beside it. */
import { loadBundle } from './code-cache.js';

loadBundle(__filename, module, require)();
