#!/usr/bin/env node
/** Stands in the place of the command and of the members' entry, and runs the bundled file beside it. */
import { runBundle } from './code-cache.js';

runBundle(__filename.replace(/\.js$/, '.bundle.js'));
