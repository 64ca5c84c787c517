/**
 * Builds a temporary member from the readable files of a cluster's only member, for `kvorum member recover`.
 *
 *     copy ──> salvage (tasks/salvage-member.ts) ──> apply the whole log, and commit the state
 *
 * The result may lack votes and acknowledged entries. No other member can have counted on those, so it may run once the
 * operator has accepted the loss. The original files are not changed.
 */
import type { IntactMember, StoredMember } from '../../transport/tasks.js';
import { runTask } from '../tasks.js';
import { DataDirectory } from './directory.js';
import { copyMembers, rejectIfFull } from './offline-members.js';
import { checkAccess } from './remedies.js';
import { temporaryPath } from './temporary.js';

/**
 * Calls `use` with the salvaged member of `dataDir`, and then removes it. Resolves with undefined if no member that runs
 * can be built. Rejects with StartError.
 */
export async function withSalvagedCopy<Result>(
  dataDir: string,
  use: (member: StoredMember, content: IntactMember) => Promise<Result>,
): Promise<Result | undefined> {
  const scratch = DataDirectory.lock(temporaryPath(), { ephemeral: true });
  try {
    const [copy] = await copyMembers([dataDir], scratch.path);
    if (copy === undefined) return undefined;
    const { member, original, damage } = copy;
    if (damage !== undefined) checkAccess('no member was rebuilt', [{ name: member.name, damage }]);
    const salvaged = { ...member, directory: `${member.directory}.salvaged` };
    const task = { member, initialMembers: original.initialMembers, target: salvaged.directory };
    const ownerId = await runTask('salvageMember', task).catch(error => {
      rejectIfFull(error, original);
      throw error;
    });
    if (ownerId !== member.id || (await runTask('verifyMember', salvaged)) !== undefined) return undefined;
    const content = await runTask('inspectMember', salvaged);
    const isUsable = !('damage' in content) && content.voterIds.includes(member.id);
    return isUsable ? await use(salvaged, content) : undefined;
  } finally {
    scratch.close();
  }
}
