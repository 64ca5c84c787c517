/** format-1.json.gz holds a data directory in format 1 (each file's bytes in base64): three members that were killed. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { packageRoot } from '../../support/package-root.js';

export function unpackFormat1(directory: string): void {
  const packed = gunzipSync(readFileSync(join(packageRoot, 'test/host/data/format-1.json.gz')));
  for (const [name, bytes] of Object.entries(JSON.parse(packed.toString()) as Record<string, string>)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), Buffer.from(bytes, 'base64'));
  }
}
