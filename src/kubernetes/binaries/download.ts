/** Downloads over HTTP. An interrupted transfer continues where it stopped, if the server supports ranges. */
import { open, writeFile } from 'node:fs/promises';
import { StartError } from '../../base/start-error.js';
import { realClock } from '../../runtime/real-clock.js';
import { retry } from '../../runtime/retry.js';

export interface DownloadOptions {
  readonly bytesMax: number;
  readonly signal: AbortSignal;
  /** A transfer that receives nothing for this long counts as interrupted. */
  readonly idleTimeoutMs?: number | undefined;
  /** `totalBytes` is undefined if the server does not announce the size. */
  readonly onProgress?: ((doneBytes: number, totalBytes: number | undefined) => void) | undefined;
}

const RETRY_DELAYS_MS = [0, 100, 500];
const IDLE_TIMEOUT_MS = 30_000;

/** A failure that another attempt may not have. */
class TransientError extends Error {}

/** Writes the resource at `url` to a new file. Rejects with StartError, a file system error, or the signal's reason. */
export async function download(url: URL, path: string, options: DownloadOptions): Promise<void> {
  const { signal } = options;
  try {
    await retry(realClock, () => transferRest(url, path, options), {
      delayMs: attempt => RETRY_DELAYS_MS[attempt - 1] as number,
      shouldRetry: (error, attempt) => error instanceof TransientError && attempt <= RETRY_DELAYS_MS.length,
      signal,
    });
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof TransientError)) throw error;
    throw downloadError(url, error.message, 'check the connection, and try again');
  }
}

/** Requests the bytes that the file does not have yet, and appends them. */
async function transferRest(url: URL, path: string, options: DownloadOptions): Promise<void> {
  const { bytesMax, idleTimeoutMs = IDLE_TIMEOUT_MS, onProgress } = options;
  const request = new AbortController();
  const receive = async <T>(pending: Promise<T>): Promise<T> => {
    const timer = realClock.setTimeout(() => request.abort(new Error('the server does not respond')), idleTimeoutMs);
    try {
      return await pending;
    } catch (error) {
      throw new TransientError(describeNetworkError(error));
    } finally {
      timer.close();
    }
  };
  const abort = (): void => request.abort();
  const file = await open(path, 'a');
  try {
    options.signal.throwIfAborted();
    options.signal.addEventListener('abort', abort);
    let { size: doneBytes } = await file.stat();
    // A range refers to the encoded bytes, which `fetch` would decode.
    const headers = { 'accept-encoding': 'identity', ...(doneBytes > 0 && { range: `bytes=${doneBytes}-` }) };
    const response = await receive(fetch(url, { headers, signal: request.signal }));
    checkStatus(url, response.status);
    if (response.status !== 206) doneBytes = 0;
    // Windows cannot truncate a file that is open for appending.
    if (doneBytes === 0) await writeFile(path, '');
    const length = response.headers.get('content-length');
    const totalBytes = length === null ? undefined : doneBytes + Number(length);
    const reader = (response.body as ReadableStream<Uint8Array>).getReader();
    for (;;) {
      if (Math.max(doneBytes, totalBytes ?? 0) > bytesMax) {
        throw downloadError(url, `it is larger than ${bytesMax} bytes`, 'check the index URL');
      }
      onProgress?.(doneBytes, totalBytes);
      const { value } = await receive(reader.read());
      if (value === undefined) return;
      await file.appendFile(value);
      doneBytes += value.length;
    }
  } finally {
    options.signal.removeEventListener('abort', abort);
    abort();
    await file.close();
  }
}

function checkStatus(url: URL, status: number): void {
  if (status === 200 || status === 206) return;
  if (status >= 500 || status === 429) throw new TransientError(`HTTP status ${status}`);
  throw downloadError(url, `HTTP status ${status}`, 'check the index URL');
}

/** `fetch` reports every failure as "fetch failed" or "terminated", with the reason in `cause`. */
function describeNetworkError(error: unknown): string {
  const { reason, message, code } = ((error as Error).cause ?? error) as NodeJS.ErrnoException & { reason?: string };
  return (reason || message || String(code)).split('\n')[0] as string;
}

function downloadError(url: URL, problem: string, remedy: string): StartError {
  return new StartError('KVORUM_DOWNLOAD_FAILED', `cannot download ${url}: ${problem}; ${remedy}`);
}
