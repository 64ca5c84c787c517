/** How large the map and the pages of an LMDB environment are. */
import type { EnvironmentOptions } from './disk.js';

const GIBIBYTE = 2 ** 30;

/**
 * Large enough for more data than a process can serve with its index in memory, and small compared with the 128 TiB
 * that all maps of a process may have together. A map of 64 TiB opens, commits and closes as fast as one of 12 GiB.
 */
const MAP_SIZE_WITHOUT_QUOTA = 256 * GIBIBYTE;

/**
 * The map size for a backend quota; a negative number means no quota. Deletions and compactions after the quota alarm
 * need pages, too.
 */
export function mapSizeFor(quotaBytes: number): number {
  if (quotaBytes < 0) return MAP_SIZE_WITHOUT_QUOTA;
  return Math.ceil((quotaBytes * 2) / GIBIBYTE) * GIBIBYTE + 8 * GIBIBYTE;
}

/** Up to this quota pages are small, because tests set quotas that a few large pages would exceed. */
const SMALL_QUOTA_BYTES = GIBIBYTE / 2;
const LARGE_PAGE_BYTES = 16_384;

/**
 * The page size of a new environment, or undefined for the system's; an existing one keeps its own. A value of more than
 * half a page gets whole pages to itself, so in pages of 4 KiB the usual objects of 2 to 5 KB take up to twice their size.
 */
export function pageBytesFor({ what, mapSizeBytes, pageBytes }: EnvironmentOptions): number | undefined {
  if (pageBytes !== undefined) return pageBytes;
  return what === 'state' && mapSizeBytes > mapSizeFor(SMALL_QUOTA_BYTES) ? LARGE_PAGE_BYTES : undefined;
}
