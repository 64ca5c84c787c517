/**
 * Metrics of an endpoint: its member and versions, its state, and the rings between its member and the others.
 */

import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { platform } from '../../runtime/platform.js';
import { Cell } from '../../transport/control.js';
import { ringBytes, unreadBytes } from '../../transport/layout.js';
import { Histogram, PeerScalar, Scalar } from '../../transport/metric-cells.js';
import { loopLag, mainBusySeconds } from './main-thread.js';
import type { MetricMember, MetricsSource, RingView } from './source.js';
import { type Family, histogramFamily, type Labels, type SeriesSink, scalarFamily } from './text.js';

const ALARM_NAMES = ['NONE', 'NOSPACE', 'CORRUPT'];

/** The feature gates of etcd 3.7 with their stages. */
const FEATURE_GATES = [
  ['AllAlpha', 'ALPHA'],
  ['AllBeta', 'BETA'],
  ['CompactHashCheck', 'ALPHA'],
  ['FastLeaseKeepAlive', 'BETA'],
  ['InitialCorruptCheck', 'ALPHA'],
  ['LeaseCheckpoint', 'ALPHA'],
  ['LeaseCheckpointPersist', 'ALPHA'],
  ['PriorityRequest', 'ALPHA'],
  ['SetMemberLocalAddr', 'ALPHA'],
  ['StopGRPCServiceOnDefrag', 'ALPHA'],
  ['TxnModeWriteWithSharedBuffer', 'BETA'],
] as const;

/** The metric families of the endpoint itself. */
export function endpointFamilies(source: MetricsSource): Family[] {
  const { member, load } = source;
  const gauge = (name: string, help: string, collect: (sink: SeriesSink, member: MetricMember) => void): Family =>
    scalarFamily('gauge', name, help, sink => {
      const found = member();
      if (found !== undefined) collect(sink, found);
    });
  return [
    gauge(
      'etcd_server_id',
      "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.",
      (sink, { id }) => sink.series([['server_id', id.toString(16)]], 1),
    ),
    scalarFamily(
      'gauge',
      'etcd_server_version',
      "Which version is running. 1 for 'server_version' label with current version.",
      sink => sink.series([['server_version', ETCD_VERSION]], 1),
    ),
    scalarFamily(
      'gauge',
      'etcd_server_go_version',
      "Which runtime the server is running with. 1 for 'server_go_version' label with the Node.js version.",
      sink => sink.series([['server_go_version', `node-${process.versions.node}`]], 1),
    ),
    gauge(
      'etcd_cluster_version',
      "Which version is running. 1 for 'cluster_version' label with current cluster version",
      (sink, { cells }) => {
        const number = cells.get(Cell.clusterVersion);
        const version = `${Math.floor(number / 1_000)}.${number % 1_000}`;
        if (number > 0) sink.series([['cluster_version', version]], 1);
      },
    ),
    gauge('etcd_server_quota_backend_bytes', 'Current backend storage quota size in bytes.', (sink, { quotaBytes }) =>
      sink.series([], quotaBytes),
    ),
    gauge(
      'etcd_server_feature_enabled',
      'Whether or not a feature is enabled. 1 is enabled, 0 is not.',
      (sink, { enabledGates }) => {
        for (const [name, stage] of FEATURE_GATES) {
          sink.series(
            [
              ['name', name],
              ['stage', stage],
            ],
            enabledGates.includes(name) ? 1 : 0,
          );
        }
      },
    ),
    gauge(
      'kvorum_member_info',
      'Always 1, labeled with the name, the IDs and the version of the member.',
      (sink, { id, name, clusterId }) => {
        const ids: Labels = [
          ['member_id', id.toString(16)],
          ['cluster_id', clusterId.toString(16)],
        ];
        sink.series([['member', name], ...ids, ['version', KVORUM_VERSION]], 1);
      },
    ),
    gauge(
      'kvorum_member_fsync_enabled',
      'Whether or not the member syncs its writes to disk. 0 with --ephemeral or --unsafe-no-fsync.',
      (sink, { durable }) => sink.series([], durable ? 1 : 0),
    ),
    gauge(
      'kvorum_member_data_in_memory',
      "Whether or not the member's files are on tmpfs or ramfs, where an fsync makes nothing durable.",
      (sink, { hasDataInMemory }) => sink.series([], hasDataInMemory ? 1 : 0),
    ),
    gauge(
      'kvorum_member_up',
      "Whether or not the member's thread is running. 1 is running, 0 is not.",
      (sink, { running }) => sink.series([], running ? 1 : 0),
    ),
    gauge('kvorum_member_paused', 'Whether or not the member is paused. 1 is paused, 0 is not.', (sink, { paused }) =>
      sink.series([], paused ? 1 : 0),
    ),
    gauge(
      'kvorum_member_responsive',
      "Whether or not the member's loop runs. 0 if it is paused, or blocked for two election timeouts.",
      (sink, { responsive }) => sink.series([], responsive ? 1 : 0),
    ),
    gauge(
      'kvorum_member_disk_full',
      'Whether or not the member rejects writes because its disk is full.',
      (sink, { diskFull }) => sink.series([], diskFull ? 1 : 0),
    ),
    scalarFamily('counter', 'kvorum_member_starts_total', "The total number of starts of the member's thread.", sink =>
      sink.series([], member()?.starts ?? 0),
    ),
    scalarFamily('gauge', 'kvorum_client_connections', 'The current number of open HTTP/2 connections.', sink =>
      sink.series([], load().connections),
    ),
    scalarFamily('gauge', 'kvorum_client_calls', 'The current number of gRPC calls in progress.', sink =>
      sink.series([], load().calls),
    ),
    gauge(
      'etcd_debugging_server_alarms',
      '1 for an active alarm and 0 for a cleared one, by the member that raised it.',
      (sink, { metrics }) => {
        for (const { memberID, alarm, isActive } of metrics.readAlarms()) {
          const labels: Labels = [
            ['server_id', memberID.toString(16)],
            ['alarm_type', ALARM_NAMES[alarm] ?? String(alarm)],
          ];
          sink.series(labels, Number(isActive));
        }
      },
    ),
    ...ringFamilies(member),
    ...threadFamilies(member),
  ];
}

function ringFamilies(member: () => MetricMember | undefined): Family[] {
  const rings = (
    type: 'counter' | 'gauge',
    name: string,
    help: string,
    value: (ring: RingView, found: MetricMember) => number,
  ) =>
    scalarFamily(type, name, help, sink => {
      const found = member();
      for (const ring of found?.rings() ?? []) {
        const labels: Labels = [
          ['link', ring.link],
          ['direction', ring.direction],
        ];
        sink.series(labels, value(ring, found as MetricMember));
      }
    });
  return [
    rings('counter', 'kvorum_ring_bytes_total', 'The total number of bytes sent through the ring.', bytesOf),
    rings('gauge', 'kvorum_ring_depth_bytes', 'The number of unread bytes in the ring.', ({ buffers }) =>
      unreadBytes(buffers),
    ),
    rings('gauge', 'kvorum_ring_backlog_bytes', 'The number of bytes queued because the ring is full.', backlogOf),
    rings('gauge', 'kvorum_ring_capacity_bytes', 'Size of the ring in bytes.', ({ buffers }) => ringBytes(buffers)),
  ];
}

function bytesOf({ link, direction }: RingView, { metrics, ringBytes: host }: MetricMember): number {
  if (link === 'host') return direction === 'in' ? host.toMember : host.fromMember;
  const peer = metrics.peers().find(({ id }) => id.toString(16) === link);
  const cell = direction === 'in' ? PeerScalar.receivedBytes : PeerScalar.sentBytes;
  return peer === undefined ? 0 : metrics.get(peer.from + cell);
}

/** Returns the bytes queued because a ring is full. Only the member knows those that it sends. */
function backlogOf({ link, direction, backlogBytes }: RingView, { metrics }: MetricMember): number {
  if (direction === 'in') return backlogBytes;
  if (link === 'host') return metrics.get(Scalar.hostBacklogBytes);
  const peer = metrics.peers().find(({ id }) => id.toString(16) === link);
  return peer === undefined ? 0 : metrics.get(peer.from + PeerScalar.backlogBytes);
}

function threadFamilies(member: () => MetricMember | undefined): Family[] {
  return [
    scalarFamily(
      'counter',
      'kvorum_thread_busy_seconds_total',
      "Total time in which the thread was busy. 'main' is shared by all members of a process.",
      sink => {
        if (platform.measuresEventLoop) sink.series([['thread', 'main']], mainBusySeconds());
        const seconds = member()?.busySeconds();
        if (seconds !== undefined) sink.series([['thread', 'member']], seconds);
      },
    ),
    histogramFamily(
      'kvorum_event_loop_lag_seconds',
      "The latency distribution of the thread's timers. 'main' is shared by all members of a process.",
      sink => {
        const main = loopLag();
        sink.histogram([['thread', 'main']], main.bounds, main.counts, main.sum);
        const found = member();
        if (found === undefined) return;
        const { bounds, counts, sum } = found.metrics.read(Histogram.loopLag);
        sink.histogram([['thread', 'member']], bounds, counts, sum);
      },
    ),
  ];
}
