/**
 * The files of the lab's page, as the build has put them into the package. They need no token: there is nothing in them.
 */
import { readFile } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { extname, join, posix } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { bundledPath } from '../host/bundled.js';
import { LabError } from './error.js';

const folder = bundledPath('console/');

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

/** The page loads nothing from elsewhere, nobody frames it, and the browser refuses to take any text for HTML. */
const policy = [
  "default-src 'none'",
  ...['script', 'style', 'font', 'img', 'connect'].map(kind => `${kind}-src 'self'`),
  "frame-ancestors 'none'",
  "base-uri 'none'",
  "form-action 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

/** What has been read once, as it is sent. */
const read = new Map<string, Promise<Buffer>>();

/** Answers with the file at a path of the page; rejects with LabError when there is none. */
export async function servePage(path: string, response: ServerResponse): Promise<void> {
  const name = path === '/' ? '/index.html' : posix.normalize(path);
  const type = types[extname(name)];
  const isPacked = type !== undefined && !type.startsWith('font/');
  if (type === undefined) throw noSuchPath(path);
  const known =
    read.get(name) ?? readFile(join(folder, name)).then(bytes => (isPacked ? promisify(gzip)(bytes) : bytes));
  const bytes = await known.catch(() => {
    throw noSuchPath(path);
  });
  read.set(name, known);
  response.writeHead(200, {
    'Content-Type': type,
    'Content-Length': bytes.length,
    ...(isPacked ? { 'Content-Encoding': 'gzip' } : {}),
    'Content-Security-Policy': policy,
    'Cache-Control': 'no-cache',
    'Referrer-Policy': 'no-referrer',
    'X-Content-Type-Options': 'nosniff',
  });
  response.end(bytes);
}

function noSuchPath(path: string): LabError {
  return new LabError(404, 'path', `there is no ${path}; the lab's own paths begin with /lab/, etcd's with /v3/`);
}
