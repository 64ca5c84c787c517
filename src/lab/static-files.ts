/** Serves the console's static files from the package. They need no token, because they contain no cluster data. */
import { readFile } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { extname, join, posix } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { bundledPath } from '../host/bundled.js';
import { LabError } from './error.js';

const CONSOLE_DIRECTORY = bundledPath('console/');

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

/** Content Security Policy: no external resources, no framing, and no assignment of strings to HTML sinks. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  ...['script', 'style', 'font', 'img', 'connect'].map(kind => `${kind}-src 'self'`),
  "frame-ancestors 'none'",
  "base-uri 'none'",
  "form-action 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

/** Cached response bodies, by path. */
const cache = new Map<string, Promise<Buffer>>();

/** Responds with the static file at `path`. Rejects with LabError if there is no such file. */
export async function serveStaticFile(path: string, response: ServerResponse): Promise<void> {
  const name = path === '/' ? '/index.html' : posix.normalize(path);
  const type = CONTENT_TYPES[extname(name)];
  const isCompressed = type !== undefined && !type.startsWith('font/');
  if (type === undefined) throw noSuchPath(path);
  const pending =
    cache.get(name) ??
    readFile(join(CONSOLE_DIRECTORY, name)).then(bytes => (isCompressed ? promisify(gzip)(bytes) : bytes));
  const bytes = await pending.catch(() => {
    throw noSuchPath(path);
  });
  cache.set(name, pending);
  response.writeHead(200, {
    'Content-Type': type,
    'Content-Length': bytes.length,
    ...(isCompressed ? { 'Content-Encoding': 'gzip' } : {}),
    'Content-Security-Policy': CONTENT_SECURITY_POLICY,
    'Cache-Control': 'no-cache',
    'Referrer-Policy': 'no-referrer',
    'X-Content-Type-Options': 'nosniff',
  });
  response.end(bytes);
}

function noSuchPath(path: string): LabError {
  return new LabError(404, 'path', `unknown path ${path}; lab routes start with /lab/, etcd routes with /v3/`);
}
