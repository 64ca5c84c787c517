/**
 * Runs Prometheus and Grafana with Docker Compose. The relay listens on loopback, and each kind of engine reaches it in
 * its own way:
 *
 *     engine                           Prometheus reaches the relay                  the browser reaches the servers
 *     Docker or Podman on Linux        on the host's network                         on the host's network
 *     runs this process's container    on that container's network                   on that container's network
 *     in a virtual machine (Desktop)   at host.docker.internal                       on ports published to 127.0.0.1
 *     rootless Docker                  through a unix socket, by a socat container   on ports published to 127.0.0.1
 *
 * The configuration is inside the Compose file, because not every engine may mount the temporary directory. Compose
 * reads that file from its standard input, because a snap cannot even read the directory.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import type { Engine, Network } from './engine.js';
import {
  connectServers,
  type Program,
  RETENTION_FLAG,
  type RunPlan,
  type RunSettings,
  type Runtime,
} from './runtime.js';
import { COMPOSE, escapeVariables, type Texts } from './templates.js';

/** The fields that are taken from a service in the package's compose.yml. */
interface Service {
  readonly image: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes: readonly string[];
}

const SOCAT_IMAGE = 'alpine/socat:1.8.1.3';
const RELAY_SOCKET = 'relay.sock';

export function createContainerRuntime(engine: Engine): Runtime {
  return {
    description: `Prometheus and Grafana with ${engine.name}`,
    hasGrafana: true,
    plan: (templates, settings) => planContainers(engine, templates, settings),
  };
}

function planContainers({ name, compose, network }: Engine, texts: Texts, settings: RunSettings): RunPlan {
  const project = [...compose, '--project-name', `kvorum-dashboards-${randomBytes(4).toString('hex')}`] as const;
  const input = stringify(describeProject(network, texts, settings), { lineWidth: 0, version: '1.1' });
  const run = (action: string, ...flags: string[]): Program => ({
    name: `${name.toLowerCase()} compose ${action}`,
    command: [...project, '--file', '-', action, ...flags],
    input,
  });
  return {
    files: new Map(),
    relay: network === 'rootless' ? join(settings.directory, RELAY_SOCKET) : settings.ports.relay,
    preparation: run('create'),
    servers: [run('up', '--abort-on-container-exit')],
    // Without a file, Compose finds the containers by the name of the project.
    removal: [...project, 'down', '--volumes', '--timeout', '1'],
  };
}

function describeProject(network: Network, texts: Texts, { ports, password }: RunSettings): object {
  const isShared = network !== 'virtual-machine' && network !== 'rootless';
  const relayHost = isShared ? '127.0.0.1' : { 'virtual-machine': 'host.docker.internal', rootless: 'relay' }[network];
  const prometheusHost = isShared ? '127.0.0.1' : 'prometheus';
  connectServers(texts, `${relayHost}:${ports.relay}`, `${prometheusHost}:${ports.prometheus}`);

  const { services } = parse(texts.get(COMPOSE) as string) as { services: Record<'prometheus' | 'grafana', Service> };
  const listenHost = isShared ? '127.0.0.1' : '0.0.0.0';
  const configs: Record<string, { content: string }> = {};
  /** Replaces a mounted folder by copies of its files. */
  const embed = (volume: string): object[] => {
    const [folder, mountPoint] = volume.slice('./'.length).split(':') as [string, string];
    return [...texts]
      .filter(([name]) => name.startsWith(`${folder}/`))
      .map(([name, text]) => {
        const source = `file-${Object.keys(configs).length + 1}`;
        configs[source] = { content: escapeVariables(text) };
        return { source, target: escapeVariables(`${mountPoint}${name.slice(folder.length)}`) };
      });
  };
  const describeService = (name: keyof typeof services): object => ({
    image: services[name].image,
    // An engine that remaps users allows its network only to containers that are not remapped.
    ...(isShared
      ? { network_mode: network, ...(network === 'host' && { userns_mode: 'host' }) }
      : { ports: [`127.0.0.1:${ports[name]}:${ports[name]}`] }),
    configs: services[name].volumes.flatMap(embed),
  });
  const prometheus = {
    ...describeService('prometheus'),
    command: [
      '--config.file=/etc/prometheus/prometheus.yml',
      '--storage.tsdb.path=/prometheus',
      RETENTION_FLAG,
      `--web.listen-address=${listenHost}:${ports.prometheus}`,
    ],
  };
  const grafana = {
    ...describeService('grafana'),
    environment: {
      ...services.grafana.environment,
      GF_SERVER_HTTP_ADDR: listenHost,
      GF_SERVER_HTTP_PORT: String(ports.grafana),
      GF_SECURITY_ADMIN_PASSWORD: password,
      // Docker passes the user's proxy settings to containers.
      NO_PROXY: prometheusHost,
    },
  };
  const relay = {
    image: SOCAT_IMAGE,
    command: [`TCP-LISTEN:${ports.relay},fork,reuseaddr`, `UNIX-CONNECT:/${RELAY_SOCKET}`],
    volumes: [`./${RELAY_SOCKET}:/${RELAY_SOCKET}`],
    // SELinux would deny the connection to a socket of the host.
    security_opt: ['label=disable'],
  };
  return { services: { prometheus, grafana, ...(network === 'rootless' && { relay }) }, configs };
}
