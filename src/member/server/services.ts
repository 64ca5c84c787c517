/** Constructs the parts of a member that serve calls, track pending work and do background work. */
import { Prng } from '../../base/prng.js';
import { GRPC_OVERHEAD_BYTES, requestTimeoutMs, StatusCells } from '../../transport/control.js';
import { ResponseHeaderTemplate } from '../../wire/header.js';
import { IndexSnapshotWriter } from '../background/index-snapshot-writer.js';
import { LeaseExpiry } from '../background/lease-expiry.js';
import { PeriodicTasks } from '../background/periodic-tasks.js';
import { Publisher } from '../background/publisher.js';
import { RenewalQuery } from '../background/renewal-query.js';
import { HostRequestCalls } from '../calls/host-requests.js';
import { HostInbox } from '../calls/inbox.js';
import { LeaseCalls } from '../calls/lease.js';
import { Maintenance } from '../calls/maintenance.js';
import { MembershipCalls } from '../calls/membership.js';
import { Principals } from '../calls/principals.js';
import { StartupBarrier } from '../calls/startup-barrier.js';
import { Streams } from '../calls/streams.js';
import { UnaryCalls } from '../calls/unary-calls.js';
import { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import { type PeerHandler, PeerLinks } from '../peer-links.js';
import { OpenCalls } from '../pending/open-calls.js';
import { PeerCalls } from '../pending/peer-calls.js';
import { Proposals } from '../pending/proposals.js';
import { Reads } from '../pending/reads.js';
import { RequestIds } from '../pending/request-ids.js';
import { NO_MEMBER } from '../raft/types.js';
import { WatchHub, type WatchOptions } from '../watch/watch-hub.js';
import { MemberMetrics } from './metrics.js';
import { Scheduler } from './scheduler.js';

/** The callbacks from the services to the parts that are constructed after them. */
interface ServiceCallbacks {
  readonly peerHandler: PeerHandler;
  readonly isLearner: () => boolean;
  readonly peerGone: (position: number) => void;
}

export type Services = Readonly<ReturnType<typeof createServices>>;

export function createServices(open: OpenMember, callbacks: ServiceCallbacks) {
  const { boot } = open;
  const { peerHandler, isLearner, peerGone } = callbacks;
  const scheduler = new Scheduler();
  const { startNumber = boot.incarnation } = boot;
  const metrics = new MemberMetrics(
    open.cells,
    boot.settings.heartbeatIntervalMs,
    boot.settings.warningApplyDurationMs,
  );
  const header = new ResponseHeaderTemplate(boot.clusterId, open.identity.id);
  const host = new HostLink(boot);
  const peers = new PeerLinks(boot, peerHandler, open.cells);
  const proposals = new Proposals(metrics.probe);
  const shared = {
    open,
    host,
    peers,
    proposals,
    openCalls: new OpenCalls(host),
    calls: new PeerCalls(peers, startNumber, boot.settings.electionTimeoutMs),
    reads: new Reads(startNumber),
    principals: new Principals(() => open.state.applier),
    requestIds: new RequestIds(open.identity.id, boot.requestIdSeed),
    requestTimeoutMs: requestTimeoutMs(boot.settings),
  };
  const indexSnapshots = new IndexSnapshotWriter(host, open);
  const publisher = new Publisher(boot, proposals, shared.requestIds);
  const renewalQuery = new RenewalQuery(shared);
  const leaseExpiry = new LeaseExpiry(open, shared.requestIds, renewalQuery);
  const leases = new LeaseCalls({ ...shared, header, clearCheckpoint: id => leaseExpiry.clearCheckpoint(id) });
  const watchOptions: WatchOptions = {
    header,
    raftTerm: () => open.raft.term,
    sink: host,
    times: metrics,
    progressNotifyIntervalMs: boot.settings.watchProgressNotifyIntervalMs,
    responseBytesMax: boot.settings.maxRequestBytes + GRPC_OVERHEAD_BYTES,
    prng: new Prng(boot.seed),
    permissions: {
      checkWatch: (streamId, key, rangeEnd) => streams.checkWatch(streamId, key, rangeEnd),
      recheckWatch: (streamId, key, rangeEnd) => streams.recheckWatch(streamId, key, rangeEnd),
    },
  };
  const watches = new WatchHub(open.state.applier.mvcc, watchOptions, open.state.checkpoints.restores);
  const streams = new Streams({ ...shared, watches, leases });
  const membership = new MembershipCalls({ ...shared, unixSeconds: () => Math.floor(Date.now() / 1_000) });
  const periodicTasks = new PeriodicTasks(shared);
  const maintenance = new Maintenance({ ...shared, periodicTasks });
  const hostRequests = new HostRequestCalls({ ...shared, leases, periodicTasks, indexSnapshots });
  const unaryCalls = new UnaryCalls({
    ...shared,
    hostRequests,
    settings: boot.settings,
    leases,
    membership,
    maintenance,
  });
  const onNonKeyRecord = (): void => scheduler.scheduleBackground();
  const barrier = new StartupBarrier(open, publisher);
  const inbox = new HostInbox({
    ...shared,
    barrier,
    renewalQuery,
    unaryCalls,
    streams,
    isLearner,
    hasLeader: () => open.raft.leader !== NO_MEMBER,
    peerGone,
    onNonKeyRecord,
  });
  return {
    ...shared,
    status: new StatusCells(boot.cells),
    keyReads: unaryCalls.keyReads,
    isLearner,
    scheduler,
    metrics,
    indexSnapshots,
    publisher,
    leaseExpiry,
    leases,
    watches,
    streams,
    membership,
    periodicTasks,
    maintenance,
    hostRequests,
    unaryCalls,
    inbox,
    barrier,
  };
}
