/**
 * The rules of a drill for names, jobs, turns and unfinished starts. Each rule has a program here or in recovery.test.ts
 * whose verdict is wrong without it.
 */
import type { Script, Steps } from './script.js';
import { GUESSED, testProgram } from './table.js';

const WORDS = ['resize', 'email', 'report', 'export', 'backup', 'index', 'purge', 'notify'];
const toWord = (turn: number): string => `${WORDS[turn % WORDS.length]}${'x'.repeat(turn / WORDS.length)}`;

testProgram('a watch on a word', s => s.watch(11, 'config/database'), [
  ['is followed by a word with a digit', 'restart', s => s.watch(11, 'config/s3bucket'), 'failed, untested'],
]);

testProgram('a watch on a word with a digit', s => s.watch(11, 'config/log4j'), [
  ['is followed by another', 'restart', s => s.watch(11, 'config/s3bucket'), GUESSED],
]);

testProgram('a poller of a word', s => s.every(500, () => s.read('config/database'), 6), [
  ['is followed by a word with a digit', 'restart', s => s.every(500, () => s.read('config/s3bucket')), 'failed'],
]);

testProgram('a poller of a word with a digit', s => s.every(500, () => s.read('config/log4j'), 6), [
  ['continues', 'restart', s => s.every(500, () => s.read('config/log4j')), 'recovered'],
  ['is followed by another', 'restart', s => s.every(500, () => s.read('config/s3bucket')), GUESSED],
]);

const registerAs = (script: Script, lease: bigint, name: string): Script =>
  script.register(lease, `services/${name}`).renew(lease);
testProgram('a registration with a random name', s => registerAs(s, 1n, 'x7kq2m'), [
  ['returns with another', 'lose-leases', s => registerAs(s, 2n, 'p3zt9w'), 'recovered, substitution'],
  ['returns with one that has no digit', 'lose-leases', s => registerAs(s, 2n, 'qwzrtp'), GUESSED],
]);

testProgram('a registration with a probe', s => registerAs(s.ask(true), 1n, 'x7kq2m'), [
  [
    'has a certain successor and a possible one',
    'lose-leases',
    s => registerAs(registerAs(s, 2n, 'qwzrtp'), 3n, 'p3zt9w').every(100, () => s.ask(true)),
    'recovered, substitution, untested',
  ],
]);

testProgram("a leader's key", s => registerAs(s.campaign(1n), 2n, 'east'), [
  ['passes to another replica', 'lose-leases', s => registerAs(s.campaign(3n), 4n, 'west'), GUESSED],
  [
    'is followed by a key with a number',
    'lose-leases',
    s => registerAs(s.campaign(3n), 4n, 'shard-1'),
    'failed, warning, substitution, untested',
  ],
  [
    'is followed by a key in another folder',
    'lose-leases',
    s => s.campaign(3n).register(4n, 'owners/east').renew(4n),
    'failed, warning, substitution, untested',
  ],
]);

const watchJobs = (script: Script, first: number, count?: number): Script =>
  script.every(500, turn => script.watch(0, `jobs/${toWord(first + turn)}`).end('closed'), count);
testProgram('a brief watch on each named job', s => watchJobs(s, 0, 16), [
  ['continues', 'restart', s => watchJobs(s, 16, 4), GUESSED],
]);

const finishJob = (script: Script, name: string): Script => script.put(`jobs/${name}`, 1n).delete(`jobs/${name}`);
const twoJobs: Steps = s => finishJob(finishJob(s.grant(1n).renew(1n), 'resize'), 'email');
testProgram('the key of a third job', s => twoJobs(s).put('jobs/report', 1n), [
  ['is followed by the next', 'lose-leases', s => s.register(2n, 'jobs/export').renew(2n), GUESSED],
]);

testProgram('the key of a first job', s => s.register(1n, 'jobs/resize').renew(1n), [
  ['is released before the next', 'restart', s => s.delete('jobs/resize').put('jobs/email', 1n).renew(1n), GUESSED],
]);

testProgram('a session with brief keys of jobs', twoJobs, [
  ['begins another job', 'restart', s => s.renew(1n).put('jobs/report', 1n), 'recovered'],
]);

/** Each job lasts 2.5 s, and renews its lease. */
const runJobs = (script: Script, first: number, count?: number): Script =>
  script.every(
    1,
    turn => {
      const lease = BigInt(first + turn);
      script.register(lease, `jobs/${lease}`).every(500, () => script.renew(lease), turn < 2 ? 1 : 5);
      script.delete(`jobs/${lease}`).revoke(lease);
    },
    count,
  );
testProgram('a renewed lease for each job', s => runJobs(s, 1, 4).register(9n, 'jobs/9').renew(9n), [
  ['continues', 'lose-leases', s => runJobs(s, 10), 'recovered, substitution'],
]);

testProgram('a watch that ends at its first event', s => s.read().watch(11), [
  [
    'gets many events',
    'restart',
    s =>
      s.every(50, () =>
        s
          .watch(s.revision + 1)
          .deliver()
          .end('closed'),
      ),
    'recovered',
  ],
]);
