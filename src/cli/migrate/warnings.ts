/** Finds what works at the source of a migration, or goes unnoticed there, and will fail at the target. */

import { readFile } from 'node:fs/promises';
import { posixQuote } from '../../base/escape.js';
import { decodePem } from '../../base/text-encoding.js';
import { findRunningCluster } from '../connect/running-cluster.js';
import { connectInternally, type Server } from '../connect/server.js';

const STATUS_TIMEOUT_MS = 10_000;

/** Returns one line for each problem, with its remedy. `dataDir` is the directory in which the source may run. */
export async function findWarnings(server: Server, dataDir: string | undefined): Promise<string[]> {
  return [...(await checkAlarms(server)), ...(await checkRevocationLists(server, dataDir))];
}

/** Unlike the list of alarms, a member's status needs no quorum. */
async function checkAlarms(server: Server): Promise<string[]> {
  using client = connectInternally(server);
  try {
    const { errors } = await client.status({ timeoutMs: STATUS_TIMEOUT_MS });
    return [...new Set(errors.join().match(/NOSPACE|CORRUPT/g))].map(
      alarm =>
        `the alarm ${alarm} is active, so an etcd that is restored from the snapshot will reject writes; ` +
        'remove the cause, and run etcdctl alarm disarm at the target',
    );
  } catch (error) {
    return [`cannot read the alarms of the source: ${(error as Error).message}; run etcdctl alarm list at the target`];
  }
}

/** No call returns a server's settings, so only a cluster on this machine can be checked. */
async function checkRevocationLists({ endpoints }: Server, dataDir: string | undefined): Promise<string[]> {
  const { members = [], crlFiles = [] } = (await findRunningCluster(dataDir).catch(() => undefined)) ?? {};
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  if (!endpoints.some(endpoint => urls.some(url => url.endsWith(endpoint)))) return [];
  const warnings: string[] = [];
  for (const path of new Set(crlFiles)) {
    const text = await readFile(path)
      .then(bytes => decodePem(bytes, path))
      .catch(() => '');
    if (!text.includes('-----BEGIN')) continue;
    warnings.push(
      `the revocation list ${path} is in PEM, with which etcd 3.7 rejects valid certificates too; ` +
        `convert it for the target with: openssl crl -in ${posixQuote(path)} -outform DER -out crl.der`,
    );
  }
  return warnings;
}
