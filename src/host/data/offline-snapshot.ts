/**
 * Writes the snapshot of a stopped cluster, from temporary copies of its members.
 *
 * An acknowledged write is in the logs of a majority, so the most recent log of any majority has it (I4, I6). That log
 * is applied to its own state, or to that of another member if its own is damaged.
 *
 * A member that does not open is salvaged (tasks/salvage-member.ts). Its data may then be the most recent ones, but its
 * new log never counts toward that majority.
 *
 * The members are copied because opening one writes to its files. The log is applied to its end, because the commit
 * index on disk can be behind the acknowledged writes. The effects stay in memory, because a failing LMDB commit may be
 * the reason why the cluster is down.
 */
import { resolve } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { classifySystemError, relocateFailure } from '../../transport/failure.js';
import type { ExportedMember, ExportTask, InspectedMember, LogEnd, StoredMember } from '../../transport/tasks.js';
import { runTask } from '../tasks.js';
import { DataDirectory } from './directory.js';
import { copyMembers, type MemberCopy, rejectIfFull } from './offline-members.js';
import { checkAccess, describeDamage, RESTORE_REMEDY } from './remedies.js';
import { compareLogs, hasEntriesBeyond, isCertain } from './stopped-cluster.js';
import { temporaryPath } from './temporary.js';

/** A snapshot that was written. */
interface OfflineSnapshot {
  readonly revision: number;
  /** One line for each damaged member. */
  readonly warnings: readonly string[];
  /** Why the snapshot may lack acknowledged writes; undefined if it cannot. */
  readonly staleReason: string | undefined;
}

type OutputPaths = Pick<ExportTask, 'path' | 'partPath'>;

/** A log that opens, in a copy or in the member that was salvaged from it. */
interface Source {
  readonly copy: MemberCopy;
  readonly member: StoredMember;
  readonly log: LogEnd;
  readonly isSalvaged: boolean;
  /** Undefined if the state is damaged. */
  appliedIndex: number | undefined;
}

/**
 * Writes the data in `dataDirs` to `partPath`, which the caller may rename to `path`. `dataDirs` are the cluster's
 * directory, or those of `kvorum-etcd` processes. Rejects with StartError.
 */
export async function writeOfflineSnapshot(
  dataDirs: readonly string[],
  { path, partPath }: OutputPaths,
): Promise<OfflineSnapshot> {
  const scratch = DataDirectory.lock(temporaryPath(), { ephemeral: true });
  try {
    const copies = await copyMembers(dataDirs, scratch.path);
    const sources: Source[] = [];
    for (const copy of copies) sources.push(...(await findSources(copy)));
    const saved = await exportNewest(sources, { path, partPath: resolve(partPath) });
    const damaged = copies.flatMap(({ original, member, damage }) =>
      damage === undefined
        ? []
        : { name: member.name, damage: relocateFailure(damage, member.directory, original.directory) },
    );
    const warnings = damaged.map(describeDamage);
    if (saved === undefined) {
      checkAccess(`cannot save ${path}`, damaged);
      const causes = [`cannot save ${path}: no member has a readable store`, ...warnings];
      throw new StartError('KVORUM_DATA_DIR_CORRUPT', [...causes, RESTORE_REMEDY].join('; '));
    }
    const staleReason = saved.failure ?? describeUnusedLog(saved, sources) ?? describeMinority(saved, sources);
    return { revision: saved.revision, warnings, staleReason };
  } finally {
    scratch.close();
  }
}

async function findSources(copy: MemberCopy): Promise<Source[]> {
  // In the copy, a file that could not be read would seem absent.
  const own = copy.damage?.kind === 'inaccessible' ? [] : await inspect(copy, copy.member);
  if (own[0]?.appliedIndex !== undefined) return own;
  const salvaged = await salvage(copy);
  // A log that ends before its own state has lost entries.
  return [...own.filter(({ log }) => log.lastIndex >= (salvaged[0]?.appliedIndex ?? 0)), ...salvaged];
}

/** Returns the log of `member` if it opens, and records any damage in `copy`. */
async function inspect(copy: MemberCopy, member: StoredMember): Promise<Source[]> {
  const found = await runTask('inspectMember', member).catch((error): InspectedMember => {
    rejectIfFull(error, copy.original);
    return { damage: classifySystemError(error) };
  });
  const source = { copy, member, isSalvaged: member !== copy.member };
  if (!('damage' in found)) return [{ ...source, log: found, appliedIndex: found.appliedIndex }];
  copy.damage ??= found.damage;
  return found.log === undefined ? [] : [{ ...source, log: found.log, appliedIndex: undefined }];
}

async function salvage(copy: MemberCopy): Promise<Source[]> {
  const { member, original } = copy;
  const target = `${member.directory}.salvaged`;
  const task = { member, initialMembers: original.initialMembers, target };
  const id = await runTask('salvageMember', task).catch(error => {
    rejectIfFull(error, original);
    throw error;
  });
  return id === undefined ? [] : await inspect(copy, { ...member, id, directory: target });
}

/** Writes the file from the best source. If the export finds damage, it adds the salvaged member to `sources`. */
async function exportNewest(sources: Source[], paths: OutputPaths): Promise<ExportedMember | undefined> {
  for (;;) {
    sources.sort((a, b) => compareLogs(b.log, a.log) || (b.appliedIndex ?? 0) - (a.appliedIndex ?? 0));
    const usable = sources.filter(({ appliedIndex, log }) => appliedIndex !== undefined && log.lastIndex > 0);
    // Replaying a whole log in memory is the last resort.
    const source = usable.find(({ isSalvaged, appliedIndex }) => !isSalvaged || appliedIndex !== 0) ?? usable[0];
    if (source === undefined) return undefined;
    const newerLogs = sources.filter(({ log }) => compareLogs(log, source.log) > 0).map(({ member }) => member);
    const saved = await runTask('exportMember', { member: source.member, newerLogs, ...paths });
    if (!('damage' in saved)) return saved;
    source.appliedIndex = undefined;
    source.copy.damage ??= saved.damage;
    if (!source.isSalvaged) sources.push(...(await salvage(source.copy)));
  }
}

function describeMinority(saved: ExportedMember, sources: readonly Source[]): string | undefined {
  const { voterIds } = saved;
  const complete = sources.filter(({ isSalvaged, log }) => !isSalvaged && isCertain(log, saved));
  const read = voterIds.filter(id => complete.some(({ member }) => member.id === id));
  if (read.length > voterIds.length / 2) return undefined;
  return `only ${read.length} of ${voterIds.length} voters have a complete log in the given directories`;
}

function describeUnusedLog(saved: ExportedMember, sources: readonly Source[]): string | undefined {
  const newer = sources.find(({ log }) => hasEntriesBeyond(log, saved));
  return newer && `the log of member ${newer.member.name} has further entries, which do not continue the saved state`;
}
