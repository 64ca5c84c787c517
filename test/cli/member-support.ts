/** Runs `kvorum member` in a test. */
import type { Cluster } from 'kvorum';
import { memberCommand } from '../../src/cli/member/command.js';
import { runSubcommand } from '../support/subcommand.js';

export function member(...args: string[]) {
  return runSubcommand(memberCommand, ...args);
}

export async function enableAuth(cluster: Cluster): Promise<void> {
  const client = cluster.client();
  await client.user.add('root', 'secret');
  await client.user.add('ann', 'secret');
  await client.role.add('root');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
}
