/**
 * The faults of a run, one at a time. A fault of one member leaves a quorum reachable. A fault of all links is an outage,
 * unless it only delays them moderately or ends their connections.
 */
import { sleep } from '../../../src/runtime/clock.js';
import type { SimulatedMember } from '../../../src/simulator/member.js';
import type { Link } from './link.js';
import type { World } from './world.js';

/** Begins a fault, and returns the function that ends it, apart from the healing of the links. */
type LinkFault = (links: readonly Link[], world: World) => (() => void) | undefined;
type MemberFault = (member: SimulatedMember, world: World) => () => void;

/** After a freeze, each connection continues with its next retransmission. */
const RETRANSMIT_MS_MAX = 1_000;

/** The time after a fault in which elections, retransmissions and the backoff of endpoints end. */
const RECOVERY_MS = 3_000;

const connectionsOf = (links: readonly Link[]) => links.flatMap(link => [...link.connections]);

const freeze: LinkFault = links => {
  for (const link of links) link.isFrozen = true;
  return undefined;
};

const goAway: LinkFault = links => {
  for (const connection of connectionsOf(links)) connection.goAway();
  return undefined;
};

const reset: LinkFault = links => {
  for (const connection of connectionsOf(links)) connection.reset();
  return undefined;
};

const refuse: LinkFault = (links, world) => {
  for (const link of links) link.refuses = true;
  return reset(links, world);
};

const delayBy =
  (minMs: number, maxMs: number): LinkFault =>
  (links, world) => {
    const delayMs = world.between(minMs, maxMs);
    for (const link of links) link.delayMs = delayMs;
    return undefined;
  };

/** The faults that make a link useless. */
const BLOCKING: Readonly<Record<string, LinkFault>> = {
  freeze,
  refuse,
  'long delay': delayBy(3_000, 8_000),
  'dropped responses': links => {
    const connections = connectionsOf(links);
    for (const connection of connections) connection.dropResponses();
    return () => {
      for (const connection of connections) connection.reset();
    };
  },
  'GOAWAY and freeze': (links, world) => {
    goAway(links, world);
    world.clock.setTimeout(() => freeze(links, world), 10);
    return undefined;
  },
};

const HARMLESS: Readonly<Record<string, LinkFault>> = { GOAWAY: goAway, reset, delay: delayBy(50, 2_000) };

const MEMBER_FAULTS: Readonly<Record<string, MemberFault>> = {
  partition: ({ position }, { cluster }) => {
    cluster.setLinkFaults((from, to) => ({ cut: from === position || to === position }));
    return () => cluster.setLinkFaults(() => ({}));
  },
  // Its endpoint still responds to pings.
  pause: (member, { cluster }) => {
    cluster.pause(member, 1e9);
    return () => cluster.resume(member);
  },
  kill: (member, world) => {
    world.cluster.kill(member);
    refuse(linksTo(world, member), world);
    return () => world.cluster.start(member);
  },
};

/** The events by which a run reports its faults. */
export const FAULT_EVENTS = [
  ...Object.keys(MEMBER_FAULTS).map(name => `fault of a member: ${name}`),
  ...Object.keys(BLOCKING).map(name => `fault of one link: ${name}`),
  ...Object.keys({ ...BLOCKING, ...HARMLESS }).map(name => `fault of all links: ${name}`),
];

/** Injects faults for about `durationMs`, and resolves when the last one has ended. */
export async function injectFaults(world: World, durationMs: number): Promise<void> {
  const endMs = world.nowMs + durationMs;
  const allLinks = world.applications.flatMap(({ network }) => network.links);
  const hasOutages = world.between(0, 1) === 0;
  await world.pause(0, 3_000);
  while (world.nowMs < endMs) {
    const forMs = world.pick([world.between(200, 2_000), world.between(2_000, 8_000), world.between(8_000, 25_000)]);
    world.healthySinceMs = Number.POSITIVE_INFINITY;
    const end = beginFault(world, allLinks, forMs, hasOutages);
    await sleep(world.clock, forMs);
    end?.();
    world.healthySinceMs = world.nowMs + RECOVERY_MS + 2 * Math.max(...allLinks.map(({ delayMs }) => delayMs));
    for (const link of allLinks) link.heal(() => world.between(0, RETRANSMIT_MS_MAX));
    world.note('healed');
    await world.pause(4_000, 8_000);
  }
}

function beginFault(world: World, allLinks: readonly Link[], forMs: number, hasOutages: boolean) {
  const member = world.pick(world.cluster.members);
  const detail = `${member.identity.name} for ${forMs} ms`;
  const scope = world.pick(hasOutages ? ['outage', 'outage', 'link', 'member'] : ['harmless', 'link', 'member']);
  if (scope === 'member') {
    const [name, begin] = world.pick(Object.entries(MEMBER_FAULTS));
    world.note(`fault of a member: ${name}`, `${detail}, leader ${world.cluster.leader?.identity.name}`);
    return begin(member, world);
  }
  const [name, begin] = world.pick(Object.entries(scope === 'harmless' ? HARMLESS : BLOCKING));
  world.note(`fault of ${scope === 'link' ? 'one link' : 'all links'}: ${name}`, detail);
  const end = begin(scope === 'link' ? linksTo(world, member) : allLinks, world);
  const roundTripMs = 2 * allLinks[0]!.delayMs;
  // The last item that enters a delayed or frozen link leaves it after the end of the fault.
  const lateMs = Math.max(roundTripMs, RETRANSMIT_MS_MAX);
  if (scope === 'outage') world.outages.push({ fromMs: world.nowMs, toMs: world.nowMs + forMs + lateMs });
  if (name === 'delay') world.slowLinks = { roundTripMs, untilMs: world.nowMs + forMs + lateMs };
  return end;
}

function linksTo({ applications }: World, { position }: SimulatedMember): Link[] {
  return applications.map(({ network }) => network.links[position]!);
}
