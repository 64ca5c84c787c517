/**
 * The entry of a thread that runs members: one at a time, or all members of a cluster (`threads: 'one'`).
 *
 *     a member stops             it closes its store, and the thread can run another member, of any cluster
 *     it crashes or fails        the host ends a dedicated thread with its store open; a shared one closes its files
 *
 * Nothing is committed after a crash or a failure: what is durable is correct, and the rest is lost.
 */
import { isMainThread, parentPort } from 'node:worker_threads';
import * as Comlink from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import { assert } from '../../base/assert.js';
import { conserveAddressSpace } from '../../transport/address-space.js';
import type { ThreadControl } from '../../transport/control.js';
import { classifyFailure } from '../store/damage.js';
import { MemberRun } from './run.js';

/**
 * A thread that uses more memory than this is not pooled, because idle threads do not collect garbage. Counts V8's heap
 * and external buffers.
 */
const POOLED_HEAP_BYTES_MAX = 64 * 1024 * 1024;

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
      if (isClosed || !isShared) return { failure, mustExit: !isClosed };
      return await run.abandon().then(
        () => ({ failure, mustExit: false }),
        error => ({ failure: classifyFailure(error), mustExit: true }),
      );
    },
    isPoolable() {
      const { heapTotal: heapBytes, external: bufferBytes } = process.memoryUsage();
      return heapBytes + bufferBytes <= POOLED_HEAP_BYTES_MAX;
    },
    end: () => process.exit(0),
  };
  Comlink.expose(control, nodeEndpoint(parentPort));
}
