/** Key files: their format, and their export from and import into a cluster. */
export { applyImport, checkEntrySizes, type ImportResult } from './apply.js';
export { exportKeys } from './export.js';
export { KEY_FILE_LIMITS, type KeyFile } from './format/entries.js';
export { parseKeyFile } from './format/parse.js';
export { toKeyFile } from './from-object.js';
export { type ImportPlan, type KeyChange, planImport } from './plan.js';
export { KEY_FILE, readKeyFile } from './read.js';
