/** The errors of a trial that does not reach its incident. */
import { StartError } from '../../base/start-error.js';
import type { Exit } from '../../host/workspace/subprocess.js';
import { EXIT_NOT_EXECUTABLE, EXIT_NOT_FOUND } from '../exec/run-command.js';
import type { Activity } from './activity.js';
import type { ProbeState } from './expectations/probe.js';
import { formatSection } from './lines.js';
import { STARVATION_REMEDY } from './starvation.js';

interface FailedStart {
  readonly program: string;
  readonly pid: number | undefined;
  readonly exit: Exit | undefined;
  readonly activity: Activity;
  readonly probe: ProbeState | undefined;
  readonly isConnected: boolean;
  readonly limitMs: number;
  readonly isParallel: boolean;
  readonly starvation: string | undefined;
}

export const PATH_ADVICE = 'check its path and its permissions';
const ENDPOINTS_ADVICE =
  "make it read KVORUM_ENDPOINTS or ETCDCTL_ENDPOINTS, pass them with sh -c 'PROGRAM --endpoints $KVORUM_ENDPOINTS', " +
  'or serve its fixed port with --port 2379';
const TRAFFIC_ADVICE = 'if it uses etcd only on demand, use a --probe that makes it do so';
const PORT_ADVICE =
  'with --parallel, a likely cause is a fixed port that another trial uses, so make the program and the probe use ' +
  'KVORUM_DRILL_PORT, or remove --parallel';

export function explainFailedStart(start: FailedStart): string {
  const { program, pid, exit, activity, isParallel, starvation } = start;
  const cannotRun = pid === undefined || exit?.code === EXIT_NOT_FOUND || exit?.code === EXIT_NOT_EXECUTABLE;
  if (exit !== undefined && cannotRun && activity.seconds.size === 0) {
    return `cannot run ${program}: it ${exit.description}; ${PATH_ADVICE}`;
  }
  const [symptom, advice] = describeSymptom(start);
  const remedies = [starvation && STARVATION_REMEDY, isParallel && PORT_ADVICE, advice].filter(Boolean);
  return `${starvation ? `${starvation}: ` : ''}${symptom}; ${remedies.join('. Otherwise, ')}`;
}

/** Returns what has happened, and the advice for its usual cause. */
function describeSymptom({ program, exit, activity, probe, isConnected, limitMs }: FailedStart): [string, string] {
  const hasSucceeded = activity.firstSuccessMs !== undefined;
  if (!hasSucceeded && activity.lastFailure.text !== '') {
    return [
      `every request of ${program} failed (${activity.lastFailure.text})`,
      'create its users and data with --setup',
    ];
  }
  if (exit !== undefined) {
    if (!hasSucceeded) return [`${program} did not connect and ${exit.description}`, ENDPOINTS_ADVICE];
    return [`${program} ${exit.description} before the incident`, 'give the drill a program that keeps running'];
  }
  const within = `within ${limitMs / 1_000} s`;
  if (probe?.successes === 0) {
    const advice = hasSucceeded ? '' : `. ${program} has sent no request; ${ENDPOINTS_ADVICE}`;
    const failure = probe.failure ?? 'has not finished';
    return [
      `--probe did not succeed ${within}, before any incident: it ${failure}`,
      `fix it, or raise --timeout${advice}`,
    ];
  }
  if (isConnected) return [`${program} has a connection, but sent no request ${within}`, TRAFFIC_ADVICE];
  return [`${program} did not connect ${within}`, `${ENDPOINTS_ADVICE}; ${TRAFFIC_ADVICE}`];
}

export function commandFailed(
  message: string,
  output: readonly string[],
  probeOutput: readonly string[] = [],
): StartError {
  const sections = [...formatSection('Last output', output), ...formatSection('Output of --probe', probeOutput)];
  return new StartError('KVORUM_COMMAND_FAILED', [message, ...sections].join('\n'));
}
