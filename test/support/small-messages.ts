/**
 * Lowers the maximum size of a ring's message from 512 MiB to 4 MiB, in this thread and in the threads that it starts.
 * The limits of responses, watches and stored records derive from it. This must be the first import of a test file.
 */
import { setEnvironmentData } from 'node:worker_threads';

setEnvironmentData('kvorum: message bytes max', 4 << 20);
