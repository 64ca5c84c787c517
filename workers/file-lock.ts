/** Entry point of the thread that locks files for a host in a worker. See src/host/data/file-lock.ts. */
import { workerData } from 'node:worker_threads';
import { serveFileLocks } from '../src/tasks/file-locks.js';

serveFileLocks(workerData.port, workerData.loadingMemory);
