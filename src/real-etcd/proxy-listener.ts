/** A proxy's endpoint for a member of a real etcd. It relays bytes, so a member list still has etcd's own URLs. */

import type { MemberListener } from '../host/cluster/proxy.js';
import { parseClientUrl, urlOf } from '../host/config/listen-address.js';
import { ExtraAddress } from '../host/endpoint/extra-address.js';
import type { ProxyLink } from '../host/proxy/link.js';
import { Relay } from '../host/proxy/relay.js';
import { keepNodeTicksRunning } from '../runtime/next-tick.js';

/** Listens on a free port, and relays its connections to `endpoint`. Rejects with StartError. */
export async function openRelayListener(link: ProxyLink, endpoint: string): Promise<MemberListener> {
  const { host, port, secure } = parseClientUrl(endpoint);
  const listener = new ExtraAddress({ host, port: 0, secure });
  await listener.open(undefined, socket => {
    keepNodeTicksRunning();
    new Relay(link, socket, port);
  });
  const url = urlOf(listener.address);
  return { url, advertisedUrl: url, close: () => listener.close() };
}
