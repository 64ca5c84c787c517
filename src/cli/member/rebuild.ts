/** `kvorum member replace` and `kvorum member recover`: rebuild damaged members from the data of the others. */
import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { type EtcdClient, EtcdError } from '../../client/client.js';
import { findMember } from '../../host/arguments.js';
import { currentMembers, hasRemoteMembers, memberFolderName, peekDescription } from '../../host/data/description.js';
import { DataDirectory } from '../../host/data/directory.js';
import { DirectoryLock } from '../../host/data/lock.js';
import { ReplaceRequest } from '../../host/data/replace-request.js';
import {
  type RebuildResult,
  type RebuiltMember,
  remoteReplacementError,
  StoppedCluster,
} from '../../host/data/stopped-cluster.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { GrpcCode } from '../../wire/errors.js';
import { MEMBER_REPLACE } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { connectInternally, connectTo, type Server } from '../connect/server.js';
import type { Printer } from '../terminal/printer.js';
import { reportWait } from '../terminal/waiting.js';

const POLL_MS = 100;
/** How long a running cluster may take to accept a request. A start that finds no leader takes 30 s. */
const ACCEPT_TIMEOUT_MS = 40_000;
/** How long the copy of a member's data may take. */
const REPLACE_TIMEOUT_MS = 30 * 60_000;

/** Asks the running cluster, which `client` reaches at `server`, to replace a member. Rejects with EtcdError. */
export async function replaceAtServer(
  client: EtcdClient,
  server: Server,
  member: string,
  print: Printer,
): Promise<void> {
  const request = encode('kvorumpb.MemberReplaceRequest', { member });
  const options = { timeoutMs: REPLACE_TIMEOUT_MS };
  using lister = connectInternally(server);
  // This call has the usual timeout, so an unreachable server is reported soon.
  const others = (await lister.memberList()).filter(({ name, id }) => name !== member && id.toString(16) !== member);
  const response = await client.channel.unary(MEMBER_REPLACE, request, options).catch(async error => {
    const endpoints = others.flatMap(({ clientUrls }) => clientUrls);
    const isOwnEndpoint = error instanceof EtcdError && error.code === GrpcCode.FailedPrecondition;
    if (!isOwnEndpoint || endpoints.length === 0) throw error;
    const other = connectTo({ ...server, endpoints });
    return await other.channel.unary(MEMBER_REPLACE, request, options).finally(() => other.close());
  });
  const { previous_files: previousFiles } = decode('kvorumpb.MemberReplaceResponse', response);
  printRebuilt({ name: member, source: 'the other members', previousFiles: previousFiles || undefined }, print);
}

/** Replaces a member in a data directory, whether or not a cluster runs in it. Rejects with StartError. */
export async function replaceInDirectory(dataDirs: readonly string[], member: string, print: Printer): Promise<void> {
  const replace = (cluster: StoppedCluster) => cluster.replace(findMember(cluster.members, member));
  const [dataDir = ''] = dataDirs;
  const description = dataDirs.length === 1 ? peekDescription(dataDir) : undefined;
  if (description === undefined) return await rebuildStopped(dataDirs, replace, print);
  const { name } = findMember(currentMembers(description), member);
  if (hasRemoteMembers(description)) throw remoteReplacementError(description, name);
  const request = new ReplaceRequest(join(resolve(dataDir), memberFolderName(name)));
  if (DirectoryLock.findHolder(dataDir) && (await requestFromCluster(dataDir, name, request, print))) return;
  await rebuildStopped(dataDirs, replace, print);
}

/** Rebuilds all members except `kept`, or without any, the damaged ones. Rejects with StartError. */
export async function recover(dataDirs: readonly string[], kept: readonly string[], print: Printer): Promise<void> {
  const rebuild = (cluster: StoppedCluster) =>
    cluster.recover([...new Set(kept.map(name => findMember(cluster.members, name)))]);
  await rebuildStopped(dataDirs, rebuild, print);
}

/** Passes the request to the running cluster and prints the result. Returns false if the cluster stops before that. */
async function requestFromCluster(
  dataDir: string,
  name: string,
  request: ReplaceRequest,
  print: Printer,
): Promise<boolean> {
  const deadlineMs = realClock.nowMs() + ACCEPT_TIMEOUT_MS;
  const findOutcome = () => {
    // In this order, so that the result of a cluster that has just stopped is not missed.
    const isRunning = DirectoryLock.findHolder(dataDir) !== undefined;
    const result = request.takeResult();
    if (result === undefined && request.isPending && realClock.nowMs() > deadlineMs) {
      const message = `the kvorum that uses ${dataDir} does not respond; stop it and run the command again`;
      throw new StartError('KVORUM_DATA_DIR_IN_USE', message);
    }
    return result ?? (!isRunning && 'stopped');
  };
  request.submit();
  const polling = poll(realClock, findOutcome, { delayMs: POLL_MS }).finally(() => request.remove());
  const outcome = await reportWait(`the cluster in ${dataDir} to rebuild ${name}`, polling);
  if (typeof outcome === 'string') return false;
  if ('code' in outcome) throw new StartError(outcome.code, outcome.message);
  printRebuilt({ name, source: 'the other members', previousFiles: outcome.previousFiles }, print);
  return true;
}

async function rebuildStopped(
  dataDirs: readonly string[],
  rebuild: (cluster: StoppedCluster) => Promise<RebuildResult>,
  print: Printer,
): Promise<void> {
  if (!dataDirs.some(path => statSync(path, { throwIfNoEntry: false }))) {
    throw new StartError('KVORUM_FILE_ACCESS', `${dataDirs.join(', ')} does not exist; name the cluster's --data-dir`);
  }
  const directories: DataDirectory[] = [];
  const log = (message: string): void => print.error(`${message}\n`);
  try {
    for (const path of dataDirs) directories.push(DataDirectory.open(resolve(path), { ephemeral: false }));
    const { rebuilt, warnings } = await reportWait(
      'the members to be checked and rebuilt',
      rebuild(new StoppedCluster(directories, { info: log, warn: log })),
    );
    for (const member of rebuilt) printRebuilt(member, print);
    for (const warning of warnings) print.error(`warning: ${warning}\n`);
    print.out(rebuilt.length === 0 ? 'no member needs to be rebuilt\n' : 'start the cluster as before\n');
  } finally {
    for (const directory of directories) directory.close();
  }
}

function printRebuilt({ name, source, previousFiles }: RebuiltMember, print: Printer): void {
  const kept = previousFiles === undefined ? '' : `; its previous files are in ${previousFiles}`;
  print.out(`rebuilt ${name} from ${source}${kept}\n`);
}
