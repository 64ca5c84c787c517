/** Writes a key pair for JWT tokens to files, and returns the matching `--auth-token` value. */
import { generateKeyPairSync } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { removeDirectory, temporaryDirectory } from '../support/directory.js';

export async function signingKeys(): Promise<{ authToken: string; remove(): Promise<void> }> {
  const directory = temporaryDirectory();
  const { privateKey, publicKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
  });
  const [privateFile, publicFile] = [join(directory, 'private.pem'), join(directory, 'public.pem')];
  await Promise.all([writeFile(privateFile, privateKey), writeFile(publicFile, publicKey)]);
  const authToken = `jwt,pub-key=${publicFile},priv-key=${privateFile},sign-method=RS256,ttl=10m`;
  return { authToken, remove: async () => removeDirectory(directory) };
}
