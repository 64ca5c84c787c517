/**
 * Detects a client's protocol from its first bytes.
 *
 *     PRI * HTTP/2.0 … SM …      HTTP/2 (RFC 9113 §3.4)
 *     method target HTTP/1.…     HTTP/1
 *     anything else              TLS on a port without it, or a wrong preface. As in etcd, the connection is closed
 */
import { CLIENT_PREFACE } from './frames.js';

export type DetectedProtocol = 'http/2' | 'http/1' | 'neither';

/** Maximum length of an incomplete first line. Longer lines are passed to the HTTP/1 parser. */
const LINE_BYTES_MAX = 4_096;
const LINE_FEED = 0x0a;
const COMPLETE_LINE = / HTTP\/1\.\d\r?$/;
/** A method that may be incomplete, and what follows it. */
const PARTIAL_LINE = /^[\w!#$%&'*+.^`|~-]*( |$)/;

/** Returns the protocol; undefined if more bytes are needed. */
export function detectProtocol(bytes: Buffer): DetectedProtocol | undefined {
  const length = Math.min(bytes.length, CLIENT_PREFACE.length);
  if (bytes.subarray(0, length).equals(CLIENT_PREFACE.subarray(0, length))) {
    return length === CLIENT_PREFACE.length ? 'http/2' : undefined;
  }
  // A request may follow an empty line (RFC 9112 §2.2).
  const from = bytes.findIndex(byte => byte !== LINE_FEED && byte !== 0x0d);
  if (from === -1) return bytes.length > 4 ? 'neither' : undefined;
  const to = bytes.indexOf(LINE_FEED, from);
  if (to !== -1) return COMPLETE_LINE.test(bytes.toString('latin1', from, to)) ? 'http/1' : 'neither';
  if (!PARTIAL_LINE.test(bytes.toString('latin1', from, LINE_BYTES_MAX))) return 'neither';
  return bytes.length > LINE_BYTES_MAX ? 'http/1' : undefined;
}
