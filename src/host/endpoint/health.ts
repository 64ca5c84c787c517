/**
 * Health checks over plain HTTP: etcd's /health, /livez and /readyz.
 *
 *     /health            alarms, a leader, a read          {"health":"true","reason":""}
 *     /livez             serializable_read                 ok
 *     /readyz            data_corruption, serializable_read, linearizable_read, non_learner
 *     /livez/<check>     one of them
 *
 * Checks with a read wait for the member as long as etcd does, and fail after that. The host already knows the alarms
 * and the leader, so those checks cost the member nothing.
 */

import { realClock } from '../../runtime/real-clock.js';
import { alarmBit, Cell, type MemberSettings, requestTimeoutMs, type StatusCells } from '../../transport/control.js';
import { type MetricCells, Scalar } from '../../transport/metric-cells.js';
import { type EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { encode } from '../../wire/schema.js';
import { type Exchange, type HeaderPair, respondText } from '../gateway/exchange.js';
import type { MemberPort } from '../member/port.js';
import type { CheckType, HealthCounts } from '../metrics/health-counts.js';

const ALARMS = [
  { type: 1, name: 'NOSPACE' },
  { type: 2, name: 'CORRUPT' },
] as const;
const corrupt = ALARMS[1];

/** The parts of a member that health checks use. */
export interface HealthMember {
  readonly port: Pick<MemberPort, 'open' | 'cancel'>;
  readonly cells: StatusCells;
  readonly metrics: MetricCells;
  readonly bootConfig: { readonly settings: Pick<MemberSettings, 'electionTimeoutMs'> };
}

/** Resolves with the reason if the check fails. */
type Check = (member: HealthMember) => Promise<string | undefined>;

const CHECKS: Readonly<Record<CheckType, Readonly<Record<string, Check>>>> = {
  livez: { serializable_read: member => read(member, true) },
  readyz: {
    data_corruption: async ({ cells }) =>
      hasAlarm(cells, corrupt.type) ? `alarm activated: ${corrupt.name}` : undefined,
    serializable_read: member => read(member, true),
    linearizable_read: member => read(member, false),
    non_learner: async ({ metrics }) => (metrics.get(Scalar.isLearner) > 0 ? 'not supported for learner' : undefined),
  },
};

/** Serves a health check. Returns false if `path` is not one. */
export function serveHealth(
  exchange: Exchange,
  path: string,
  member: HealthMember | undefined,
  counts: HealthCounts,
): boolean {
  const [, type = '', name, more] = path.split('/');
  if (more !== undefined || (type !== 'health' && type !== 'livez' && type !== 'readyz')) return false;
  if (name !== undefined && (type === 'health' || !Object.hasOwn(CHECKS[type], name))) return false;
  if (exchange.method !== 'GET') respondText(exchange, 405, 'Method Not Allowed', [['Allow', 'GET']]);
  else if (type === 'health') void serveOverall(exchange, member, counts);
  else void serveChecks(exchange, type, name, member, counts);
  return true;
}

const PLAIN_TEXT: HeaderPair = ['Content-Type', 'text/plain; charset=utf-8'];

async function serveOverall(exchange: Exchange, member: HealthMember | undefined, counts: HealthCounts) {
  const reason = await findFailure(queryOf(exchange.target), member);
  if (reason === undefined) {
    counts.successes += 1;
    exchange.respond(200, [PLAIN_TEXT], '{"health":"true","reason":""}');
    return;
  }
  counts.failures += 1;
  exchange.respond(503, [PLAIN_TEXT], `${JSON.stringify({ health: 'false', reason })}\n`);
}

async function findFailure(query: URLSearchParams, member: HealthMember | undefined): Promise<string | undefined> {
  if (member === undefined) return 'RAFT NO LEADER';
  const excluded = query.getAll('exclude');
  for (const { type, name } of ALARMS) {
    if (hasAlarm(member.cells, type) && !excluded.includes(name)) return `ALARM ${name}`;
  }
  const serializable = query.get('serializable') === 'true';
  if (!serializable && member.cells.get(Cell.leaderPosition) < 0) return 'RAFT NO LEADER';
  const failure = await read(member, serializable);
  return failure === undefined ? undefined : `RANGE ERROR:${failure}`;
}

async function serveChecks(
  exchange: Exchange,
  type: CheckType,
  only: string | undefined,
  member: HealthMember | undefined,
  counts: HealthCounts,
) {
  const query = queryOf(exchange.target);
  // A path that names one check always runs that check.
  const excluded = only === undefined ? query.getAll('exclude') : [];
  const wanted = Object.keys(CHECKS[type]).filter(name => (only ?? name) === name && !excluded.includes(name));
  const failures = await Promise.all(wanted.map(name => run(CHECKS[type][name] as Check, member)));
  const lines = wanted.map((name, at) => {
    const failure = failures[at];
    counts.checked(type, name, failure === undefined);
    return failure === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`;
  });
  if (failures.some(failure => failure !== undefined)) {
    respondText(exchange, 503, lines.join(''));
    return;
  }
  respondText(exchange, 200, `${query.has('verbose') ? lines.join('') : ''}ok`);
}

async function run(check: Check, member: HealthMember | undefined): Promise<string | undefined> {
  return member === undefined ? 'etcdserver: server stopped' : await check(member);
}

/** Reads one key or none. Resolves with etcd's error text if the response does not arrive in time. */
function read({ port, bootConfig }: HealthMember, serializable: boolean): Promise<string | undefined> {
  return new Promise(resolve => {
    const range = encode('etcdserverpb.RangeRequest', { key: new Uint8Array(1), limit: 1n, serializable });
    const finish = (failure: string | undefined): void => {
      timer.close();
      resolve(failure);
    };
    const waiter = {
      reply: () => finish(undefined),
      end: (code: EtcdErrorCode, detail: string) => finish(etcdError(code, detail).message),
    };
    const timer = realClock.setTimeout(() => {
      port.cancel(requestId);
      finish('etcdserver: request timed out');
    }, requestTimeoutMs(bootConfig.settings)); // as long as etcd's health checks wait
    const requestId = port.open(Method.KvRange, range, false, waiter, undefined, true);
  });
}

function hasAlarm(cells: StatusCells, type: number): boolean {
  return (cells.get(Cell.alarms) & alarmBit(type)) !== 0;
}

function queryOf(target: string): URLSearchParams {
  const mark = target.indexOf('?');
  return new URLSearchParams(mark === -1 ? '' : target.slice(mark + 1));
}
