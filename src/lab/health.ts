/**
 * Assesses the health of a cluster, for the console's headline and `kvorum status`. This module is pure.
 *
 * The response of `GET /lab/state` is a valid input. Without a lab, the `Status` responses of the members are enough;
 * links and injected faults are then unknown, and show only through their effects.
 */

import { formatList, plural } from '../base/prose.js';
import { describeClientFaults } from './client-faults.js';
import type { MemberRole, MemberState, ProxyState, RuleState } from './responses.js';
import { describeReclaim, measureQuotaUsage, type SpaceFacts } from './space.js';

/** The facts about one member on which the assessment depends. */
export interface HealthMember {
  readonly name: string;
  /** `unreachable` is for a member that did not respond, if the reason is unknown. */
  readonly state: 'running' | 'paused' | 'down' | 'unreachable';
  /** Null unless the member is running or paused. */
  readonly role: MemberRole | null;
  readonly term: number;
  /** Name of the leader that this member follows. A leader names itself. */
  readonly leader: string | null;
  /** Whether the member is a learner. Needed only if `role` is null. */
  readonly isLearner?: boolean;
  readonly disk?: { readonly full?: boolean; readonly delayMs?: number; readonly failNextSync?: boolean };
  /** Whether the loop of a running member is blocked. The member then counts as `unreachable`. */
  readonly isBlocked?: boolean;
  /** Whether damaged files or a `failure` keep the member down. */
  readonly isDamaged?: boolean;
  readonly failure?: MemberState['failure'];
  /** Size of the store's file, if it is known. */
  readonly sizeBytes?: number | null;
}

/** The faults of one direction of a link. */
export interface HealthLink {
  readonly from: string;
  readonly to: string;
  readonly cut: boolean;
  readonly delayMs: number;
  readonly dropRate: number;
}

export interface HealthInput extends SpaceFacts {
  /** All members, including those that do not respond. */
  readonly members: readonly HealthMember[];
  readonly links?: readonly HealthLink[];
  /** etcd's names of the active alarms: `NOSPACE`, `CORRUPT`. */
  readonly alarms?: readonly string[];
  readonly proxies?: readonly ProxyState[];
  readonly rules?: readonly RuleState[];
  readonly silentConnections?: number | undefined;
}

export interface Health {
  /** `degraded`: the leader and a majority accept writes despite a fault. `unavailable`: they do not. */
  readonly level: 'healthy' | 'degraded' | 'unavailable';
  /** Whether a leader reaches a majority of the voters. With an alarm or a full disk, writes fail nevertheless. */
  readonly hasQuorum: boolean;
  /** The running leader with the highest term, even if it has lost its quorum. */
  readonly leader: string | null;
  /** The most important fact, without a period: `m1 leads term 3, but m2 is down`. */
  readonly title: string;
  /** The faults that the title does not name, as clauses: `m3 is paused`. */
  readonly problems: readonly string[];
  /** What to do, as a clause, if a member keeps dying, the store is nearly full or NOSPACE is active. */
  readonly remedy: string | null;
  /** The title, the problems and the remedy as one sentence. */
  readonly sentence: string;
  /** Number of additional voters that can fail before writes block. */
  readonly toleratedFailures: number;
}

const ALARM_EFFECTS: Readonly<Record<string, string>> = {
  CORRUPT: 'Reads and writes are rejected',
  NOSPACE: 'Writes are rejected',
};

const STATE_PHRASES = { down: 'down', paused: 'paused', unreachable: 'not responding' } as const;

/** Returns the health of a cluster. Any fault, injected or real, lowers the level. So does a nearly full store. */
export function assessHealth(input: HealthInput): Health {
  const { members: given, links = [], alarms = [], proxies = [], rules = [], silentConnections = 0 } = input;
  const members = given.map(
    (member): HealthMember => (member.isBlocked === true ? { ...member, state: 'unreachable' } : member),
  );
  const leader = members
    .filter(({ state, role }) => state === 'running' && role === 'leader')
    .toSorted((a, b) => b.term - a.term)[0];
  const quorum = Math.floor(members.filter(isVoter).length / 2) + 1;
  const following = leader === undefined ? [] : findFollowers(leader, members, links);
  const voting = following.filter(isVoter);
  const hasQuorum = voting.length >= quorum;
  const alarmProblems = alarms.toSorted().map(alarm => `the ${alarm} alarm is active`);
  const fullDisks = describeFullDisks(members);
  const usage = measureQuotaUsage(input);
  const remedies = new Set(members.flatMap(({ failure }) => failure?.remedy ?? []));
  if (usage?.isNearlyFull === true || alarms.includes('NOSPACE')) remedies.add(describeReclaim(input));
  const remedy = [...remedies].join('; ') || null;
  const faults = [
    ...describeStates(members),
    ...(leader === undefined ? [] : describeStragglers(leader, members, following, links)),
    ...fullDisks,
    ...members.flatMap(describeDiskFaults),
    ...describeLinks(leader, members, links),
    ...describeClientFaults(proxies, rules),
    ...(silentConnections > 0 ? [`${plural(silentConnections, 'connection is', 'connections are')} silent`] : []),
    ...(usage?.isNearlyFull === true ? [`the store uses ${usage.percent}% of its quota`] : []),
  ];
  // A member with a full disk rejects its clients' writes, and can buffer only a limited amount of other entries.
  const spare = voting.filter(({ disk }) => disk?.full !== true).length - quorum;
  const result = (level: Health['level'], title: string, problems: readonly string[]): Health => ({
    level,
    hasQuorum,
    leader: leader?.name ?? null,
    title,
    problems,
    remedy,
    sentence: `${[title, ...problems, ...(remedy === null ? [] : [remedy])].join('; ')}.`,
    toleratedFailures: level === 'unavailable' ? 0 : spare,
  });

  if (leader === undefined || !hasQuorum) {
    return result('unavailable', describeNoQuorum(leader, members, links, quorum), [...faults, ...alarmProblems]);
  }
  if (alarms.length > 0) {
    const effect = ALARM_EFFECTS[alarms.toSorted()[0] as string] ?? 'Requests may be rejected';
    return result('unavailable', `${effect}: ${alarmProblems[0]}`, [...alarmProblems.slice(1), ...faults]);
  }
  if (leader.disk?.full === true || spare < 0) {
    const others = faults.filter(fault => !fullDisks.includes(fault));
    const rejecting = following.filter(({ disk }) => disk?.full === true).map(({ name }) => name);
    const through = rejecting.length === following.length ? '' : ` through ${formatList(rejecting)}`;
    return result('unavailable', `Writes${through} are rejected: ${fullDisks[0]}`, others);
  }
  const leads = `${leader.name} leads term ${leader.term}`;
  const [first, ...others] = faults;
  return first === undefined ? result('healthy', leads, []) : result('degraded', `${leads}, but ${first}`, others);
}

/** Returns the leader and the running members that follow it and exchange messages with it. */
export function findFollowers<Member extends HealthMember>(
  leader: Member,
  members: readonly Member[],
  links: readonly HealthLink[],
): readonly Member[] {
  return members.filter(
    ({ name, state, leader: followed }) =>
      name === leader.name || (state === 'running' && followed === leader.name && !isCut(links, name, leader.name)),
  );
}

/** Returns the names of the running voters that exchange messages with a majority, and so can win an election. */
export function findElectable(members: readonly HealthMember[], links: readonly HealthLink[]): string[] {
  const voters = members.filter(isVoter);
  const running = voters.filter(({ state }) => state === 'running').map(({ name }) => name);
  return running.filter(name => running.filter(other => !isCut(links, name, other)).length > voters.length / 2);
}

const isVoter = ({ role, isLearner }: HealthMember): boolean => role !== 'learner' && isLearner !== true;

const blocksMessages = ({ cut, dropRate }: HealthLink): boolean => cut || dropRate >= 1;

const joins = ({ from, to }: HealthLink, a: string, b: string): boolean =>
  (from === a && to === b) || (from === b && to === a);

/** Returns whether messages between two members are blocked in at least one direction. */
function isCut(links: readonly HealthLink[], a: string, b: string): boolean {
  return links.some(link => blocksMessages(link) && joins(link, a, b));
}

/** Returns `m1 is down` or `m1 and m2 are down`, or nothing for no members. */
function describeGroup(members: readonly HealthMember[], phrase: string): string[] {
  if (members.length === 0) return [];
  return [`${formatList(members.map(({ name }) => name))} ${members.length === 1 ? 'is' : 'are'} ${phrase}`];
}

function describeNoQuorum(
  leader: HealthMember | undefined,
  members: readonly HealthMember[],
  links: readonly HealthLink[],
  quorum: number,
): string {
  const voters = members.filter(isVoter);
  const running = voters.filter(({ state }) => state === 'running');
  if (running.length < quorum) {
    return `No quorum: ${running.length} of ${plural(voters.length, 'voting member')} available, ${quorum} needed`;
  }
  if (leader !== undefined) return `${leader.name} has lost its quorum`;
  return findElectable(members, links).length > 0 ? 'No leader yet' : 'No quorum: no member reaches a majority';
}

function describeStates(members: readonly HealthMember[]): string[] {
  const intact = members.filter(({ isDamaged }) => isDamaged !== true);
  const causes = new Set(members.flatMap(({ failure }) => failure?.cause ?? []));
  return [
    ...[...causes].flatMap(cause =>
      describeGroup(
        members.filter(({ failure }) => failure?.cause === cause),
        `down after dying repeatedly (${cause})`,
      ),
    ),
    ...describeGroup(
      members.filter(member => !intact.includes(member) && member.failure === undefined),
      'down with damaged or unreadable files',
    ),
    ...Object.entries(STATE_PHRASES).flatMap(([state, phrase]) =>
      describeGroup(
        intact.filter(member => member.state === state),
        phrase,
      ),
    ),
  ];
}

/** Describes the running members that do not follow the leader. */
function describeStragglers(
  leader: HealthMember,
  members: readonly HealthMember[],
  following: readonly HealthMember[],
  links: readonly HealthLink[],
): string[] {
  const others = members.filter(member => member.state === 'running' && !following.includes(member));
  const disconnected = others.filter(({ name }) => isCut(links, name, leader.name));
  const connected = others.filter(member => !disconnected.includes(member));
  return [
    ...describeGroup(disconnected, `disconnected from ${leader.name}`),
    ...describeGroup(connected, `not following ${leader.name}`),
  ];
}

function describeFullDisks(members: readonly HealthMember[]): string[] {
  const names = members.filter(({ disk }) => disk?.full === true).map(({ name }) => name);
  if (names.length === 0) return [];
  return [names.length === 1 ? `the disk of ${names[0]} is full` : `the disks of ${formatList(names)} are full`];
}

function describeDiskFaults({ name, disk: { delayMs = 0, failNextSync = false } = {} }: HealthMember): string[] {
  return [
    ...(delayMs > 0 ? [`the disk of ${name} is slowed by ${delayMs} ms`] : []),
    ...(failNextSync ? [`the next fsync of ${name} will fail`] : []),
  ];
}

/** Describes the faulty links, except for the cuts that {@link describeStragglers} accounts for. */
function describeLinks(
  leader: HealthMember | undefined,
  members: readonly HealthMember[],
  links: readonly HealthLink[],
): string[] {
  const pairs = members.flatMap(({ name: a }, at) => members.slice(at + 1).map(({ name: b }) => [a, b] as const));
  const isReported = (name: string): boolean =>
    leader !== undefined &&
    isCut(links, name, leader.name) &&
    members.some(member => member.name === name && member.state === 'running');
  const describe = (found: typeof pairs, phrase: string): string[] => {
    const [first, second] = found;
    if (first === undefined) return [];
    return [second === undefined ? `the link ${first.join('–')} is ${phrase}` : `${found.length} links are ${phrase}`];
  };
  const cut = pairs.filter(([a, b]) => isCut(links, a, b) && !isReported(a) && !isReported(b));
  const openWith = (hasFault: (link: HealthLink) => boolean): typeof pairs =>
    pairs.filter(([a, b]) => !isCut(links, a, b) && links.some(link => joins(link, a, b) && hasFault(link)));
  const dropping = openWith(({ dropRate }) => dropRate > 0);
  const delayed = openWith(({ delayMs }) => delayMs > 0);
  return [...describe(cut, 'cut'), ...describe(dropping, 'dropping messages'), ...describe(delayed, 'delayed')];
}
