/**
 * The use of one cluster by one test.
 *
 * Invariant: every address that the test learns belongs to its loan, and is closed with it. The endpoints are those of
 * a proxy, the lab has a new port and token, and the API server is behind a relay. A client that the test has leaked
 * therefore cannot reach the cluster again.
 */
import { randomUUID } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { relative } from 'node:path';
import type { Cluster } from '../host/cluster/cluster.js';
import type { ClusterProxy } from '../host/cluster/proxy.js';
import type { ResourceScope } from '../host/cluster/resource-scope.js';
import { ExtraAddress } from '../host/endpoint/extra-address.js';
import { ProxyLink } from '../host/proxy/link.js';
import { Relay } from '../host/proxy/relay.js';
import type { Kubernetes } from '../kubernetes/types.js';
import { openLab } from '../lab/server.js';
import { listMembers } from '../lab/state.js';
import { openEtcdLab } from '../real-etcd/lab.js';
import { realClock } from '../runtime/real-clock.js';
import { portOf } from '../testing/core/options.js';
import type { RunningCluster } from '../testing/core/running-cluster.js';
import { RunningEtcd } from '../testing/core/running-etcd.js';
import type { RunningKvorum } from '../testing/core/running-kvorum.js';
import { INITIAL } from './pooled-cluster.js';
import type { UsedPorts } from './used-ports.js';

const PROXY_NAME = 'default';

/** The response to `POST /clusters`. */
export interface Loan {
  readonly server: Cluster['server'];
  readonly endpoints: readonly string[];
  /** The lab's URL with its token. */
  readonly lab: string;
  /** Identifies the loan in the pool's routes. */
  readonly id: string;
  /** The paths of the generated certificates, with the option `tls`. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | undefined;
  /** The path of a kubeconfig, with the option `kubernetes`. */
  readonly kubeconfig: string | undefined;
  /** For a cache of results: the paths in the options and that of the etcd binary, relative to the pool's directory. */
  readonly inputs: readonly string[];
}

/** Opens the addresses for a test. They close with `scope`, which must be the open scope of the cluster. */
export async function openLoan(running: RunningCluster, scope: ResourceScope, usedPorts: UsedPorts): Promise<Loan> {
  const { cluster, kubernetes } = running;
  const id = randomUUID();
  const proxy = await cluster.proxy(PROXY_NAME);
  const recordPorts = (): void => usedPorts.add(cluster.proxies.flatMap(({ endpoints }) => endpoints));
  // An action can open further endpoints, and close them before the end of the test.
  const lab = await openLoanLab(running, proxy, scope, recordPorts);
  recordPorts();
  const kubeconfig = kubernetes && (await relayApiServer(kubernetes, id, scope, usedPorts));
  const programs = running instanceof RunningEtcd ? running.etcd.members.map(({ process }) => process.command[0]) : [];
  const inputs = [...running.inputs.paths, ...new Set(programs)].map(path => relative('', path) || '.');
  return { server: cluster.server, endpoints: proxy.endpoints, lab, id, tls: cluster.tls?.files, kubeconfig, inputs };
}

/** Opens the lab of a loan, and returns its URL with the token. */
async function openLoanLab(
  running: RunningCluster,
  proxy: ClusterProxy,
  scope: ResourceScope,
  onAction: () => void,
): Promise<string> {
  if (running instanceof RunningEtcd) {
    const resets: Promise<void>[] = [];
    const reset = (): Promise<void> => {
      const restored = running.restore(INITIAL);
      resets.push(restored);
      return restored;
    };
    const lab = await openEtcdLab(running.etcd, { proxy, onAction, reset });
    // A reset that the test has not awaited would delete the keys of the next test.
    scope.add(async () => void (await Promise.allSettled([lab.close(), ...resets])));
    return lab.url;
  }
  const initial = (running as RunningKvorum).checkpointOf(INITIAL);
  const lab = await openLab(running.cluster, undefined, { proxy, initial, isPrivate: true });
  scope.add(() => lab.close());
  // The exit of the process would wait for a delayed fsync.
  scope.add(() => {
    for (const { handle } of listMembers(running.cluster)) handle.diskFaults.set({});
  });
  lab.onAction(onAction);
  return lab.variable;
}

/** Opens a port that relays to the API server, and returns the path of a kubeconfig for that port. */
async function relayApiServer(
  { url, kubeconfig }: Kubernetes,
  id: string,
  scope: ResourceScope,
  usedPorts: UsedPorts,
): Promise<string> {
  const link = new ProxyLink(PROXY_NAME, realClock);
  const listener = new ExtraAddress({ host: '127.0.0.1', port: 0, secure: true });
  await listener.open(undefined, socket => void new Relay(link, socket, portOf(url)));
  const path = `${kubeconfig}-${id}`;
  scope.add(() => {
    listener.close();
    link.reset();
    return rm(path, { force: true });
  });
  const relayUrl = `https://127.0.0.1:${listener.address.port}`;
  usedPorts.add([relayUrl]);
  await writeFile(path, (await readFile(kubeconfig, 'utf8')).replace(url, relayUrl), { mode: 0o600 });
  return path;
}
