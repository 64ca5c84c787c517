/** The format migration of a member whose peers run in other processes. */
import { StartError } from '../../base/start-error.js';
import { KVORUM_VERSION } from '../../base/version.js';
import type { StoredMember } from '../../transport/tasks.js';
import type { DataDirectory } from '../data/directory.js';
import { type MigrationLog, migrateMembers, NOT_MIGRATED, needsMigration } from '../data/migration.js';
import { checkAccess, remoteDamageRemedy, rescueRemedy } from '../data/remedies.js';
import type { PeerPort } from './port/port.js';

interface UpgradeOptions {
  readonly directory: DataDirectory;
  readonly member: StoredMember;
  /** The URLs of the members with which this one will run. */
  readonly peerUrls: readonly string[];
  readonly port: PeerPort;
  readonly log: MigrationLog;
}

/**
 * Migrates the member's files if they have an older format. Rejects with StartError, also if a reachable peer runs
 * another version: after the migration, the member could neither join that peer nor return to its version.
 */
export async function upgradeMember({ directory, member, peerUrls, port, log }: UpgradeOptions): Promise<void> {
  if (!needsMigration(member)) return;
  await Promise.all(peerUrls.map(url => checkPeerVersion(port, url)));
  await migrateMembers({
    directories: [directory],
    members: [member],
    log,
    checkDamage: damaged => {
      checkAccess(`cannot migrate ${directory.path}`, damaged);
      const problem = `member ${member.name} is damaged: ${damaged[0]?.damage.message}; ${NOT_MIGRATED}`;
      if (peerUrls.length === 0)
        throw new StartError('KVORUM_DATA_DIR_CORRUPT', `${problem}; ${rescueRemedy([directory.path], [member.name])}`);
      throw new StartError(
        'KVORUM_MEMBER_DAMAGED',
        `${problem}; ${remoteDamageRemedy(member.id.toString(16), directory.path)}`,
      );
    },
  });
}

async function checkPeerVersion(port: PeerPort, url: string): Promise<void> {
  const response = await port.queryMembers(url);
  const version = 'failure' in response ? response.version : undefined;
  if (version === undefined || version === KVORUM_VERSION) return;
  throw new StartError(
    'KVORUM_START_FAILED',
    `version mismatch: the member at ${url} runs kvorum ${version}, and this is ${KVORUM_VERSION}; ${NOT_MIGRATED}; ` +
      'to upgrade, stop all members and start them with the same version',
  );
}
