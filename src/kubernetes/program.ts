/** Runs a program of Kubernetes in a workspace, and finds the reason for its exit in its log. */
import { readFileSync } from 'node:fs';
import { basename, join, parse } from 'node:path';
import { escapeLine } from '../base/escape.js';
import { StartError } from '../base/start-error.js';
import type { Workspace } from '../host/workspace/workspace.js';
import { platform } from '../runtime/platform.js';

/** Command-line flags by name, without the dashes. A flag whose value is undefined is left out; a list repeats it. */
export type Flags = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

export interface Program {
  readonly logFile: string;
  /** Resolves when the program has exited for any reason, with an error that describes the exit. */
  readonly exited: Promise<StartError>;
  /** Kills the program and waits for its exit. */
  kill(): Promise<void>;
}

/** Go's default of 100 costs the API server a third more CPU time at its start. */
const GO_GC_PERCENT = '400';
/** Go programs print the reason for an exit as `Error: ...`, or as a log line of the severity error or fatal. */
const ERROR_LINE = /^(?:Error: |panic: |[EF]\d{4} [^\]]*\] )(.*)/;

/** Starts a program, which does not keep this process alive. Its log replaces that of its previous run. */
export function runProgram(workspace: Workspace, path: string, flags: Flags): Program {
  const args = Object.entries(flags).flatMap(([name, value]) => [value ?? []].flat().map(each => `--${name}=${each}`));
  const logFile = join(workspace.directory, `${parse(path).name}.log`);
  const env = { GOGC: GO_GC_PERCENT, ...process.env, ...exemptEtcdFromProxy(flags) };
  // The program has nothing to save, and after SIGTERM it would wait for open watches.
  const subprocess = workspace.run([path, ...args], { env, logFile, stopSignal: 'SIGKILL' });
  const name = platform.executableSuffix === '' ? basename(path) : parse(path).name;
  const exited = subprocess.exited.then(({ code, description }) => {
    const reason = code === undefined ? '' : findReason(logFile);
    return new StartError('KVORUM_KUBERNETES_EXITED', `${name} ${description}${reason}`);
  });
  return { logFile, exited, kill: () => subprocess.stop() };
}

/** Go uses a proxy for every address but loopback, and so for a cluster that listens on 0.0.0.0. */
function exemptEtcdFromProxy({ 'etcd-servers': servers }: Flags): NodeJS.ProcessEnv {
  const addresses = String(servers).match(/(?<=https?:\/\/)[^,/]+/g);
  if (addresses === null) return {};
  return { NO_PROXY: [process.env.NO_PROXY || process.env.no_proxy || [], addresses].flat().join(',') };
}

/** Returns the last error in the log, or else its last line, as the end of a message. */
function findReason(logFile: string): string {
  let lines: string[];
  try {
    lines = readFileSync(logFile, 'utf8').trim().split(/\r?\n/);
  } catch {
    return '';
  }
  const reason = lines.map(line => ERROR_LINE.exec(line)?.[1]).findLast(Boolean) ?? lines.at(-1);
  return reason ? `: ${escapeLine(reason)}` : '';
}
