/** Files that releases have written. Each NAME.json.gz maps the paths of its files to their bytes in base64. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { packageRoot } from '../../support/package-root.js';

/** `format-1` is the data directory of three members that were killed. system-release.test.ts describes the other. */
export function unpackSample(sample: 'format-1' | 'release-0.7.0', directory: string): void {
  const packed = gunzipSync(readFileSync(join(packageRoot, `test/host/data/${sample}.json.gz`)));
  for (const [name, bytes] of Object.entries(JSON.parse(packed.toString()) as Record<string, string>)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), Buffer.from(bytes, 'base64'));
  }
}
