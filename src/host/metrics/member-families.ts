/**
 * The metrics of a member, most of them under etcd's names: those in transport/member-metrics.ts, and those
 * with labels, which are here.
 *
 * Some of etcd's metrics have no equivalent here. Their series are exposed as 0, so that queries for them have a
 * result.
 */
import { HISTOGRAM_METRICS, SCALAR_METRICS } from '../../transport/member-metrics.js';
import { Histogram, type HistogramLayout, MetricCells, Scalar } from '../../transport/metric-cells.js';
import type { MetricMember } from './source.js';
import { type Family, histogramFamily, type SeriesSink, scalarFamily } from './text.js';

const WRITE_STAGES: readonly (readonly [stage: string, layout: HistogramLayout])[] = [
  ['queue', Histogram.writeQueue],
  ['propose', Histogram.writePropose],
  ['persist', Histogram.writePersist],
  ['commit', Histogram.writeCommit],
  ['apply', Histogram.writeApply],
  ['reply', Histogram.writeReply],
];

/** Metrics of things that kvorum does not have: snapshot files of Raft, the v2 store, the proxy. */
const UNSUPPORTED = {
  counters: [
    'etcd_debugging_store_expires_total',
    'etcd_debugging_store_watch_requests_total',
    'etcd_grpc_proxy_events_coalescing_total',
  ],
  gauges: [
    'etcd_debugging_store_watchers',
    'etcd_grpc_proxy_cache_hits_total',
    'etcd_grpc_proxy_cache_keys_total',
    'etcd_grpc_proxy_cache_misses_total',
    'etcd_grpc_proxy_watchers_coalescing_total',
  ],
  /** etcd shows a series for each `action` of the v2 store that was ever used. Here none is. */
  vectors: [
    'etcd_debugging_store_reads_total',
    'etcd_debugging_store_reads_failed_total',
    'etcd_debugging_store_writes_total',
    'etcd_debugging_store_writes_failed_total',
  ],
  histograms: [
    'etcd_snap_fsync_duration_seconds',
    'etcd_debugging_snap_save_marshalling_duration_seconds',
    'etcd_debugging_snap_save_total_duration_seconds',
  ],
} as const;

const UNSUPPORTED_HELP = 'Always 0: kept for compatibility with etcd.';

/** The metric families that a member's thread counts. */
export function memberFamilies(member: () => MetricMember | undefined): Family[] {
  // Used until the member exists.
  const none = new MetricCells();
  const cells = (): MetricCells => member()?.metrics ?? none;
  const scalars = Object.entries(SCALAR_METRICS).flatMap(([cell, { type, names, help }]) =>
    names.map(name =>
      scalarFamily(type, name, help, sink => sink.series([], cells().get(Scalar[cell as keyof typeof SCALAR_METRICS]))),
    ),
  );
  const histograms = Object.entries(HISTOGRAM_METRICS).map(([layout, { name, help }]) =>
    histogramFamily(name, help, sink => {
      const { bounds, counts, sum } = cells().read(Histogram[layout as keyof typeof HISTOGRAM_METRICS]);
      sink.histogram([], bounds, counts, sum);
    }),
  );
  return [
    ...scalars,
    ...histograms,
    ...unsupportedFamilies(),
    histogramFamily(
      'etcd_server_apply_duration_seconds',
      'The latency distributions of v3 apply, by type of request.',
      sink => {
        for (const { request, success, value } of cells().readApplies()) {
          const labels = [
            ['version', 'v3'],
            ['op', request],
            ['success', success],
          ] as const;
          sink.histogram(labels, value.bounds, value.counts, value.sum);
        }
      },
    ),
    histogramFamily(
      'etcd_server_request_duration_seconds',
      'Response latency distribution in seconds for each type.',
      sink => {
        for (const { request, success, value } of cells().readResponses()) {
          const labels = [
            ['type', request],
            ['success', success],
          ] as const;
          sink.histogram(labels, value.bounds, value.counts, value.sum);
        }
      },
    ),
    histogramFamily('etcd_server_range_duration_seconds', 'The latency distributions of txn.Range', sink => {
      for (const [success, layout] of [
        ['true', Histogram.rangeOk],
        ['false', Histogram.rangeFailed],
      ] as const) {
        const { bounds, counts, sum } = cells().read(layout);
        sink.histogram([['success', success]], bounds, counts, sum);
      }
    }),
    histogramFamily(
      'kvorum_write_stage_seconds',
      'The latency distributions of the stages of a write, sampled.',
      sink => {
        for (const [stage, layout] of WRITE_STAGES) {
          const { bounds, counts, sum } = cells().read(layout);
          sink.histogram([['stage', stage]], bounds, counts, sum);
        }
      },
    ),
  ];
}

function unsupportedFamilies(): Family[] {
  const zero = (sink: SeriesSink): void => sink.series([], 0);
  const { bounds } = Histogram.walFsync;
  const empty = new Array<number>(bounds.length + 1).fill(0);
  return [
    ...UNSUPPORTED.counters.map(name => scalarFamily('counter', name, UNSUPPORTED_HELP, zero)),
    ...UNSUPPORTED.vectors.map(name => scalarFamily('counter', name, UNSUPPORTED_HELP, () => undefined)),
    ...UNSUPPORTED.gauges.map(name => scalarFamily('gauge', name, UNSUPPORTED_HELP, zero)),
    ...UNSUPPORTED.histograms.map(name =>
      histogramFamily(name, UNSUPPORTED_HELP, sink => sink.histogram([], bounds, empty, 0)),
    ),
  ];
}
