/**
 * `--from URL`: the server whose data seeds a new cluster. Its credentials come from the same variables as for the
 * other commands: ETCDCTL_USER, ETCDCTL_CACERT and so on.
 */
import type { ClusterOptions } from '../../host/config/options.js';
import { parseArguments } from '../args/parse.js';

/** Replaces a URL in `options.from` with complete connection options. Rejects with StartError. */
export async function withServer(options: ClusterOptions): Promise<ClusterOptions> {
  if (typeof options.from !== 'string') return options;
  const { accessFlags, readServer } = await import('../connect/server.js');
  const { values } = parseArguments([], accessFlags);
  return { ...options, from: await readServer({ ...values, endpoints: options.from }, process.env, '') };
}
