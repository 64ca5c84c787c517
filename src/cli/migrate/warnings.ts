/** Finds what works at the source of a migration, or goes unnoticed there, and will fail at the target. */

import { readFile } from 'node:fs/promises';
import { posixQuote } from '../../base/escape.js';
import { decodePem } from '../../base/text-encoding.js';
import { connectInternally, type Server } from '../connect/server.js';

const STATUS_TIMEOUT_MS = 10_000;

/** Returns one line for each problem, with its remedy. `crlFiles` are the source's revocation lists. */
export async function findWarnings(server: Server, crlFiles: readonly string[]): Promise<string[]> {
  return [...(await checkAlarms(server)), ...(await checkRevocationLists(crlFiles))];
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

async function checkRevocationLists(crlFiles: readonly string[]): Promise<string[]> {
  const warnings: string[] = [];
  for (const path of crlFiles) {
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
