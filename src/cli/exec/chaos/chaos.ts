/**
 * `kvorum exec --chaos`: runs a command while a seeded schedule of faults is injected. Each fault is one that a real
 * etcd deployment can show to a client, so a failure of the command is a bug in its handling of failures.
 */

import { plural } from '../../../base/prose.js';
import { StartError } from '../../../base/start-error.js';
import type { Cluster } from '../../../host/cluster/cluster.js';
import { realClock } from '../../../runtime/real-clock.js';
import type { Printer } from '../../terminal/printer.js';
import { injectClusterFault } from './cluster-faults.js';
import type { ChaosContext } from './context.js';
import { CHAOS_PROXY } from './flags.js';
import { injectRequestFault } from './request-faults.js';
import { createSchedule, firstFaultMsMax } from './schedule.js';
import { formatTimeline, type Note } from './timeline.js';

/** Maximum number of notes and of requests that are kept for the timeline. */
const HISTORY_MAX = 10_000;

/** Calls `run` with the endpoints for the command, and returns its exit code, or 1 if it has passed without a fault. */
export async function runWithChaos(
  cluster: Cluster,
  seed: number,
  print: Printer,
  run: (endpoints: readonly string[]) => Promise<number>,
): Promise<number> {
  print.error(`kvorum: chaos seed ${seed}\n`);
  const originMs = realClock.wallMs();
  const notes: Note[] = [];
  let faults = 0;
  const note = (text: string): void => {
    if (notes.push({ atMs: realClock.wallMs(), text }) > HISTORY_MAX) notes.shift();
  };
  const noteFault = (text: string): void => {
    faults += 1;
    note(text);
  };
  const exited = new AbortController();
  const proxy = await cluster.proxy(CHAOS_PROXY);
  const context = { cluster, proxy, client: cluster.host.client(), signal: exited.signal, note, noteFault };
  const trace = cluster.trace({ limit: HISTORY_MAX });
  const { requestFaults, clusterFaults } = createSchedule(seed);
  void injectAll(context, requestFaults, injectRequestFault);
  // The command may first compile or install for a long time.
  void waitForFirstRequest(cluster).then(() => injectAll(context, clusterFaults, injectClusterFault));

  const exitCode = await run(proxy.endpoints);
  exited.abort();
  for (const rule of cluster.rules) rule.remove();

  // A client gives up on each keep-alive that a stall holds, which would fill the timeline.
  const records = trace.stop().filter(({ kind }) => kind === 'request');
  const requests = records.length + trace.dropped;
  if (faults === 0) {
    const cause = requests === 0 ? 'sent no request to KVORUM_ENDPOINTS' : `ended after ${plural(requests, 'request')}`;
    const seconds = firstFaultMsMax(cluster.members.length) / 1_000;
    print.error(
      `kvorum: chaos injected no fault, because the command ${cause}; ` +
        `to meet a fault with any seed, it must run for more than ${seconds} s after its first request\n`,
    );
    return exitCode === 0 ? 1 : exitCode;
  }
  const summary = `${plural(faults, 'fault')} during ${plural(requests, 'request')}`;
  if (exitCode === 0) {
    print.error(`kvorum: the command passed with ${summary}\n`);
    return exitCode;
  }
  const timeline = formatTimeline(notes, records, originMs).map(line => `  ${line}\n`);
  print.error(`kvorum: the command failed with ${summary}:\n${timeline.join('')}`);
  print.error(`kvorum: to repeat this fault schedule, use --chaos --seed ${seed}\n`);
  return exitCode;
}

async function injectAll<Fault>(
  context: ChaosContext,
  faults: Iterable<Fault>,
  inject: (context: ChaosContext, fault: Fault) => Promise<void>,
): Promise<void> {
  for (const fault of faults) {
    if (context.signal.aborted) return;
    await inject(context, fault).catch((error: Error) => {
      // The command may remove rules and members through the lab, and an election may interrupt a fault.
      const isRemoved = error instanceof StartError && error.code === 'KVORUM_RULE_ENDED';
      if (!context.signal.aborted && !isRemoved) context.note(`a fault was not completed: ${error.message}`);
    });
  }
}

async function waitForFirstRequest(cluster: Cluster): Promise<void> {
  for await (const _ of cluster.trace({ limit: 1 })) return;
}
