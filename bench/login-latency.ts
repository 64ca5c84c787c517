/**
 * Compares the duration of logins with etcd's, while other processes keep every core busy. The two servers take
 * turns, because the machine's speed drifts. A burst is timed until its last login completes.
 *
 * Run: node dist/bench/login-latency.js [rounds] [busy processes]
 */
import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { connect } from '../src/index.js';
import { Histogram } from '../src/load/histogram.js';
import type { Family } from '../test/support/differential.js';
import { startSubject } from '../test/support/subject.js';

const USERS = ['root', 'a', 'b', 'c', 'd', 'e'];
const SCENARIOS = [
  { title: 'one login', logins: 1, hasPuts: false },
  { title: 'one login, with puts', logins: 1, hasPuts: true },
  { title: 'a burst', logins: USERS.length, hasPuts: false },
  { title: 'a burst, with puts', logins: USERS.length, hasPuts: true },
];
/** Ends with its parent. */
const BUSY_LOOP = `while (process.ppid === ${process.pid}) for (let i = 0; i < 1e7; i++);`;

/** Starts one member with authentication. Each user's password is its name. */
async function startServer(family: Family) {
  const subject = await startSubject(family, { members: 1 });
  const bare = connect({ endpoints: subject.endpoints });
  for (const user of USERS) await bare.user.add(user, user);
  await bare.role.add('root');
  await bare.user.grantRole('root', 'root');
  await bare.auth.enable();
  const root = connect({ endpoints: subject.endpoints, username: 'root', password: 'root' });
  await root.put('key', 'value');
  return { family, subject, bare, root };
}

async function measure(times: Histogram, operation: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now();
  await operation();
  times.record(performance.now() - startMs);
}

const [rounds = 15, busyCount = 2 * availableParallelism()] = process.argv.slice(2).map(Number);
const servers = [await startServer('kvorum'), await startServer('etcd')];
const busy = Array.from({ length: busyCount }, () => spawn(process.execPath, ['-e', BUSY_LOOP]));
for (const { title, logins, hasPuts } of SCENARIOS) {
  const runs = servers.map(server => ({ ...server, loginTimes: new Histogram(), putTimes: new Histogram() }));
  for (let round = 0; round < rounds; round++) {
    for (const { bare, root, loginTimes, putTimes } of runs) {
      const logIn = () => Promise.all(USERS.slice(0, logins).map(user => bare.auth.authenticate(user, user)));
      const loggedIn = measure(loginTimes, logIn);
      while (hasPuts && loginTimes.count === round) await measure(putTimes, () => root.put('key', 'value'));
      await loggedIn;
    }
  }
  for (const { family, loginTimes, putTimes } of runs) {
    const puts = hasPuts ? `, p99 of puts ${putTimes.quantile(0.99).toFixed(0)} ms` : '';
    console.log(`${title.padEnd(22)} ${family.padEnd(9)} median ${loginTimes.quantile(0.5).toFixed(0)} ms${puts}`);
  }
}
for (const child of busy) child.kill();
for (const { bare, root, subject } of servers) await Promise.all([bare.close(), root.close(), subject.stop()]);
