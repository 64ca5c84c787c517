/** Names an option in a message: by its flag for users of the commands, by its property for users of the library. */
import type { ClusterOptions, ClusterTlsOptions } from './options.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from './schema.js';

const SPECS: OptionSpecs = { ...OPTIONS, ...TLS_OPTIONS };

/** A property of the process: it is either a command or a program that embeds the library. */
let usesFlagNames = false;

/** Makes messages name flags instead of options. The command calls it once, at startup. */
export function enableFlagNames(): void {
  usesFlagNames = true;
}

/** Returns the name of an option for a message. */
export function nameOf(option: keyof ClusterOptions | keyof ClusterTlsOptions | 'listenPeerUrls'): string {
  // Only kvorum-etcd has a peer port.
  if (option === 'listenPeerUrls') return '--listen-peer-urls';
  const flag = SPECS[option]?.flag;
  return flag === undefined ? option : optionOrFlag(option, `--${flag}`);
}

/** Returns the spelling of a setting that the reader of a message has used. */
export function optionOrFlag(option: string, flag: string): string {
  return usesFlagNames ? flag : option;
}
