/** Downloads over HTTP. */
import { writeFile } from 'node:fs/promises';
import { StartError } from '../../base/start-error.js';

export interface DownloadOptions {
  readonly bytesMax: number;
  readonly signal: AbortSignal;
  /** `totalBytes` is undefined if the server does not announce the size. */
  readonly onProgress?: ((doneBytes: number, totalBytes: number | undefined) => void) | undefined;
}

/** Writes the resource at `url` to a new file. Rejects with StartError, a file system error, or the signal's reason. */
export async function download(url: URL, path: string, options: DownloadOptions): Promise<void> {
  await writeFile(path, receive(url, options));
}

/** `fetch` fails if the server sends nothing for five minutes. */
async function* receive(url: URL, { bytesMax, signal, onProgress }: DownloadOptions): AsyncGenerator<Uint8Array> {
  const fail = (problem: string, remedy: string): StartError =>
    new StartError('KVORUM_DOWNLOAD_FAILED', `cannot download ${url}: ${problem}; ${remedy}`);
  try {
    // The announced size is that of the encoded bytes.
    const headers = { 'accept-encoding': 'identity' };
    const response = await fetch(url, { headers, signal });
    if (response.status !== 200) {
      await response.body?.cancel();
      throw fail(`HTTP status ${response.status}`, 'check the index URL, or try again');
    }
    const totalBytes = Number(response.headers.get('content-length')) || undefined;
    let doneBytes = 0;
    for await (const chunk of response.body as ReadableStream<Uint8Array>) {
      doneBytes += chunk.length;
      if (Math.max(doneBytes, totalBytes ?? 0) > bytesMax) {
        throw fail(`it is larger than ${bytesMax} bytes`, 'check the index URL');
      }
      yield chunk;
      onProgress?.(doneBytes, totalBytes);
    }
  } catch (error) {
    signal.throwIfAborted();
    throw error instanceof StartError
      ? error
      : fail(describeNetworkError(error), 'check the connection, and try again');
  }
}

/** `fetch` reports every failure as "fetch failed" or "terminated", with the reason in `cause`. */
function describeNetworkError(error: unknown): string {
  const { reason, message, code } = ((error as Error).cause ?? error) as NodeJS.ErrnoException & { reason?: string };
  return (reason || message || String(code)).split('\n')[0] as string;
}
