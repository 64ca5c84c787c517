/** Tells apart the values of --target and --vs, and gives each side a short name for tables and charts. */
import { statSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { hasCluster } from '../connect/cluster-directory.js';
import { escapeLine } from '../terminal/escape.js';
import { KVORUM_SIDES } from './start-cluster.js';

/** Returns true if the value names a cluster that is already running. */
export function isRunningSide(name: string): boolean {
  return isEndpointList(name) || isDataDirectory(name);
}

/** Returns true if the value is a list of endpoints. A path on Windows also has a colon. */
export function isEndpointList(name: string): boolean {
  return /^(https?:\/\/|unixs?:)|:\d+\/?(,|$)/.test(name);
}

/** A folder with the name of a program on the PATH, such as a clone of etcd, counts only if it has a cluster. */
function isDataDirectory(name: string): boolean {
  try {
    return !KVORUM_SIDES.has(name) && statSync(name).isDirectory() && (basename(name) !== name || hasCluster(name));
  } catch {
    return false;
  }
}

/** Returns the endpoint as a URL. One that has a scheme keeps it. */
export function addScheme(endpoint: string, scheme: 'http' | 'https'): string {
  return /^(\w+:\/\/|unixs?:)/.test(endpoint) ? endpoint : `${scheme}://${endpoint}`;
}

/** Returns the address of the first endpoint, or the file name of its socket. */
export function labelEndpoints([first = '']: readonly string[]): string {
  return escapeLine(/^unixs?:/.test(first) ? basename(first) : first.replace(/^\w+:\/\/|\/$/g, ''));
}

/** Returns the last component of the path. */
export function labelDirectory(path: string): string {
  return escapeLine(basename(resolve(path)) || path);
}
