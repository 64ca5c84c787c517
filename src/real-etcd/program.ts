/** Identifies an etcd binary. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { escapeLine } from '../base/escape.js';
import { invalidOption } from '../base/start-error.js';
import { findProgram } from '../runtime/programs.js';

export interface EtcdProgram {
  readonly path: string;
  /** Such as `3.7.0`. */
  readonly version: string;
  /** The flags that its help lists, without dashes. */
  readonly flags: ReadonlySet<string>;
  /** Whether the program is `kvorum-etcd`, which reports a version of etcd too. */
  readonly isKvorum: boolean;
}

const OUTPUT_TIMEOUT_MS = 30_000;
const UNSUPPORTED_VERSION = /^([0-2]|3\.[0-3])\./;

/** Runs `path` for its version and its help. Resolves with undefined if it is no etcd. */
export async function readEtcdProgram(path: string): Promise<EtcdProgram | undefined> {
  const about = await readOutput(path, '--version');
  const version = /^etcd Version: (\S+)/.exec(about)?.[1];
  if (version === undefined) return undefined;
  const flags = new Set((await readOutput(path, '--help')).match(/(?<=^\s*--)[\w-]+/gm));
  return { path, version, flags, isKvorum: /^kvorum: /m.test(about) };
}

/** Returns the etcd that tests run on. `source` is the flag or variable that names it. Rejects with StartError. */
export async function findEtcdForTests(command: string, source: string): Promise<EtcdProgram> {
  const reject = (problem: string) =>
    invalidOption(
      `${source}: ${command === '' ? 'an empty path' : escapeLine(command)} ${problem}; give the absolute path of etcd 3.4 or later`,
    );
  const path = findProgram(command);
  if (path === undefined) throw reject('does not exist or is not an executable file');
  const program = await readEtcdProgram(path);
  if (program === undefined) throw reject('is not etcd, because --version prints no "etcd Version"');
  if (program.isKvorum) throw reject('is kvorum-etcd, not a real etcd');
  if (UNSUPPORTED_VERSION.test(program.version)) throw reject(`is etcd ${program.version}`);
  return program;
}

/** Returns `environment` without the variables that configure etcd or its tools. */
export function withoutEtcdVariables(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !/^ETCD(CTL)?_/.test(name)));
}

/** Returns what a program prints for a flag, or nothing if it fails. */
function readOutput(path: string, flag: string): Promise<string> {
  const options = { env: withoutEtcdVariables(process.env), timeout: OUTPUT_TIMEOUT_MS, windowsHide: true };
  const running = promisify(execFile)(path, [flag], { ...options, killSignal: 'SIGKILL' });
  running.child.stdin?.end();
  return running.then(
    ({ stdout, stderr }) => stdout + stderr,
    () => '',
  );
}
