/** Names an option in a message: by its flag for users of the commands, by its property for users of the library. */
import type { ClusterOptions, ClusterTlsOptions } from './options.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from './schema.js';
import { optionOrFlag } from './spelling.js';

const SPECS: OptionSpecs = { ...OPTIONS, ...TLS_OPTIONS };

/** Returns the name of an option for a message. */
export function nameOf(option: keyof ClusterOptions | keyof ClusterTlsOptions | 'listenPeerUrls'): string {
  // Only kvorum-etcd has a peer port.
  if (option === 'listenPeerUrls') return '--listen-peer-urls';
  const flag = SPECS[option]?.flag;
  return flag === undefined ? option : optionOrFlag(option, `--${flag}`);
}
