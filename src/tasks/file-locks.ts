/** Locks files for a host that is a worker (host/data/file-lock.ts). */
import type { MessagePort } from 'node:worker_threads';
import { lockOpenFile } from '../runtime/system-calls.js';
import { LoadingLock } from '../transport/loading-lock.js';

/** Responds to each descriptor with a LockResult. The response is in the port when the host's grant ends. */
export function serveFileLocks(port: MessagePort, loadingMemory: SharedArrayBuffer): void {
  const loading = new LoadingLock(loadingMemory);
  port.on('message', descriptor => loading.hold(() => port.postMessage(lockOpenFile(descriptor))));
}
