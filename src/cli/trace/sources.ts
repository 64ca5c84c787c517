/**
 * Finds the cluster to trace, as `kvorum status` does. The trace comes from the cluster's lab if it has one, because that
 * stream outlives every member, and otherwise from a member's endpoint.
 */

import { invalidOption } from '../../base/start-error.js';
import type { TraceBatch, TraceRecordJson } from '../../base/trace-json.js';
import type { Credentials } from '../../client/environment.js';
import { LabError } from '../../lab/error.js';
import { readEvents } from '../../lab/event-stream.js';
import { decodeMatcher } from '../../lab/matcher.js';
import type { TraceParams } from '../../lab/queries.js';
import type { TraceEvents } from '../../lab/responses.js';
import { TRACE } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { readVariable } from '../args/parse.js';
import { LOGIN_REMEDY } from '../connect/credentials.js';
import { formatQuery, logInToLab, parseLabUrl, streamLab } from '../connect/lab-client.js';
import {
  type ConnectionValues,
  findTarget,
  hasEndpoints,
  requireRunningCluster,
  selectDataDir,
} from '../connect/running-cluster.js';
import { isSameEndpoint, readServer, type Server } from '../connect/server.js';
import { readLabState } from '../status/collect.js';
import { ENDED, failed, followStream } from './member-stream.js';

type Notify = (text: string) => void;

const STARTED = 'tracing requests';
const REOPENED = 'the connection was lost and is open again; requests in between are missing';

/** Returns the batches of a trace. `notify` receives its start and its interruptions. Rejects with StartError. */
export async function openTrace(
  values: ConnectionValues & { readonly lab?: string | undefined },
  params: TraceParams,
  notify: Notify,
): Promise<AsyncIterable<TraceBatch>> {
  const other = (['endpoints', 'data-dir'] as const).find(flag => values[flag] !== undefined);
  if (values.lab !== undefined && other !== undefined) {
    throw invalidOption(`--lab and --${other} are mutually exclusive; remove one of them`);
  }
  const variable = readVariable(process.env, 'KVORUM_LAB');
  const labUrl = values.lab ?? (hasEndpoints(values, process.env) ? undefined : await findLocalLab(values, variable));
  if (labUrl !== undefined) return followLab(labUrl, await readServer(values, process.env, ''), params, notify);
  const { server, cluster } = await findTarget(values, process.env);
  const isLabOfServer = cluster === undefined && variable !== undefined && (await servesEndpoints(variable, server));
  return isLabOfServer ? followLab(variable, server, params, notify) : followMembers(server, params, notify);
}

/** Returns the lab of the data directory's cluster, or `fallback` if no directory selects a cluster. */
async function findLocalLab(values: ConnectionValues, fallback: string | undefined): Promise<string | undefined> {
  const dataDir = await selectDataDir(values, process.env);
  return dataDir === undefined ? fallback : (await requireRunningCluster(dataDir)).labUrl;
}

async function servesEndpoints(labUrl: string, { endpoints }: Server): Promise<boolean> {
  const { members = [], proxies = [] } = (await readLabState(labUrl)) ?? {};
  const urls = [...members.map(({ endpoint }) => endpoint), ...proxies.flatMap(proxy => proxy.endpoints)];
  return endpoints.every(endpoint => urls.some(url => isSameEndpoint(url, endpoint)));
}

async function* followLab(
  url: string,
  server: Server,
  params: TraceParams,
  notify: Notify,
): AsyncGenerator<TraceBatch> {
  const lab = await logInToLab(parseLabUrl(url), credentialsOf(server));
  const body = await streamLab(lab, `trace?${formatQuery(params)}`);
  try {
    for await (const events of readEvents<TraceEvents>(body)) {
      let batch = { dropped: 0, records: [] as TraceRecordJson[] };
      for (const [event, data] of events) {
        if (event === 'started') notify(STARTED);
        else if (event === 'request') batch.records.push(data);
        else {
          yield batch;
          if (event === 'end')
            throw failed(`the trace has ended: ${data.message}${data.code === 'login' ? LOGIN_REMEDY : ''}`);
          batch = { dropped: data.count, records: [] };
        }
      }
      yield batch;
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error;
  }
  throw failed(ENDED);
}

function credentialsOf({ username, password = '' }: Server): Credentials | undefined {
  return username === undefined ? undefined : { username, password };
}

async function* followMembers(server: Server, params: TraceParams, notify: Notify): AsyncGenerator<TraceBatch> {
  const onOpen = (isFirst: boolean): void => notify(isFirst ? STARTED : REOPENED);
  for await (const message of followStream(server, TRACE, encodeRequest(params), onOpen)) {
    yield JSON.parse(decode('kvorumpb.TraceResponse', message).json);
  }
}

function encodeRequest(params: TraceParams): Uint8Array {
  try {
    const {
      method = [],
      prefix = new Uint8Array(),
      proxy = '',
      watchEvents = false,
      keepAlives = false,
      failuresOnly = false,
      values = false,
      rate = 0,
    } = decodeMatcher(params);
    const kinds = { watch_events: watchEvents, keep_alives: keepAlives, failures_only: failuresOnly, values };
    return encode('kvorumpb.TraceRequest', { methods: [method].flat(), prefix, proxy, ...kinds, rate: BigInt(rate) });
  } catch (error) {
    throw error instanceof LabError ? invalidOption(error.message) : error;
  }
}
