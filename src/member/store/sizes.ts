/** Sizes of the map and the pages of an LMDB environment. */
import type { EnvironmentOptions } from './disk.js';

const GIBIBYTE = 2 ** 30;

/** Large enough for more data than a process can serve with its index in memory. */
const MAP_SIZE_WITHOUT_QUOTA = 256 * GIBIBYTE;

/**
 * The size to which a state's map may grow under a backend quota; a negative number means no quota. Deletions and
 * compactions after the quota alarm need pages, too.
 */
export function mapSizeFor(quotaBytes: number): number {
  if (quotaBytes < 0) return MAP_SIZE_WITHOUT_QUOTA;
  return Math.ceil((quotaBytes * 2) / GIBIBYTE) * GIBIBYTE + 8 * GIBIBYTE;
}

/**
 * Returns the size with which a map starts, under a limit on the address space of the process. Without a limit, a state
 * within the default quota never needs a second map, whose pages would count as resident memory a second time.
 */
export function initialMapBytes(addressSpaceLimit: number): number {
  return Number.isFinite(addressSpaceLimit) ? GIBIBYTE / 4 : 4 * GIBIBYTE;
}

/** Up to this quota pages are small, because tests set quotas that a few large pages would exceed. */
const SMALL_QUOTA_BYTES = GIBIBYTE / 2;
const LARGE_PAGE_BYTES = 16_384;

/**
 * The page size of a new environment, or undefined for the system's; an existing one keeps its own. A value of more
 * than half a page gets whole pages to itself, so in pages of 4 KiB the usual objects of 2 to 5 KB take up to twice
 * their size.
 */
export function pageBytesFor({ what, mapSizeBytes, pageBytes }: EnvironmentOptions): number | undefined {
  if (pageBytes !== undefined) return pageBytes;
  return what === 'state' && mapSizeBytes > mapSizeFor(SMALL_QUOTA_BYTES) ? LARGE_PAGE_BYTES : undefined;
}
