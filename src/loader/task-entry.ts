/** The entry shim of a task thread, which runs the bundle next to it. */
import { enableCompileCache } from './compile-cache.js';

enableCompileCache();
module.exports = require('./task.bundle.js');
