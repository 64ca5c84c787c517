/** Chooses what runs Prometheus and Grafana, and tells the user what to do if one of them is missing. */
import { invalidOption, StartError } from '../../base/start-error.js';
import { findProgram } from '../../runtime/programs.js';
import type { Printer } from '../terminal/printer.js';
import { reportWait } from '../terminal/waiting.js';
import { findBinaries } from './binaries.js';
import { createContainerRuntime } from './compose.js';
import { findEngine } from './engine.js';
import type { Row, Runtime } from './runtime.js';

const ENGINES = ['docker', 'podman'] as const;
const PROMETHEUS_DOWNLOAD = 'https://prometheus.io/download/';
const GRAFANA_DOWNLOAD = 'https://grafana.com/get';

/**
 * Chooses Docker, Podman or the installed programs, in that order. `wanted` is the value of --runtime, and
 * `consoleCommand` prints the URL of the cluster's console. Rejects with StartError.
 */
export async function chooseRuntime(
  wanted: string | undefined,
  consoleCommand: string | undefined,
  print: Printer,
): Promise<Runtime> {
  const isWanted = (name: string): boolean => wanted === undefined || wanted === name;
  if (![...ENGINES, 'binaries'].some(isWanted)) {
    throw invalidOption(`--runtime must be docker, podman or binaries, got ${wanted}`);
  }
  // Podman is not mentioned to a user who has neither installed nor asked for it.
  const engines = ENGINES.filter(
    name => name === wanted || (isWanted(name) && (name === 'docker' || findProgram(name))),
  );
  const obstacles: string[] = [];
  for (const engine of engines) {
    const found = await reportWait(`${engine} to respond`, findEngine(engine));
    if (typeof found === 'string') {
      if (!obstacles.includes(found)) obstacles.push(found);
    } else if (found.networkProblem !== undefined && wanted === undefined) {
      obstacles.push(`${found.networkProblem} (--runtime ${engine} tries it anyway)`);
    } else {
      if (found.networkProblem)
        print.error(`kvorum: warning: ${found.networkProblem}; if the start fails, use --runtime binaries\n`);
      return createContainerRuntime(found);
    }
  }
  const metricsView = consoleCommand && `the console's Metrics view needs no Grafana: ${consoleCommand} prints its URL`;
  const remedies = metricsView ? [metricsView] : [];
  if (isWanted('binaries')) {
    const found = findBinaries(print);
    if (typeof found !== 'string') {
      const advice: Row[] = [
        ['Grafana', `not found; to install it, see ${GRAFANA_DOWNLOAD}`],
        ...obstacles.map((obstacle): Row => ['', `no containers: ${obstacle}`]),
        ...remedies.map((remedy): Row => ['', remedy]),
      ];
      return found.hasGrafana ? found : { ...found, advice };
    }
    obstacles.push(found);
    remedies.push(`to install Grafana, see ${GRAFANA_DOWNLOAD}`, `to install Prometheus, see ${PROMETHEUS_DOWNLOAD}`);
  }
  const message = [`cannot start Prometheus and Grafana: ${obstacles.join(', and ')}`, ...remedies].join('; ');
  throw new StartError('KVORUM_UNSUPPORTED_ENVIRONMENT', message);
}
