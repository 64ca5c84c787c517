/**
 * Access control for the lab: only local programs and pages that have the token from the printed URL may use it.
 *
 *     Host      must be the lab's address     rejects a page that resolves its own name to 127.0.0.1 (DNS rebinding)
 *     Origin    if present, the lab's origin  rejects every request from other pages; no CORS headers are sent
 *     token     Bearer TOKEN, or Basic with the user `lab`, which clients derive from http://lab:TOKEN@127.0.0.1:PORT
 *
 * Basic authentication is accepted but never requested (no WWW-Authenticate), so browsers do not cache the token and
 * send it automatically.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { LabError } from './error.js';

/** Throws LabError unless the Host header names the lab's address. */
export function checkHost({ host = '' }: IncomingHttpHeaders, port: number): void {
  if (host === `127.0.0.1:${port}` || host === `localhost:${port}`) return;
  throw new LabError(421, 'host', `invalid Host header ${host || '(missing)'}: expected 127.0.0.1:${port}`);
}

/** Throws LabError for a cross-origin request, or a missing or wrong token. Call {@link checkHost} first. */
export function checkCredentials({ host, origin, authorization }: IncomingHttpHeaders, token: string): void {
  if (origin !== undefined && origin !== `http://${host}`) {
    throw new LabError(403, 'origin', `cross-origin requests from ${origin} are not allowed`);
  }
  const given = parseToken(authorization);
  if (given !== undefined && timingSafeEqual(digest(given), digest(token))) return;
  throw new LabError(
    401,
    'token',
    'missing or invalid token; send the token from the printed URL as Authorization: Bearer TOKEN',
  );
}

function parseToken(header = ''): string | undefined {
  const [, scheme, value = ''] = /^(bearer|basic) +(\S+)$/i.exec(header) ?? [];
  if (scheme?.toLowerCase() !== 'basic') return scheme === undefined ? undefined : value;
  const [, password] = /^lab:(.*)$/s.exec(Buffer.from(value, 'base64').toString()) ?? [];
  return password;
}

/** Hashes a token, because `timingSafeEqual` requires inputs of equal length. */
function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
