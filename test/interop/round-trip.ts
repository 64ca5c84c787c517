/**
 * Runs the snapshot round trip manually, at any size:
 *
 *   node dist/test/interop/round-trip.js [--keys 1000000] [--value-bytes 1024] [--releases 3.4,3.7] [--directory DIR]
 *
 * Prints the durations and the peak memory of every process. Exits with code 1 at the first difference.
 */
import { parseArgs } from 'node:util';
import { removeDirectory, temporaryDirectory } from '../support/directory.js';
import { type EtcdVersion, findEtcd } from '../support/etcd.js';
import { runRoundTrip } from './round-trip-steps.js';

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    'value-bytes': { type: 'string', default: '1024' },
    releases: { type: 'string', default: '3.4,3.7' },
    directory: { type: 'string' },
  },
});

for (const release of values.releases.split(',') as EtcdVersion[]) {
  const binaries = await findEtcd(release);
  if (binaries === undefined) throw new Error(`etcd ${release} is not available; run \`npm run peers\` to install it`);
  const directory = temporaryDirectory(undefined, { parent: values.directory });
  console.log(`${values.keys} keys with values of ${values['value-bytes']} bytes, etcd ${binaries.version}`);
  const keys = Number(values.keys);
  const valueBytes = Number(values['value-bytes']);
  await runRoundTrip({ binaries, directory, keys, valueBytes, log: line => console.log(`  ${line}`) });
  removeDirectory(directory);
  console.log('  the data is identical at every stage');
}
