/** A preload module that kills its process before call number KILL_AT_CALL among the main thread's file changes. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { isMainThread } from 'node:worker_threads';

let remaining = Number(process.env.KILL_AT_CALL);
const calls = fs as unknown as Record<string, (...args: unknown[]) => unknown>;

for (const name of isMainThread ? ['mkdirSync', 'renameSync', 'rmSync', 'writeFileSync'] : []) {
  const original = calls[name];
  calls[name] = (...args) => {
    remaining -= 1;
    if (remaining === 0) process.kill(process.pid, 'SIGKILL');
    return original?.(...args);
  };
}
syncBuiltinESMExports();
