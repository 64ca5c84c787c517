/** Rebuilds members in the data directories of a stopped cluster: `kvorum member replace` and `kvorum member recover`. */
import { existsSync, lchownSync, lstatSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { formatList } from '../../base/prose.js';
import { StartError } from '../../base/start-error.js';
import { pathExists } from '../../runtime/file-errors.js';
import { classifySystemError, relocateFailure } from '../../transport/failure.js';
import type { DamagedMember, IntactMember, LogEnd, MembershipChange, StoredMember } from '../../transport/tasks.js';
import { idToHex } from '../../wire/ids.js';
import { runTask } from '../tasks.js';
import { type ClusterDescription, currentMembers, findStoredMember, memberFolderName } from './description.js';
import { COPY_FILE, DESCRIPTION_FILE } from './description-file.js';
import type { DataDirectory } from './directory.js';
import { describeLostChange, findLostChanges } from './lost-membership.js';
import { copyMemberFiles } from './member-copy.js';
import { clearStaging, installStaging } from './member-directory.js';
import { type MigrationLog, migrateMembers, needsMigration } from './migration.js';
import {
  checkAccess,
  describeDamage,
  RESTORE_REMEDY,
  type ReportedMember,
  recoverCommand,
  rejoinRemedy,
  rescueRemedy,
  saveRemedy,
} from './remedies.js';
import { withSalvagedCopy } from './salvaged-copy.js';

/** A member and the path of its files. */
interface LocatedMember {
  readonly name: string;
  /** In hexadecimal. */
  readonly id: string;
  readonly directory: DataDirectory;
}

/** A member that was rebuilt. */
export interface RebuiltMember {
  readonly name: string;
  /** The name of the member whose data it has now. */
  readonly source: string;
  /** Undefined if its directory was missing. */
  readonly previousFiles: string | undefined;
}

/** The members that were rebuilt, and one line for each loss or membership change. */
export interface RebuildResult {
  readonly rebuilt: readonly RebuiltMember[];
  readonly warnings: readonly string[];
}

type Survivor = IntactMember & { readonly member: LocatedMember };
type Damaged = DamagedMember & { readonly member: LocatedMember };
/** A member whose files open, but which would die after its start. */
type Failing = Damaged & { readonly opens: true; readonly log: LogEnd };
type Inspection = Survivor | Damaged | Failing;

export class StoppedCluster {
  readonly members: readonly LocatedMember[];
  #description: ClusterDescription;
  readonly #directories: readonly DataDirectory[];
  readonly #log: MigrationLog;

  /** `directories` are locked: the cluster's directory, or one for each `kvorum-etcd` process. Throws StartError. */
  constructor(directories: readonly DataDirectory[], log: MigrationLog) {
    const described = directories.map(directory => ({ directory, description: directory.describe() }));
    const [description] = described
      .flatMap(({ description: each }) => each ?? [])
      .sort((a, b) => (b.membersIndex ?? 0) - (a.membersIndex ?? 0));
    if (description === undefined) {
      const remedy =
        "name the cluster's --data-dir; if cluster.json is missing or damaged, start the cluster once first";
      throw mismatchError(`${directories.map(({ path }) => path).join(', ')} has no cluster.json; ${remedy}`);
    }
    const other = described.find(each => (each.description ?? description).clusterId !== description.clusterId);
    if (other !== undefined)
      throw mismatchError(`${other.directory.path} belongs to another cluster; drop that --data-dir`);
    this.members = currentMembers(description).map(({ id, name }) => {
      const found = described.find(({ directory: { path }, description: own }) =>
        own === undefined
          ? pathExists(join(path, memberFolderName(name))) || basename(path) === `${name}.etcd`
          : (findStoredMember(own, own.standsFor)?.id ?? id) === id,
      );
      if (found === undefined)
        throw mismatchError(`member ${name} has a separate data directory; add it with --data-dir`);
      // A peer may know the member only by a later name than that of its folder.
      return { id, name: found.description?.standsFor ?? name, directory: found.directory };
    });
    this.#description = description;
    this.#directories = directories;
    this.#log = log;
  }

  /** Rebuilds one member. Rejects with StartError unless the others are a majority, so that no write can be lost. */
  async replace(member: LocatedMember): Promise<RebuildResult> {
    const others = await this.#verify(this.members.filter(other => other !== member));
    const { survivors, damages } = classify(others);
    if (haveQuorum(survivors)) return { rebuilt: await this.#rebuild([member], survivors), warnings: [] };
    checkAccess(`cannot replace member ${member.name}`, listDamaged(others));
    const [best] = survivors;
    const uncertain = survivors.filter(each => !isCertain(each, best as Survivor));
    const causes = [...damages, ...uncertain.map(each => `member ${each.member.name} may have lost its last entries`)];
    const problem = `cannot replace member ${member.name}: the other members have no quorum without it`;
    throw new StartError('KVORUM_NO_LEADER', [problem, ...causes, ...this.#listRemedies(others)].join('; '));
  }

  /**
   * Rebuilds every member except `retained`; if that is empty, every damaged member. Writes that only the rebuilt
   * members had are lost, but the cluster keeps its members. If the only member is retained and damaged, it is rebuilt
   * from its readable files. Rejects with StartError.
   */
  async recover(retained: readonly LocatedMember[]): Promise<RebuildResult> {
    const candidates = await this.#verify(retained.length > 0 ? retained : this.members);
    const { survivors, damages } = classify(candidates);
    if (retained.length > 0 || !haveQuorum(survivors)) checkAccess('no member was rebuilt', listDamaged(candidates));
    const [only] = this.members.length === 1 && retained.length === 1 ? candidates : [];
    if (only !== undefined && 'damage' in only) return await this.#salvage(only);
    // Unless the operator has chosen the members, writes that a snapshot may still save are not discarded.
    const hasUnsavedWrites = candidates.some(
      each =>
        hasReadableLog(each) &&
        (isFailing(each) || !haveQuorum(survivors)) &&
        survivors.every(other => hasEntriesBeyond(each.log, other)),
    );
    if (hasUnsavedWrites) {
      const causes = ['no member was rebuilt', ...damages, ...this.#listRemedies(candidates)];
      throw new StartError('KVORUM_DATA_DIR_CORRUPT', causes.join('; '));
    }
    if (survivors.length < Math.max(1, retained.length)) {
      const remedy = retained.length > 0 ? 'name only intact members, or none' : this.#rescueRemedy;
      throw new StartError('KVORUM_DATA_DIR_CORRUPT', [...damages, remedy].join('; '));
    }
    const targets = this.members.filter(member => !survivors.some(each => each.member === member));
    if (targets.length === 0) return { rebuilt: [], warnings: [] };
    const source = survivors[0] as Survivor;
    const { id, name } = source.member;
    if (![...source.members.map(member => member.id), ...source.removedIds].map(idToHex).includes(id)) {
      const cause = `member ${name} has never received the cluster's data`;
      throw new StartError('KVORUM_DATA_DIR_CORRUPT', `${cause}; name another member, ${RESTORE_REMEDY}`);
    }
    const discarded =
      retained.length > 0 ? await this.#inspectDiscarded(targets) : candidates.filter(each => 'damage' in each);
    const removedIds = discarded.flatMap(each => ('damage' in each ? [] : each.removedIds));
    const changes = findLostChanges(this.#description, id, source, removedIds);
    this.#recordMembership(source, changes);
    return {
      rebuilt: await this.#rebuild(targets, survivors, changes),
      warnings: [
        ...discarded.flatMap(each => describeLoss(each, survivors) ?? []),
        ...changes.map(change => describeLostChange(change, name)),
      ],
    };
  }

  get #dataDirs(): string[] {
    return this.#directories.map(({ path }) => path);
  }

  get #rescueRemedy(): string {
    return rescueRemedy(
      this.#dataDirs,
      this.members.map(({ name }) => name),
    );
  }

  /** Rebuilds the only member from its own readable files. */
  async #salvage({ member, damage }: Damaged): Promise<RebuildResult> {
    const cause = describeDamage({ name: member.name, damage });
    const result = await withSalvagedCopy(member.directory.path, async (files, content) => {
      const source = { ...content, member };
      const changes = findLostChanges(this.#description, member.id, source, []);
      this.#recordMembership(source, changes);
      member.directory.upgradeFormatVersion();
      const rebuilt = await this.#rebuild([member], [source], changes, files);
      return {
        rebuilt: rebuilt.map(each => ({ ...each, source: 'its readable files' })),
        warnings: [
          `${cause}; any writes after log index ${content.lastIndex} are lost`,
          ...changes.map(change => describeLostChange(change, member.name)),
        ],
      };
    });
    if (result !== undefined) return result;
    const causes = ['no member was rebuilt', cause, rescueRemedy(this.#dataDirs)];
    throw new StartError('KVORUM_DATA_DIR_CORRUPT', causes.join('; '));
  }

  async #inspect(members: readonly LocatedMember[]): Promise<Inspection[]> {
    const found: Inspection[] = [];
    for (const member of members)
      found.push({ ...(await runTask('inspectMember', this.#toStoredMember(member))), member });
    return found;
  }

  /** Like `#inspect`, but a member that would die after its start counts as damaged. Its copies would die too. */
  async #verify(members: readonly LocatedMember[]): Promise<Inspection[]> {
    const older = members.map(member => this.#toStoredMember(member)).filter(needsMigration);
    await migrateMembers({ directories: this.#directories, members: older, log: this.#log });
    if (older.length > 0) this.#inheritOwners();
    const found: Inspection[] = [];
    for (const each of await this.#inspect(members)) found.push('damage' in each ? each : await this.#replayCopy(each));
    return found;
  }

  async #replayCopy(survivor: Survivor): Promise<Inspection> {
    const { member } = survivor;
    const stored = this.#toStoredMember(member);
    const directory = clearStaging(stored.directory);
    try {
      copyMemberFiles(stored.directory, directory);
      const failure = await runTask('verifyMember', { ...stored, directory });
      if (failure === undefined) return survivor;
      return { member, damage: relocateFailure(failure, directory, stored.directory), log: survivor, opens: true };
    } catch (cause) {
      const message = `cannot verify a copy of member ${member.name}: ${(cause as Error).message}`;
      throw new StartError('KVORUM_FILE_ACCESS', message, { cause });
    } finally {
      clearStaging(stored.directory);
    }
  }

  /** Returns the ways to continue if a rebuild from the intact members would lose writes. */
  #listRemedies(found: readonly Inspection[]): string[] {
    const dataDirs = this.#dataDirs;
    const intact = classify(found).survivors.map(({ member }) => member.name);
    if (intact.length === 0) return [found.some(isFailing) ? saveRemedy(dataDirs) : this.#rescueRemedy];
    const recover = `to keep only the data of ${formatList(intact)}, run: ${recoverCommand(intact, dataDirs)}`;
    return found.some(hasReadableLog) ? [saveRemedy(dataDirs), recover] : [recover];
  }

  /** Inspects members that the operator has chosen to rebuild. No error in their files prevents that. */
  async #inspectDiscarded(members: readonly LocatedMember[]): Promise<Inspection[]> {
    const found: Inspection[] = [];
    for (const member of members) {
      found.push(...(await this.#inspect([member]).catch(error => [{ damage: classifySystemError(error), member }])));
    }
    return found;
  }

  /**
   * Gives every directory the membership that the log of `source` has after `changes`. A host ignores member tables
   * below `membersIndex`, so that index must be in the log, and not before a change.
   */
  #recordMembership(source: Survivor, changes: readonly MembershipChange[]): void {
    const { membersIndex, peers, removed = [] } = this.#description;
    if (membersIndex === undefined && changes.length === 0) return;
    const removals = changes.flatMap(({ kind, member }) => (kind === 'remove' ? idToHex(member.id) : []));
    const end = source.lastIndex + changes.length;
    const membership = {
      ...(peers && { peers }),
      removed: [...new Set([...removed, ...removals])],
      membersIndex: changes.length > 0 ? end : Math.min(membersIndex ?? end, end),
    };
    this.#description = { ...this.#description, ...membership };
    for (const directory of this.#directories) {
      const own = directory.describe();
      if (own !== undefined) directory.record({ ...own, ...membership });
    }
  }

  async #rebuild(
    members: readonly LocatedMember[],
    survivors: readonly Survivor[],
    changes: readonly MembershipChange[] = [],
    sourceFiles = this.#toStoredMember((survivors[0] as Survivor).member),
  ): Promise<RebuiltMember[]> {
    const source = (survivors[0] as Survivor).member;
    const term = Math.max(1, ...survivors.map(each => each.term)) + (changes.length > 0 ? 1 : 0);
    const stored = members.map(member => this.#toStoredMember(member));
    // A member whose directory is missing after a kill must not start empty.
    for (const { name, directory } of this.members) {
      const own = directory.describe();
      if (own?.complete === true) continue;
      const standsFor = this.#description.standsFor === undefined ? {} : { standsFor: name };
      directory.record({ ...this.#description, complete: true, ...standsFor });
    }
    this.#checkOwned();
    try {
      const targets = stored.map(({ id, directory }) => ({ id, directory: clearStaging(directory) }));
      await runTask('rebuildMembers', { source: sourceFiles, targets, changes, term });
      this.#checkOwned();
      return stored.map(({ name, directory }) => ({
        name,
        source: source.name,
        previousFiles: installStaging(directory, true),
      }));
    } finally {
      this.#checkOwned();
      for (const { directory } of stored) clearStaging(directory);
      this.#inheritOwners();
    }
  }

  #inheritOwners(): void {
    for (const member of this.members) inheritOwner(this.#toStoredMember(member).directory);
  }

  #checkOwned(): void {
    for (const directory of this.#directories) directory.checkOwned();
  }

  #toStoredMember(member: LocatedMember): StoredMember {
    return member.directory.storedMember(this.#description.clusterId, member);
  }
}

/** Returns the error for a request to replace `member`, a name or an id, while its peers run in other processes. */
export function remoteReplacementError(description: Parameters<typeof currentMembers>[0], member: string): StartError {
  const id = currentMembers(description).find(({ id, name }) => [id, name].includes(member))?.id ?? 'ID';
  return mismatchError(`cannot rebuild member ${member} from members in other processes; ${rejoinRemedy(id)}`);
}

function listDamaged(found: readonly Inspection[]): ReportedMember[] {
  return found.flatMap(each => ('damage' in each ? { name: each.member.name, damage: each.damage } : []));
}

/** Returns whether a member is damaged, but `snapshot save` can use its log. */
function hasReadableLog(found: Inspection): found is Damaged & { readonly log: LogEnd } {
  return 'damage' in found && found.log !== undefined;
}

function isFailing(found: Inspection): found is Failing {
  return 'opens' in found;
}

/** Separates intact members, with the most recent log first, from the damage of the others. */
function classify(found: readonly Inspection[]): { survivors: Survivor[]; damages: string[] } {
  return {
    survivors: found.flatMap(each => ('damage' in each ? [] : each)).sort((a, b) => compareLogs(b, a)),
    damages: listDamaged(found).map(describeDamage),
  };
}

/** Returns a positive number if `left` is more up to date, as in an election. */
export function compareLogs(left: LogEnd, right: LogEnd): number {
  return left.lastTerm - right.lastTerm || left.lastIndex - right.lastIndex;
}

/** Returns whether `log` has entries that `other` lacks, and that may have been acknowledged. */
export function hasEntriesBeyond(log: LogEnd, other: LogEnd): boolean {
  return compareLogs(log, other) > 0 || log.commitIndex > other.lastIndex;
}

/** Returns whether `best` has every committed entry that a log may have lost. */
export function isCertain({ uncertainTerm }: LogEnd, best: LogEnd): boolean {
  return best.lastTerm > uncertainTerm;
}

/** Returns whether the first of `survivors` must have every committed entry. */
function haveQuorum(survivors: readonly Survivor[]): boolean {
  const [best] = survivors;
  if (best === undefined) return false;
  const voters = survivors.filter(
    each => isCertain(each, best) && best.voterIds.includes(BigInt(`0x${each.member.id}`)),
  );
  return voters.length > best.voterIds.length / 2;
}

/** Returns a warning if the log of `discarded` has, or may have, entries that `survivors` lack. */
function describeLoss(discarded: Inspection, survivors: readonly Survivor[]): string | undefined {
  const source = survivors[0] as Survivor;
  const { name } = discarded.member;
  const log = 'damage' in discarded ? discarded.log : discarded;
  const loss = `writes that ${source.member.name} had not received are lost`;
  if (log === undefined) {
    return haveQuorum(survivors) ? undefined : `the log of ${name} is unreadable and may have been newer; any ${loss}`;
  }
  if (!hasEntriesBeyond(log, source)) return undefined;
  const formatEnd = ({ lastIndex, lastTerm }: LogEnd) => `index ${lastIndex} of term ${lastTerm}`;
  const ends = `it ends at ${formatEnd(log)}, and that of ${source.member.name} at ${formatEnd(source)}`;
  const remedy =
    'damage' in discarded ? '' : `; to keep them, move the previous files of ${name} back and recover from ${name}`;
  return `discarded the newer log of ${name}: ${ends}; the ${loss}${remedy}`;
}

/** After `sudo kvorum member ...`, the cluster's own user must still be able to open the files. */
function inheritOwner(directory: string): void {
  const { uid, gid } = statSync(dirname(directory));
  if (process.getuid?.() !== 0 || uid === 0 || !existsSync(directory)) return;
  const descriptions = [DESCRIPTION_FILE, COPY_FILE].map(name => join('..', name));
  for (const name of ['', ...descriptions, ...readdirSync(directory, { recursive: true, encoding: 'utf8' })]) {
    const path = join(directory, name);
    if (lstatSync(path, { throwIfNoEntry: false })?.uid === 0) lchownSync(path, uid, gid);
  }
}

function mismatchError(message: string): StartError {
  return new StartError('KVORUM_DATA_DIR_MISMATCH', message);
}
