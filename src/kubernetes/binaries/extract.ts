/**
 * Extracts the programs from a release's archive.
 *
 * Invariant: no path, link or permission of the archive is used. An entry can only become a regular file with one of
 * the known names, directly in the target directory.
 */
import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { Readable } from 'node:stream';
import { createTarDecoder } from 'modern-tar';
import { StartError } from '../../base/start-error.js';
import { syncFile } from '../../runtime/file-sync.js';
import { platform } from '../../runtime/platform.js';

/** envtest, which shares the directory, also needs etcd. A mirror may add the last two. */
const PROGRAMS = ['kube-apiserver', 'kubectl', 'etcd', 'kube-controller-manager', 'kube-scheduler'];
const EXTRACTED_BYTES_MAX = 2e9;

/** Rejects with StartError, a file system error, or the signal's reason. `source` names the archive in errors. */
export async function extractPrograms(
  archive: string,
  target: string,
  source: URL,
  signal: AbortSignal,
): Promise<void> {
  const extracted = new Set<string>();
  let bytes = 0;
  try {
    const compressed = Readable.toWeb(createReadStream(archive)) as ReadableStream<Uint8Array>;
    const entries = compressed
      .pipeThrough(new DecompressionStream('gzip'))
      .pipeThrough(createTarDecoder({ strict: true }));
    for await (const { header, body } of entries) {
      bytes += header.size;
      if (bytes > EXTRACTED_BYTES_MAX) throw new Error(`it contains more than ${EXTRACTED_BYTES_MAX} bytes`);
      const name = PROGRAMS.find(program => program === posix.basename(header.name, '.exe'));
      if (name === undefined || header.type === 'directory') {
        await body.cancel();
        continue;
      }
      if (header.type !== 'file') throw new Error(`${name} is not a regular file`);
      if (extracted.has(name)) throw new Error(`it contains ${name} twice`);
      extracted.add(name);
      const path = join(target, name + platform.executableSuffix);
      await writeFile(path, body, { flag: 'wx', mode: 0o755, signal });
      syncFile(path);
    }
    if (!extracted.has('kube-apiserver')) throw new Error('it contains no kube-apiserver');
  } catch (error) {
    signal.throwIfAborted();
    const { syscall, message } = error as NodeJS.ErrnoException;
    if (syscall !== undefined) throw error;
    const problem = `invalid archive ${source}: ${message || 'it is not compressed with gzip'}`;
    throw new StartError('KVORUM_DOWNLOAD_FAILED', problem, {
      cause: error,
      remedy: 'choose another version or index',
    });
  }
}
