/**
 * The limit on the virtual memory of this process (`ulimit -v`), which threads and LMDB's maps count against. Only
 * Linux enforces and reports one.
 */

import { avoidWebAssembly } from '../base/crc32c.js';
import { platform } from '../runtime/platform.js';
import { readMemoryBytes, readSoftLimit } from '../runtime/proc.js';

const GIBIBYTE = 2 ** 30;
/** The address space that maps leave for the heaps and buffers of the process. */
const RESERVE_BYTES = GIBIBYTE / 4;

/** The address space of Node.js itself, and of a member's thread with its rings and its first two maps, as measured. */
const MAIN_THREAD_BYTES = GIBIBYTE;
const MEMBER_THREAD_BYTES = 1.25 * GIBIBYTE;
/** The lowest limit that an error advises. Three members can be forked and defragmented within it. */
const ADVISED_GIBIBYTES_MIN = 16;
/** Below this limit, the 10 GiB that WebAssembly reserves in each thread would be missing for the maps. */
const WEB_ASSEMBLY_LIMIT_BYTES_MIN = 128 * GIBIBYTE;

let knownLimitBytes: number | undefined;

/** Returns the limit as it was at the first call; Infinity if there is none. */
export function addressSpaceLimit(): number {
  if (!platform.hasProcFileSystem) return Number.POSITIVE_INFINITY;
  knownLimitBytes ??= readSoftLimit('Max address space') ?? Number.POSITIVE_INFINITY;
  return knownLimitBytes;
}

/** Under a low limit, leaves the address space to the maps. To be called when a thread starts. */
export function conserveAddressSpace(): void {
  if (addressSpaceLimit() < WEB_ASSEMBLY_LIMIT_BYTES_MIN) avoidWebAssembly();
}

/** Returns the reason why the process cannot map `bytes` more, with the remedy; undefined if it can. */
export function addressSpaceShortage(bytes: number): string | undefined {
  const limit = addressSpaceLimit();
  if (limit === Number.POSITIVE_INFINITY) return undefined;
  const used = readMemoryBytes('self', 'VmSize') ?? 0;
  const needed = used + bytes + RESERVE_BYTES;
  return needed <= limit ? undefined : shortageText(limit, needed);
}

/** Returns the reason why the process cannot have `threads` member threads, with the remedy; undefined if it can. */
export function memberThreadShortage(threads: number): string | undefined {
  const limit = addressSpaceLimit();
  const needed = MAIN_THREAD_BYTES + threads * MEMBER_THREAD_BYTES;
  return needed <= limit ? undefined : shortageText(limit, needed);
}

/** `needed` covers only the step that has failed, so the advice leaves room for the other members. */
function shortageText(limit: number, needed: number): string {
  const advised = Math.max(Math.ceil((2 * needed) / GIBIBYTE), ADVISED_GIBIBYTES_MIN);
  return `virtual memory is limited to ${(limit / GIBIBYTE).toFixed(1)} GiB; raise the limit (ulimit -v) to ${advised} GiB`;
}
