/**
 * The serial numbers in a certificate revocation list (RFC 5280 §5.1) in DER.
 *
 *     CertificateList ::= SEQUENCE { tbsCertList, signatureAlgorithm, signature }
 *     tbsCertList     ::= SEQUENCE { [INTEGER version], SEQUENCE algorithm, SEQUENCE issuer, Time, [Time],
 *                                    [SEQUENCE OF SEQUENCE { INTEGER serial, Time, … }], [[0] extensions] }
 *
 * As in etcd, neither the signature nor the dates of the list are checked, because the file is the operator's own. PEM
 * is rejected, because a setup that works with it would stop working when it moves to etcd.
 */
import { decodePem } from '../../base/text-encoding.js';
import { normalizeSerial } from './peer-certificate.js';

const Tag = { Integer: 0x02, Sequence: 0x30, UtcTime: 0x17, GeneralizedTime: 0x18 } as const;

const INVALID_LIST_MESSAGE = 'invalid or truncated certificate revocation list';
const PEM_MESSAGE =
  'the revocation list must be in DER, because etcd rejects every client if it is in PEM; ' +
  'convert it with: openssl crl -in FILE -outform DER -out crl.der';

interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

/** The revoked serial numbers in the form of `normalizeSerial`. Throws an Error if the file is not a revocation list. */
export function revokedSerials(file: Buffer): Set<string> {
  if (decodePem(file, 'the file').includes('-----BEGIN X509 CRL-----')) throw new Error(PEM_MESSAGE);
  const [list] = parseElements(file);
  const [toBeSigned] = parseElements(contentOf(list, Tag.Sequence));
  const fields = parseElements(contentOf(toBeSigned, Tag.Sequence));
  if (fields[0]?.tag === Tag.Integer) fields.shift();
  contentOf(fields.shift(), Tag.Sequence);
  contentOf(fields.shift(), Tag.Sequence);
  if (!isTime(fields.shift())) throw new Error(INVALID_LIST_MESSAGE);
  if (isTime(fields[0])) fields.shift();
  const [revoked] = fields;
  if (revoked?.tag !== Tag.Sequence) return new Set();
  const serials = parseElements(revoked.content).map(entry => {
    const [serial] = parseElements(contentOf(entry, Tag.Sequence));
    return normalizeSerial(contentOf(serial, Tag.Integer).toString('hex'));
  });
  return new Set(serials);
}

function isTime(element: Element | undefined): boolean {
  return element?.tag === Tag.UtcTime || element?.tag === Tag.GeneralizedTime;
}

function contentOf(element: Element | undefined, tag: number): Buffer {
  if (element?.tag !== tag) throw new Error(INVALID_LIST_MESSAGE);
  return element.content;
}

/** The consecutive elements in `der`. */
function parseElements(der: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < der.length; ) {
    const tag = der[at] as number;
    const first = der[at + 1] ?? 0x80;
    const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
    const start = at + 2 + lengthBytes;
    if (first === 0x80 || lengthBytes > 4 || start > der.length) throw new Error(INVALID_LIST_MESSAGE);
    const length = lengthBytes === 0 ? first : der.readUIntBE(at + 2, lengthBytes);
    if (start + length > der.length) throw new Error(INVALID_LIST_MESSAGE);
    elements.push({ tag, content: der.subarray(start, start + length) });
    at = start + length;
  }
  return elements;
}
