/** Parses `--scrape NAME=HOST:PORT[/PATH]`. */
import { escapeLine } from '../../base/escape.js';
import { invalidOption } from '../../base/start-error.js';

/** One endpoint of the user's service. */
export interface ServiceTarget {
  /** The name of the job. */
  readonly name: string;
  /** `HOST:PORT`, with an IPv6 address in brackets. */
  readonly address: string;
  readonly path: string;
}

const DEFAULT_PATH = '/metrics';
const TARGETS_MAX = 100;
const NAME = /^[\p{L}\p{N}_.-]{1,64}$/u;
const ADDRESS = /^(?:\[[\da-f:.]+\]|[\w.-]{1,253}):(\d+)$/i;
/** Prometheus would escape `?`, `#` and `%`, and so request another path. */
const PATH = /^\/[^\s\p{C}?#%]{0,255}$/u;

/** Returns the distinct targets. Throws StartError. */
export function parseServiceTargets(texts: readonly string[]): ServiceTarget[] {
  if (texts.length > TARGETS_MAX) {
    const remedy = 'add a job with service discovery to the files of --out';
    throw invalidOption(`--scrape is limited to ${TARGETS_MAX} targets, got ${texts.length}; ${remedy}`);
  }
  return [...new Map(texts.map(parseServiceTarget).map(target => [JSON.stringify(target), target])).values()];
}

function parseServiceTarget(text: string): ServiceTarget {
  const reject = (problem: string) => invalidOption(`invalid --scrape "${escapeLine(text)}": ${problem}`);
  const [, name, address, path = DEFAULT_PATH] = /^([^=]*)=([^/]*)(\/.*)?$/s.exec(text) ?? [];
  if (name === undefined || address === undefined) {
    throw reject('write NAME=HOST:PORT[/PATH], as in shop=127.0.0.1:8080');
  }
  if (!NAME.test(name)) throw reject('the name must be 1 to 64 letters, digits, "_", "." or "-"');
  if (name.includes('etcd')) {
    throw reject('the dashboards and alerts treat a job with "etcd" in its name as a cluster; choose another name');
  }
  if (address === 'https:') throw reject('the flag supports only HTTP; add a job for HTTPS to the files of --out');
  const port = ADDRESS.exec(address)?.[1];
  if (port === undefined) {
    throw reject('the address must be HOST:PORT without a scheme, as in 127.0.0.1:8080 or [::1]:8080');
  }
  if (Number(port) < 1 || Number(port) > 65_535) throw reject('the port must be 1 to 65535');
  if (!URL.canParse(`http://${address}`)) throw reject('the host must be a name or a valid IP address');
  if (!PATH.test(path)) {
    const remedy = 'for parameters, add a job to the files of --out';
    throw reject(`the path must have at most 256 characters, and no space, "?", "#" or "%"; ${remedy}`);
  }
  return { name, address, path };
}
