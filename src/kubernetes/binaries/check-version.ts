/** Asks a program of Kubernetes for its version, because only the path of an installed release tells it. */
import { escapeLine } from '../../base/escape.js';
import { StartError } from '../../base/start-error.js';
import { orAborted } from '../../client/scope.js';
import { optionOrFlag } from '../../host/config/spelling.js';
import type { Workspace } from '../../host/workspace/workspace.js';

/** Rejects with StartError unless the program's version matches `pattern`, a result of `parseVersionPattern`. */
export async function checkVersion(
  path: string,
  pattern: string,
  workspace: Workspace,
  signal: AbortSignal,
): Promise<void> {
  const { description, lastLines } = await orAborted(workspace.run([path, '--version']).exited, signal);
  const version = /^Kubernetes v(\S+)/m.exec(lastLines.join('\n'))?.[1];
  // A distribution adds a suffix, as in 1.34.1+k3s1.
  if (version?.startsWith(pattern) && !/^\d/.test(version.slice(pattern.length))) return;
  const option = optionOrFlag('the option version', '--kubernetes-version');
  const found = version === undefined ? `reports no version (it ${description})` : `is ${version}`;
  const remedy = `select that release with ${optionOrFlag('binaries or ', '')}KUBEBUILDER_ASSETS, or omit the version`;
  const message = `${option} is ${pattern}, but ${path} ${found}; ${remedy}`;
  throw new StartError('KVORUM_UNSUPPORTED_ENVIRONMENT', escapeLine(message));
}
