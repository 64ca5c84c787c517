/** What `--help` and `--version` print in place of etcd: scripts look for flags and for the release in it. */
import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { ownFlags } from './command-line.js';
import { type EtcdFlag, flagGroups } from './flags.js';

export const usage = `Usage:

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
  const groups = [...Object.entries(flagGroups), ['kvorum', ownFlags] as const];
  const texts = groups.map(([title, flags]) => `${title}:\n${flags.map(flagText).join('')}`);
  return `${usage}\n${texts.join('\n')}
Flags can be set by environment variables (--data-dir is ETCD_DATA_DIR), except --port, --help and --version.\n`;
}

function flagText({ name, initial, help }: EtcdFlag): string {
  return `  --${name} '${initial}'\n    ${help}\n`;
}

/** One line with `Version`, whose third word is the release. */
export function versionText(): string {
  const { version, platform, arch } = process;
  return `etcd Version: ${ETCD_VERSION}\nkvorum: ${KVORUM_VERSION}\nNode.js: ${version}\nOS/Arch: ${platform}/${arch}\n`;
}
