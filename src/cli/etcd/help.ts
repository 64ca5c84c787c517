/** The output of `kvorum-etcd --help` and `--version`. Scripts search it for flags and for the version. */
import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { ETCD_FLAG_GROUPS, type EtcdFlag } from '../args/etcd-flags.js';
import { KVORUM_ONLY_FLAGS } from './command-line.js';

export const USAGE = `Usage:

  etcd [flags]
    Start an etcd server.

  etcd --version
    Show the version of etcd.

  etcd -h | --help
    Show the help information about etcd.

  etcd --config-file
    Path to the server configuration file. All other flags and environment variables are ignored then.
`;

export function helpText(): string {
  const groups = [...Object.entries(ETCD_FLAG_GROUPS), ['kvorum', KVORUM_ONLY_FLAGS] as const];
  const texts = groups.map(([title, flags]) => `${title}:\n${flags.map(flagText).join('')}`);
  return `${USAGE}\n${texts.join('\n')}
Flags can be set by environment variables (--data-dir is ETCD_DATA_DIR), except --port, --lab, --no-lab,
--help and --version.\n`;
}

function flagText({ name, defaultText, help }: EtcdFlag): string {
  return `  --${name} '${defaultText}'\n    ${help}\n`;
}

/** Returns the version text. Exactly one line contains `Version`, and its third word is etcd's version. */
export function versionText(): string {
  const { version, platform, arch } = process;
  return `etcd Version: ${ETCD_VERSION}\nkvorum: ${KVORUM_VERSION}\nNode.js: ${version}\nOS/Arch: ${platform}/${arch}\n`;
}
