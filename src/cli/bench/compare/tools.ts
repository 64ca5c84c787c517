/** Finds and runs the client programs of a comparison, such as etcdctl. */
import { basename, dirname } from 'node:path';
import type { Command } from '../../../host/data/watchdog.js';
import { explainExit, type RunOptions } from '../../../host/workspace/subprocess.js';
import { inheritedOptions } from '../../../runtime/exec-argv.js';
import { findProgram, findProgramIn } from '../../../runtime/programs.js';
import { runMeasured } from '../start-cluster.js';
import type { Target } from '../target.js';

/** Returns the first of `names` that is next to the etcd binary, or else on the PATH. */
export function findTool(etcdBinary: string, ...names: string[]): string | undefined {
  const own = basename(etcdBinary) === etcdBinary ? [] : [dirname(etcdBinary)];
  return [...names.map(name => findProgramIn(name, own)), ...names.map(name => findProgram(name))].find(Boolean);
}

/** Returns the result of {@link findTool}. Throws if there is none. */
export function requireTool(etcdBinary: string, ...names: string[]): string {
  const path = findTool(etcdBinary, ...names);
  if (path !== undefined) return path;
  throw new Error(`cannot find ${names.join(' or ')}; put it next to ${etcdBinary} or on the PATH`);
}

/** Runs a program to its end. Rejects with its last line if it fails. */
export async function runTool({ started }: Target, command: Command, options: RunOptions): Promise<void> {
  const tool = runMeasured(started.workspace, command, { ...options, env: inheritedOptions().env });
  const exit = await tool.exited;
  if (exit.code !== 0) throw new Error(`${basename(command[0])} failed: ${explainExit(exit)}`);
}
