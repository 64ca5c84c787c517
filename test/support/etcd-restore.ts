/** The output of `etcdctl snapshot restore`, for tests that run without etcd. */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The cluster in the WAL below. Its token was `t`. */
export const RESTORED = {
  clusterId: '83a460ff3a40c98',
  id: 'd5811b26ae265d01',
  name: 'infra0',
  peerUrls: ['http://127.0.0.1:12380'],
} as const;

/** The records that etcdctl 3.4 wrote. They do not depend on the snapshot. */
export const RESTORED_WAL = Buffer.from(
  'BAAAAAAAAIQIBBAAAAAAAB8AAAAAAACBCAEQ8+vXwwEaFQiBupnx6uTGwNUBEJiZkJ3/wZGdCAAOAAAAAAAAgggFEJusutILGgQIABAAAAB0AAAA' +
    'AAAAhAgCEK3aztcGGmoIARABGAEiYggAEAAYgbqZ8erkxsDVASJReyJpZCI6MTUzODQ2MDc2NTUwMTg3ODE5NTMsInBlZXJVUkxzIjpbImh0dHA6' +
    'Ly8xMjcuMC4wLjE6MTIzODAiXSwibmFtZSI6ImluZnJhMCJ9AAAAABkAAAAAAACHCAMQ57nokgwaDwgBEIG6mfHq5MbA1QEYAQAAAAAAAAAOAAAA' +
    'AAAAgggFEPGP3v8GGgQIARABAAA=',
  'base64',
);

/** The path of the WAL file in a data directory. */
export const WAL_PATH = join('member', 'wal', '0000000000000000-0000000000000000.wal');

/** Writes etcd's files for a snapshot file, whose digest is cut off. */
export function writeEtcdRestore(snapshot: string, dataDir: string): void {
  for (const folder of ['snap', 'wal']) mkdirSync(join(dataDir, 'member', folder), { recursive: true });
  writeFileSync(join(dataDir, 'member', 'snap', 'db'), readFileSync(snapshot).subarray(0, -32));
  writeFileSync(join(dataDir, WAL_PATH), Buffer.concat([RESTORED_WAL, Buffer.alloc(4096)]));
}

/** Returns every path below a directory, with a digest for each file. */
export function treeOf(directory: string): string[] {
  return (readdirSync(directory, { recursive: true }) as string[]).sort().map(name => {
    const path = join(directory, name);
    return statSync(path).isFile() ? `${name} ${createHash('sha1').update(readFileSync(path)).digest('hex')}` : name;
  });
}
