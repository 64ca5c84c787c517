/** Wires a new member into its cluster: boot config, links to the other members, and callbacks. */
import type { Logger } from 'pino';
import { EtcdError } from '../../client/client.js';
import type { ClockOffset } from '../../transport/clock-offset.js';
import type { MemberIdentity } from '../../transport/control.js';
import type { DoorbellBuffer } from '../../transport/doorbell.js';
import type { RejectedWrites } from '../../transport/rejected-writes.js';
import type { SharedFlush } from '../../transport/shared-flush.js';
import { GrpcCode } from '../../wire/errors.js';
import { findMember } from '../arguments.js';
import type { DataDirectory } from '../data/directory.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import type { ThirdPartyLeases } from '../endpoint/third-party-leases.js';
import type { Interceptor } from '../intercept/interceptor.js';
import { type HandleCallbacks, MemberHandle } from '../member/handle.js';
import type { MemberThreads } from '../member/thread.js';
import type { ResolvedOptions } from '../resolve-options.js';
import type { SlowLog } from '../slow-log/slow-log.js';
import type { BootstrapResult } from './bootstrap.js';
import type { DamageReport } from './damage-report.js';
import type { MembershipManager } from './membership.js';
import type { Mesh } from './mesh.js';
import type { RemoteMembers } from './remote-members.js';
import type { Replacer } from './replacer.js';
import { MemberSupervisor, type SupervisorCallbacks } from './supervisor.js';

/** The parts of the cluster that a member needs. */
interface MemberContext {
  readonly directory: DataDirectory;
  readonly resolved: ResolvedOptions;
  readonly bootstrap: BootstrapResult;
  readonly mesh: Mesh;
  readonly hostDoorbell: DoorbellBuffer;
  readonly clockOffset: ClockOffset;
  readonly rejectedWrites: RejectedWrites;
  readonly sharedFlush: SharedFlush;
  readonly logger: Logger;
  readonly membership: MembershipManager;
  readonly damage: DamageReport;
  readonly replacer: Replacer;
  readonly interceptor: Interceptor;
  readonly slowLog: SlowLog;
  readonly thirdPartyLeases: ThirdPartyLeases;
  readonly threads: MemberThreads;
  readonly remote: RemoteMembers | undefined;
  /** As in ClusterVariant. */
  readonly memberName: string | undefined;
}

/** Creates a member and adds it to the mesh. `stored` is its identity in the description. It starts later. */
export function createSupervisor(context: MemberContext, stored: MemberIdentity, endpoint: Endpoint): MemberSupervisor {
  const { directory, resolved, bootstrap, mesh, hostDoorbell, clockOffset, logger, membership, threads } = context;
  const { description } = bootstrap;
  const isInitial = bootstrap.identities.some(({ id }) => id === stored.id);
  const newName = isInitial || context.remote !== undefined ? context.memberName : undefined;
  const identity = { ...stored, name: newName ?? stored.name };
  const known = membership.description.added?.find(({ id }) => id === identity.id.toString(16));
  const position = mesh.join(identity.id);
  const bootConfig = {
    position,
    session: bootstrap.session,
    clusterId: bootstrap.clusterId,
    identity,
    initialMembers: isInitial ? bootstrap.identities : [],
    directory: directory.memberDirectory(stored.name),
    lockFile: directory.lockFile,
    settings: resolved.settings,
    mayBootstrap: !(isInitial ? description.complete : known?.complete === true),
    doorbell: mesh.doorbell(position),
    hostDoorbell,
    clockOffset: clockOffset.buffer,
    rejectedWrites: context.rejectedWrites.buffer,
    sharedFlush: context.remote === undefined ? context.sharedFlush.buffer : undefined,
    peers: () => mesh.peersOf(position),
    ...bootstrap.bootConfig,
  };
  const callbacks: SupervisorCallbacks = {
    checkDirectory: () => directory.checkOwned(),
    gone: () => {
      // A lost directory is no damage of this member, and no reason to restart it.
      directory.findLoss();
      for (const { handle } of membership.members) if (handle.position !== position) handle.port.peerGone(position);
      context.remote?.memberGone();
    },
    members: (appliedIndex, list, removedIds) => membership.onMemberTable(identity.id, appliedIndex, list, removedIds),
    hosting: { has_process_per_member: context.remote !== undefined, starts_added_members: resolved.startAddedMembers },
    interceptor: context.interceptor,
    slowLog: context.slowLog,
    thirdPartyLeases: context.thirdPartyLeases,
    describeDamage: () => context.damage.errorFor(member).message,
    describeCrashLoopRemedy: () => context.damage.crashLoopRemedy(member),
    replaceMember: (name: string) => {
      context.damage.checkReplaceable(name);
      const target = findMember(membership.members, name);
      if (target !== member) return context.replacer.replace(target);
      // The member's endpoint would close before the response.
      throw new EtcdError(GrpcCode.FailedPrecondition, `member ${name} cannot replace itself; call another member`);
    },
  };
  const createHandle = (all: HandleCallbacks) => new MemberHandle(bootConfig, threads, all);
  const member: MemberSupervisor = new MemberSupervisor(
    { ...identity, storedName: stored.name },
    endpoint,
    logger,
    callbacks,
    createHandle,
  );
  for (const { handle } of membership.members) handle.connect(mesh.between(handle.position, position));
  membership.members.push(member);
  return member;
}
