/**
 * Listens on an address for any kind of server. It finds free ports, resolves names, removes unix sockets that were
 * left behind, and explains why an address cannot be used.
 */
import dns from 'node:dns';
import { existsSync, lstatSync, unlinkSync } from 'node:fs';
import { connect, isIP } from 'node:net';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { StartError } from '../../base/start-error.js';
import { currentSocketPath } from '../../runtime/base-directory.js';
import { findErrorCode } from '../../runtime/file-errors.js';
import { platform } from '../../runtime/platform.js';
import { isExcludedPort } from '../../runtime/port-reservation.js';
import { formatAddress, type ListenAddress, type UrlOption } from '../config/listen-address.js';
import { nameOf } from '../config/option-names.js';
import { listenUnlessReserved, randomPort } from './ports.js';
import { checkWildcardPort } from './wildcard-ports.js';

const RANDOM_PORTS_MAX = 20;
const PORT_MAX = 65_535;

/** Listens on an IP address and port, or without a port on the unix socket `host`. Rejects with the system's error. */
type Listen = (host: string, port?: number) => Promise<void>;

/**
 * Calls `listen` for `address`. Port 0 means a free port: one of `earlierPorts`, or else a random one (ports.ts), or
 * else the system's choice. With `orNextFree`, the next free port above the given one will do. A reserved port is not
 * free. Rejects with a StartError that names the option.
 */
export async function listenAt(address: ListenAddress, option: UrlOption, listen: Listen): Promise<void> {
  const listenIfFree: Listen = async (host, port = 0) => {
    await checkWildcardPort(host, port);
    await (host === '0.0.0.0' ? listenOnBothFamilies(port, listen) : listen(host, port));
  };
  try {
    if (address.path === undefined) await listenOnPort(await ipAddressOf(address.host), address, listenIfFree);
    else await listenOnSocket(currentSocketPath(address.baseDirectory, address.path), listen);
  } catch (error) {
    const cause = error as NodeJS.ErrnoException;
    const code = cause.code === 'EADDRINUSE' ? 'KVORUM_ADDRESS_IN_USE' : 'KVORUM_LISTEN_FAILED';
    const [problem, remedy] = describeListenError(address, option, cause);
    throw new StartError(code, problem, { cause, remedy });
  }
}

/** As in Go, 0.0.0.0 means every address of the machine, including those of IPv6 if it has any. */
async function listenOnBothFamilies(port: number, listen: Listen): Promise<void> {
  try {
    await listen('::', port);
  } catch (error) {
    const cause = error as NodeJS.ErrnoException;
    // Messages name the address that the user has written.
    if (cause.code === 'EADDRINUSE') throw Object.assign(cause, { address: '0.0.0.0' });
    await listen('0.0.0.0', port);
  }
}

async function listenOnPort(host: string, address: ListenAddress, listen: Listen): Promise<void> {
  const { port: wanted, orNextFree } = address;
  // A port that the user has named, or that a member reopens, may be reserved for this very listener.
  if (wanted !== 0 && orNextFree !== true) return await listen(host, wanted);
  let failure: unknown;
  for (const port of listCandidates(address)) {
    try {
      // From here on the listener holds the port.
      return (await listenUnlessReserved(port, () => listen(host, port))).release();
    } catch (error) {
      failure = error;
      // An earlier port may be unusable for any reason. An error that every port has is that of the last one.
      if (wanted !== 0 && findErrorCode(error) !== 'EADDRINUSE' && !isExcludedPort(error)) break;
    }
  }
  throw failure;
}

/** Yields the ports to try for an address whose port is not fixed. */
function* listCandidates({ port, earlierPorts = [] }: ListenAddress): Generator<number> {
  if (port !== 0) {
    for (let next = port; next <= PORT_MAX; next += 1) yield next;
    return;
  }
  yield* earlierPorts;
  for (let count = 0; count < RANDOM_PORTS_MAX; count += 1) yield randomPort();
  yield 0;
}

/**
 * As in Go's net.Listen, the first IPv4 address of a name is preferred: `localhost` is 127.0.0.1, even if it is ::1 as
 * well.
 */
async function ipAddressOf(host: string): Promise<string> {
  if (isIP(host) !== 0) return host;
  const addresses = await promisify(dns.lookup)(host, { all: true });
  return (addresses.find(({ family }) => family === 4) ?? addresses[0])?.address ?? host;
}

async function listenOnSocket(path: string, listen: Listen): Promise<void> {
  if (!platform.hasUnixSockets) throw new Error('Node.js has no unix sockets on Windows');
  if (isSocket(path) && (await isStale(path))) unlinkSync(path);
  await listen(path);
}

function isSocket(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSocket() === true;
}

/** Whether no process listens on a unix socket. The file stays when its process is killed. */
function isStale(path: string): Promise<boolean> {
  return new Promise(resolve => {
    const probe = connect(path, () => {
      probe.destroy();
      resolve(false);
    });
    probe.on('error', (error: NodeJS.ErrnoException) => resolve(error.code === 'ECONNREFUSED'));
  });
}

function describeListenError(
  address: ListenAddress,
  option: UrlOption,
  error: NodeJS.ErrnoException,
): [problem: string, remedy: string] {
  const { path } = address;
  const place = formatAddress(address);
  if (error.code === 'EADDRINUSE' && path !== undefined && !isSocket(path)) {
    return [`${path} exists and is not a socket`, `choose another one with ${nameOf(option)}`];
  }
  if (error.code === 'EADDRINUSE') {
    const other = path === undefined ? 'other ports' : 'another one';
    const hint = path === undefined ? ' (port 0 picks a free one)' : '';
    return [`${place} is in use`, `stop what listens there or choose ${other} with ${nameOf(option)}${hint}`];
  }
  if (path === undefined && isExcludedPort(error)) {
    const ranges = 'netsh interface ipv4 show excludedportrange protocol=tcp';
    const cause = `Windows has reserved the port, for example for Hyper-V (see \`${ranges}\`)`;
    return [`cannot listen on ${place}: ${cause}`, `choose other ports with ${nameOf(option)}`];
  }
  const isDirectoryMissing = path !== undefined && !existsSync(dirname(path));
  const reason = isDirectoryMissing ? `there is no directory ${dirname(path)}` : (error.code ?? error.message);
  return [`cannot listen on ${place}: ${reason}`, `choose other addresses with ${nameOf(option)}`];
}
