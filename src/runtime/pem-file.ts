/** Reads the certificate and key files that etcdctl's flags and variables name. */
import { StartError } from '../base/start-error.js';
import { decodePem } from '../base/text-encoding.js';
import { readBoundedFile } from './bounded-input.js';
import { CREDENTIAL_FILE } from './input-limits.js';

/** Returns the text of a PEM file with `content`. Throws a StartError that names `source`, the flag or variable. */
export function readPemFile(source: string, path: string, content: 'certificate' | 'private key'): string {
  const explain = ({ code }: NodeJS.ErrnoException): StartError =>
    new StartError('KVORUM_FILE_ACCESS', `${source}: cannot read ${path}: ${code}`);
  const pem = decodePem(readBoundedFile(path, CREDENTIAL_FILE, explain), `${source}: ${path}`);
  if (pem.includes(`${content.toUpperCase()}-----`)) return pem;
  throw new StartError('KVORUM_INVALID_CERTIFICATE', `${source}: ${path} contains no ${content} in PEM format`);
}
