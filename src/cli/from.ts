/**
 * `--from URL`: the server that a new cluster begins from. Its credentials are those of every verb: ETCDCTL_USER,
 * ETCDCTL_CACERT and so on.
 */
import type { ClusterOptions } from '../host/config/options.js';

/** The options with all that a client of that server needs. Rejects with StartError. */
export async function withServer(options: ClusterOptions): Promise<ClusterOptions> {
  if (typeof options.from !== 'string') return options;
  const { serverOf } = await import('./server.js');
  return { ...options, from: await serverOf({ endpoints: options.from }, process.env, '') };
}
