/**
 * The founding members with their names, peer URLs and client URLs. They can be given one by one, as with etcd's flags.
 * Otherwise they are m1, m2, … with one client URL each.
 */
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { invalidOption } from '../start-error.js';
import { type ListenAddress, parseClientUrl, parseMetricsUrl } from './listen-address.js';
import { nameOf } from './option-names.js';
import type { Founder } from './options.js';

/** The settings of a founding member. */
export interface FoundingMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Its additional client addresses. */
  readonly further: readonly ListenAddress[];
  /** Undefined if it publishes the addresses where it listens. */
  readonly advertise: readonly string[] | undefined;
  /** Its addresses for metrics; undefined if the cluster's apply. */
  readonly metrics?: readonly ListenAddress[] | undefined;
  /** The cluster starts without this member. */
  readonly startsLater?: boolean;
}

/** The members given by name. Throws StartError. */
export function namedFounders(founders: readonly Founder[]): FoundingMember[] {
  const names = new Set<string>();
  const urls = new Set<string>();
  return founders.map(founder => {
    const { name, listenClientUrls: listen, advertiseClientUrls: advertise, startsLater = false } = founder;
    const peerUrls = canonicalPeerUrls(founder.peerUrls);
    if (peerUrls === undefined) {
      throw invalidOption(`${founder.peerUrls.join(',')} are no peer URLs of ${name}; write http://127.0.0.1:2380`);
    }
    if (name === '' || names.has(name) || peerUrls.some(url => urls.has(url))) {
      throw invalidOption(`member ${name || 'without a name'}: each needs a name and peer URLs of its own`);
    }
    names.add(name);
    for (const url of peerUrls) urls.add(url);
    if (listen.length === 0) throw invalidOption(`${nameOf('listenClientUrls')} of member ${name} is empty`);
    for (const url of advertise ?? []) parseClientUrl(url, 'advertiseClientUrls');
    const further = listen.slice(1).map(url => parseClientUrl(url));
    return {
      name,
      peerUrls,
      further,
      advertise,
      metrics: founder.listenMetricsUrls?.map(parseMetricsUrl),
      startsLater,
    };
  });
}
