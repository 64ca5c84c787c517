/** Locks and syncs files for a host that is a worker (host/data/file-lock.ts). */
import type { MessagePort } from 'node:worker_threads';
import { callMacosSync, type SyncMode } from '../runtime/file-sync.js';
import { lockOpenFile } from '../runtime/system-calls.js';
import { LoadingLock } from '../transport/loading-lock.js';

/** Responds to each call with its result. The response is in the port when the host's grant ends. */
export function serveFileLocks(port: MessagePort, loadingMemory: SharedArrayBuffer): void {
  const loading = new LoadingLock(loadingMemory);
  port.on('message', ([call, descriptor]: ['lock' | SyncMode, number]) =>
    loading.hold(() => port.postMessage(call === 'lock' ? lockOpenFile(descriptor) : callMacosSync(descriptor, call))),
  );
}
