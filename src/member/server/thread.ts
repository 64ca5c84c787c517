/**
 * The entry of a thread that runs members: one at a time, or all members of a cluster (`threads: 'one'`).
 *
 *     a member stops             it closes its store, and the thread can run another member, of any cluster
 *     it crashes or fails        a dedicated thread exits and leaves the store; a shared thread closes its files
 *
 * Nothing is committed after a crash or a failure: what is durable is correct, and the rest is lost.
 */
import { isMainThread, parentPort } from 'node:worker_threads';
import * as Comlink from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import { assert } from '../../base/assert.js';
import { conserveAddressSpace } from '../../transport/address-space.js';
import type { RunEnd, ThreadControl } from '../../transport/control.js';
import type { Failure } from '../../transport/failure.js';
import { classifyMemberError } from '../store/damage.js';
import { MemberRun } from './run.js';

/**
 * A thread that uses more memory than this is not kept, because idle threads do not collect garbage. Counts V8's heap
 * and external buffers.
 */
const IDLE_HEAP_BYTES_MAX = 64 * 1024 * 1024;

/** Exposes the thread's control interface to the host via Comlink. The worker's entry point calls it once. */
export function runMemberThread(): void {
  assert(!isMainThread && parentPort !== null, 'this runs in a worker thread');
  conserveAddressSpace();
  const members: Record<number, MemberRun> = {};
  const control: ThreadControl = {
    members,
    async run(number, isShared) {
      const run = new MemberRun(isShared);
      members[number] = run;
      const { isClosed, failure } = await run.ended;
      delete members[number];
      if (isClosed) return { failure, exits: false };
      if (!isShared) return endThread(failure);
      return await run.abandon().then(
        () => ({ failure, exits: false }),
        error => endThread(classifyMemberError(error)),
      );
    },
    isReusable() {
      const { heapTotal: heapBytes, external: bufferBytes } = process.memoryUsage();
      return heapBytes + bufferBytes <= IDLE_HEAP_BYTES_MAX;
    },
    end: () => process.exit(0),
  };
  Comlink.expose(control, nodeEndpoint(parentPort));
}

/** Exits the thread once the responses to the host's calls are sent, including the one that this function returns. */
function endThread(failure: Failure | undefined): RunEnd {
  setImmediate(() => process.exit(0));
  return { failure, exits: true };
}
