#!/usr/bin/env node
/** Stands in the place of the library, the command and the members' entry, and runs the bundled file beside it. */
import { runBundle } from './code-cache.js';

runBundle(__filename.replace(/\.js$/, '.bundle.js'), module, require);
