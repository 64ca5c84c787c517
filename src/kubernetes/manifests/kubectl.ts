/** Runs the user's kubectl, for what kvorum would otherwise have to imitate. */
import { join, resolve } from 'node:path';
import { orAborted } from '../../client/scope.js';
import { findProgramIn } from '../../runtime/programs.js';
import { findBinary } from '../binaries/find.js';
import type { ControlPlaneContext } from '../context.js';
import { formatJson } from './json.js';

export type KubectlContext = Pick<ControlPlaneContext, 'options' | 'workspace'>;

/** `failure` is like `kubectl apply exited with code 1: ...`. */
type Outcome = { readonly isDone: boolean; readonly failure: string };

/** Its methods reject only with the signal's reason. */
export interface Kubectl {
  /** Builds the kustomization in `directory` into the file `output`, which the next call replaces. */
  kustomize(directory: string): Promise<Outcome & { readonly output: string }>;
  apply(object: object, kubeconfig: string): Promise<Outcome>;
}

/** Returns undefined if kubectl is not installed. */
export function findKubectl({ options, workspace }: KubectlContext, signal: AbortSignal): Kubectl | undefined {
  const path = findProgram(options.binaries);
  if (path === undefined) return undefined;
  const run = async (args: readonly string[], input?: string): Promise<Outcome> => {
    // The user's preferences could select a server-side apply, or pruning.
    const env = { ...process.env, KUBERC: 'off' };
    const { code, description, lastLines } = await orAborted(
      workspace.run([path, ...args], { env, input }).exited,
      signal,
    );
    // Warnings precede the error, and so does the whole patch that the API server has rejected.
    const lines = lastLines.filter(line => !/^(#|Warning:)/.test(line));
    const reason = lines.join(' ').replace(/^.*for: "STDIN": (error when patching "STDIN": )?/, '');
    return { isDone: code === 0, failure: `kubectl ${args[0]} ${description}${reason && `: ${reason}`}` };
  };
  return {
    async kustomize(directory) {
      const output = workspace.write('kustomized.yaml', '');
      return { ...(await run(['kustomize', `--output=${output}`, resolve(directory)])), output };
    },
    apply(object, kubeconfig) {
      const cache = join(workspace.directory, 'kubectl-cache');
      return run(['apply', `--kubeconfig=${kubeconfig}`, `--cache-dir=${cache}`, '--filename=-'], formatJson(object));
    },
  };
}

/** Any version will do, so the directory of the API server is only the first choice. */
function findProgram(directory: string | undefined): string | undefined {
  try {
    return findProgramIn('kubectl', directory === undefined ? [] : [directory]) ?? findBinary('kubectl');
  } catch {
    return undefined;
  }
}
