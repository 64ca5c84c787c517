/** Reads a server's TCP keepalive delay. Linux reports which timer runs on each end of a connection. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { eventually } from '../../support/wait.js';

const TABLE = '/proc/net/tcp';
/** Linux's codes for a connection's timers, and their unit. */
const TIMERS = { none: '00', keepAlive: '02' } as const;
const TICKS_PER_SECOND = 100;

/** Returns the seconds until the server sends a keepalive probe, or undefined if keepalive is off. */
async function secondsToKeepAlive(serverPort: number, clientPort: number): Promise<number | undefined> {
  const [local, remote] = [serverPort, clientPort].map(port => `:${port.toString(16).toUpperCase().padStart(4, '0')}`);
  const readTimer = (): string[] => {
    const rows = readFileSync(TABLE, 'latin1')
      .split('\n')
      .map(line => line.trim().split(/\s+/));
    const row = rows.find(([, from, to]) => from?.endsWith(local as string) && to?.endsWith(remote as string));
    return row?.[5]?.split(':') ?? [];
  };
  // Another timer runs until the last data are acknowledged.
  const [kind, ticks = ''] = await eventually(readTimer, ([kind]) => kind === TIMERS.none || kind === TIMERS.keepAlive);
  return kind === TIMERS.none ? undefined : Number.parseInt(ticks, 16) / TICKS_PER_SECOND;
}

/** Asserts that the server at `url` probes an idle connection after 30 seconds. */
export async function assertKeepAliveDelay(t: TestContext, url: string): Promise<void> {
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const request = get(`${url}/health`, { agent });
  const [socket] = (await once(request, 'socket')) as [Socket];
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  await text(response);
  const seconds = await secondsToKeepAlive(Number(new URL(url).port), socket.localPort as number);
  assert.ok(seconds !== undefined && seconds > 20 && seconds <= 30, `${url}: ${seconds} s`);
}
