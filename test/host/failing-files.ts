/**
 * A preload that makes calls of node:fs fail in every thread of a process. LMDB's own calls are not affected.
 *
 * With `NO_SYNC=directories` or `NO_SYNC=all`, those syncs fail with EINVAL. Without it, the countdown that
 * start-sweep.ts shares with its threads selects one call on a path below `FAULTY_ROOT`, which fails with EIO.
 */

export const FAILING_FILES_PRELOAD = `
const fs = require('node:fs');
const threads = require('node:worker_threads');
// kvorum keeps preloads out of its threads.
threads.Worker = class extends threads.Worker {
  constructor(entry, options) {
    super(entry, { ...options, execArgv: ['--require', __filename] });
  }
};
const { NO_SYNC, FAULTY_ROOT } = process.env;
const paths = new Map();
const onPaths = 'access copyFile lstat mkdir open readdir readFile rename rm stat writeFile'.split(' ');
const onDescriptors = 'close fdatasync fstat fsync ftruncate read write writev'.split(' ');
for (const syscall of [...onPaths, ...onDescriptors]) {
  const original = fs[syscall + 'Sync'];
  fs[syscall + 'Sync'] = (target, ...rest) => {
    const fail = (code, path) => {
      const message = code + ': injected, ' + syscall + (path ? " '" + path + "'" : '');
      throw Object.assign(new Error(message), { code, syscall }, path && { path });
    };
    if (syscall.endsWith('sync') && NO_SYNC && (NO_SYNC === 'all' || fs.fstatSync(target).isDirectory())) fail('EINVAL');
    const isBelowRoot = FAULTY_ROOT && String(paths.get(target) ?? target).startsWith(FAULTY_ROOT);
    if (syscall === 'close') paths.delete(target);
    const countdown = threads.getEnvironmentData('countdown');
    if (isBelowRoot && countdown && Atomics.sub(countdown, 0, 1) === 1) fail('EIO', typeof target === 'string' && target);
    const result = original(target, ...rest);
    if (syscall === 'open') paths.set(result, target);
    return result;
  };
}
require('node:module').syncBuiltinESMExports();
`;
