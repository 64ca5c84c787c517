/** How much of the quota the members' stores use, and how to free space. This module is pure. */
import { formatList } from '../base/prose.js';
import type { CheckpointState } from './responses.js';

/** Share of the quota from which the health assessment warns. */
const WARNING_PERCENT = 80;

/** The sizes of a cluster. Each is optional, because etcd before 3.6 does not report its quota in `Status`. */
export interface SpaceFacts {
  readonly members: readonly {
    readonly name: string;
    /** Size of the store's file, which counts against the quota: etcd's `dbSize`. */
    readonly sizeBytes?: number | null;
  }[];
  /** Each member's quota. Null, 0 or negative if there is none, or if it is unknown. */
  readonly quotaBytes?: number | null;
  readonly checkpoints?: readonly CheckpointState[];
}

/** The share of the quota that the largest store uses. One member above its quota stops the writes of all. */
export interface QuotaUsage {
  readonly sizeBytes: number;
  readonly quotaBytes: number;
  /** Rounded down, and above 100 if the store exceeds the quota. */
  readonly percent: number;
  /** Whether `percent` is 80 or more. */
  readonly isNearlyFull: boolean;
}

/** Returns the usage of the largest store, or undefined without a quota or without any size. */
export function measureQuotaUsage({ members, quotaBytes }: SpaceFacts): QuotaUsage | undefined {
  const sizes = members.flatMap(({ sizeBytes }) => sizeBytes ?? []);
  if (quotaBytes == null || quotaBytes <= 0 || sizes.length === 0) return undefined;
  const sizeBytes = Math.max(...sizes);
  const percent = Math.floor((100 * sizeBytes) / quotaBytes);
  return { sizeBytes, quotaBytes, percent, isNearlyFull: percent >= WARNING_PERCENT };
}

/** Formats a usage as `1.7 GiB of 2 GiB (85%)`. */
export function formatQuotaUsage({ sizeBytes, quotaBytes, percent }: QuotaUsage): string {
  return `${formatSize(sizeBytes)} of ${formatSize(quotaBytes)} (${percent === 0 ? '<1' : percent}%)`;
}

/** Formats bytes as `512 B`, `1.5 KiB` or `120 MiB`. */
export function formatSize(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let [value, unit] = [bytes, 0];
  for (; Math.round(value) >= 1024 && unit < units.length - 1; unit += 1) value /= 1024;
  return `${unit > 0 && value < 100 ? Number(value.toFixed(1)) : Math.round(value)} ${units[unit]}`;
}

/** Returns the names of the checkpoints that keep compactions from freeing space. */
export function listRetainingCheckpoints({ checkpoints = [] }: SpaceFacts): string[] {
  return checkpoints.filter(({ retainsHistory }) => retainsHistory).map(({ name }) => name);
}

/** Returns the steps that free space, as a clause: `run kvorum reclaim to free space`. */
export function describeReclaim(facts: SpaceFacts): string {
  const names = listRetainingCheckpoints(facts);
  const release = `release ${names.length === 1 ? 'checkpoint' : 'checkpoints'} ${formatList(names)}, then `;
  return `${names.length === 0 ? '' : release}run kvorum reclaim to free space`;
}
