/** The command lines of etcd's restore procedure. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { KVORUM_ETCD, readOutput, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { type EtcdVersion, requireEtcd } from '../support/etcd.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';

/** Returns the programs and command lines of a test; undefined if the release is not available. */
export async function setUp(t: TestContext, release: EtcdVersion, count = 1) {
  const binaries = await requireEtcd(t, release);
  if (binaries === undefined) return undefined;
  const directory = temporaryDirectory(t);
  const urls = (await freePorts(2 * count)).map(port => `http://127.0.0.1:${port}`);
  const peers = urls.splice(count);
  const run = (program: string, args: readonly string[]) => readOutput(program, args, { cwd: directory });
  const membership = (at: number) => [
    `--name=n${at}`,
    `--data-dir=${join(directory, `d${at}`)}`,
    `--initial-advertise-peer-urls=${peers[at]}`,
    `--initial-cluster=${peers.map((url, each) => `n${each}=${url}`).join()}`,
  ];
  const flags = (at: number) => [
    ...membership(at),
    '--bcrypt-cost=4',
    `--listen-peer-urls=${peers[at]}`,
    `--listen-client-urls=${urls[at]}`,
    `--advertise-client-urls=${urls[at]}`,
  ];
  return {
    binaries,
    directory,
    urls,
    flags,
    control: (...args: string[]) =>
      run(binaries.control, [`--endpoints=${urls[0]}`, ...ETCDCTL_TIMEOUT_FLAGS, ...args]),
    start: (at: number, ...more: string[]) =>
      startCommand(t, process.execPath, [KVORUM_ETCD, ...flags(at), ...more], {
        cwd: directory,
        env: { TMPDIR: directory },
      }),
    /** Restores with a token that the command line does not have, as etcd's documentation does. */
    async restore(at: number, file: string, ...more: string[]) {
      rmSync(join(directory, `d${at}`), { recursive: true, force: true });
      await run(binaries.utility, [
        'snapshot',
        'restore',
        file,
        ...membership(at),
        '--initial-cluster-token=new',
        ...more,
      ]);
    },
    restoreWithDefaults: (file: string, dataDir: string) =>
      run(binaries.utility, ['snapshot', 'restore', file, '--data-dir', dataDir]),
  };
}
