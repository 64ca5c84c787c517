/** etcd's check that a peer's certificate names the address from which the peer calls. */
import { lookup, lookupService } from 'node:dns/promises';
import type { TLSSocket } from 'node:tls';
import { remoteAddressOf } from '../../../runtime/remote-address.js';
import { checkHostName, namesOf } from '../../tls/peer-certificate.js';

/**
 * Returns the reason to reject a caller with a verified certificate, or undefined to accept it. A certificate without
 * addresses and DNS names is valid anywhere, and a caller on a unix socket has no address.
 */
export async function checkCallerAddress(socket: TLSSocket): Promise<string | undefined> {
  const address = remoteAddressOf(socket).replace(/%.*$/, '');
  const { 'ip-addresses': addresses, 'dns-names': names } = namesOf(socket);
  if (address === '' || addresses.length + names.length === 0) return undefined;
  const mismatch = checkHostName(socket, address);
  if (mismatch === undefined) return undefined;
  for (const name of names) {
    const isMatch = name.startsWith('*.') ? hasNameIn(address, name.slice(1)) : resolvesTo(name, address);
    if (await isMatch.catch(() => false)) return undefined;
  }
  const quoted = names.map(name => `"${name}"`).join(' ');
  const etcdText = names.length === 0 ? mismatch : `tls: "${address}" does not match any of DNSNames [${quoted}]`;
  return (
    `${etcdText}; the caller does not match any name in its certificate: ` +
    'add the address to the certificate, or set --peer-skip-client-san-verification'
  );
}

async function resolvesTo(name: string, address: string): Promise<boolean> {
  return (await lookup(name, { all: true })).some(found => found.address === address);
}

async function hasNameIn(address: string, domain: string): Promise<boolean> {
  return (await lookupService(address, 0)).hostname.endsWith(domain);
}
