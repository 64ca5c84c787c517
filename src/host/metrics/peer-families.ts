/**
 * Per-peer metrics of a member. As in etcd, IDs are hexadecimal without leading zeros.
 */
import { type HistogramLayout, PeerHistogram, PeerScalar } from '../../transport/metric-cells.js';
import type { MetricMember } from './source.js';
import { type Family, histogramFamily, type Labels, scalarFamily } from './text.js';

type Kind = 'counter' | 'gauge';
type Row = readonly [name: string, kind: Kind, label: 'To' | 'From', cell: number, help: string];

const ROWS: readonly Row[] = [
  [
    'etcd_network_peer_sent_bytes_total',
    'counter',
    'To',
    PeerScalar.sentBytes,
    'The total number of bytes sent to peers.',
  ],
  [
    'etcd_network_peer_received_bytes_total',
    'counter',
    'From',
    PeerScalar.receivedBytes,
    'The total number of bytes received from peers.',
  ],
  [
    'etcd_network_peer_sent_failures_total',
    'counter',
    'To',
    PeerScalar.sendFailures,
    'The total number of send failures to peers.',
  ],
  [
    'etcd_network_snapshot_send_success',
    'counter',
    'To',
    PeerScalar.snapshotsSent,
    'Total number of successful snapshot sends',
  ],
  [
    'etcd_network_snapshot_send_failures',
    'counter',
    'To',
    PeerScalar.snapshotSendFailures,
    'Total number of snapshot send failures',
  ],
  [
    'etcd_network_snapshot_send_inflights_total',
    'gauge',
    'To',
    PeerScalar.snapshotSendsInflight,
    'Total number of inflight snapshot sends',
  ],
  [
    'etcd_network_snapshot_receive_success',
    'counter',
    'From',
    PeerScalar.snapshotsReceived,
    'Total number of successful snapshot receives',
  ],
  [
    'etcd_network_snapshot_receive_failures',
    'counter',
    'From',
    PeerScalar.snapshotReceiveFailures,
    'Total number of snapshot receive failures',
  ],
  [
    'etcd_network_snapshot_receive_inflights_total',
    'gauge',
    'From',
    PeerScalar.snapshotReceivesInflight,
    'Total number of inflight snapshot receives',
  ],
];

const PAIR_ROWS: readonly (readonly [name: string, kind: Kind, cell: number, help: string])[] = [
  [
    'etcd_network_active_peers',
    'gauge',
    PeerScalar.active,
    '1 if the peer is active. 0 if nothing is received from it.',
  ],
  [
    'etcd_network_disconnected_peers_total',
    'counter',
    PeerScalar.disconnections,
    'The total number of disconnections of the peer.',
  ],
];

const HISTOGRAM_ROWS: readonly (readonly [
  name: string,
  label: 'To' | 'From',
  layout: HistogramLayout,
  help: string,
])[] = [
  [
    'etcd_network_peer_round_trip_time_seconds',
    'To',
    PeerHistogram.roundTrip,
    'Round-Trip-Time histogram between peers',
  ],
  [
    'kvorum_peer_round_trip_fine_seconds',
    'To',
    PeerHistogram.roundTripFine,
    'Round-trip time to the peer, with buckets from 10 us.',
  ],
  [
    'etcd_network_snapshot_send_total_duration_seconds',
    'To',
    PeerHistogram.snapshotSend,
    'Total latency distributions of v3 snapshot sends',
  ],
  [
    'etcd_network_snapshot_receive_total_duration_seconds',
    'From',
    PeerHistogram.snapshotReceive,
    'Total latency distributions of v3 snapshot receives',
  ],
];

/** The metric families with a series for each peer of the member. */
export function peerFamilies(member: () => MetricMember | undefined): Family[] {
  const each = (visit: (id: string, local: string, from: number, found: MetricMember) => void): void => {
    const found = member();
    for (const { id, from } of found?.metrics.peers() ?? []) {
      visit(id.toString(16), (found as MetricMember).id.toString(16), from, found as MetricMember);
    }
  };
  return [
    ...ROWS.map(([name, kind, label, cell, help]) =>
      scalarFamily(kind, name, help, sink =>
        each((id, _local, from, { metrics }) => sink.series([[label, id]], metrics.get(from + cell))),
      ),
    ),
    ...PAIR_ROWS.map(([name, kind, cell, help]) =>
      scalarFamily(kind, name, help, sink =>
        each((id, local, from, { metrics }) => {
          const labels: Labels = [
            ['Local', local],
            ['Remote', id],
          ];
          sink.series(labels, metrics.get(from + cell));
        }),
      ),
    ),
    scalarFamily('gauge', 'etcd_network_known_peers', '1 for each known member, including this one.', sink => {
      const found = member();
      if (found === undefined) return;
      for (const { id } of [found, ...found.metrics.peers()]) {
        const labels: Labels = [
          ['Local', found.id.toString(16)],
          ['Remote', id.toString(16)],
        ];
        sink.series(labels, 1);
      }
    }),
    ...HISTOGRAM_ROWS.map(([name, label, layout, help]) =>
      histogramFamily(name, help, sink =>
        each((id, _local, from, { metrics }) => {
          const { bounds, counts, sum } = metrics.read(layout, from);
          sink.histogram([[label, id]], bounds, counts, sum);
        }),
      ),
    ),
  ];
}
