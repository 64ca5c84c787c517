/**
 * Wraps lmdb's addon for Windows. Wine cannot map more of a file than exists, so each data file is extended before it
 * is opened, and mapped in chunks. Files are still opened, shared and synced by the addon's own code.
 */
const { existsSync, statSync, truncateSync } = require('node:fs');
const { join } = require('node:path');

/** Installed only for Windows. */
const ADDON = '@lmdb/lmdb-win32-x64/node.napi.node';
const addon = require(ADDON);

const MDB_REMAP_CHUNKS = 0x400_0000;
/** Limits the size of a store under Wine. The files are sparse. */
const DATA_FILE_BYTES = 64 * 2 ** 20;

/**
 * @param {object} environment
 * @param {[options: { path: string }, flags: number, ...rest: unknown[]]} args
 */
function openExtended(environment, [options, flags, ...rest]) {
  /** @param {object} target */
  const open = target => addon.Env.prototype.open.call(target, options, flags | MDB_REMAP_CHUNKS, ...rest);
  const file = join(options.path, 'data.mdb');
  if (!existsSync(file)) {
    const creator = new addon.Env();
    open(creator);
    creator.close();
  }
  if (statSync(file).size < DATA_FILE_BYTES) truncateSync(file, DATA_FILE_BYTES);
  return open(environment);
}

class Env extends addon.Env {
  /** @param {Parameters<typeof openExtended>[1]} args */
  open(...args) {
    return openExtended(this, args);
  }
}
// src/guard/locked-addon.ts expects all methods on the prototype of the exported class.
const { constructor: _constructor, open: _open, ...methods } = Object.getOwnPropertyDescriptors(addon.Env.prototype);
Object.defineProperties(Env.prototype, methods);

module.exports = { ...Object.fromEntries(Object.getOwnPropertyNames(addon).map(name => [name, addon[name]])), Env };
