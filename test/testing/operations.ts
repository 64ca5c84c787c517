/**
 * Every public operation that a test can apply to a cluster, for the pairwise test (system-random-pairs.test.ts).
 * A new feature adds its operations here, and its state to `observe` there.
 */
import {
  type Checkpoint,
  type Cluster,
  type ClusterMember,
  type EtcdClient,
  GrpcCode,
  type RuleOptions,
  type Trace,
} from 'kvorum';
import { INCIDENT_NAMES } from '../../src/base/incidents.js';
import type { Prng } from '../../src/base/prng.js';
import { Method } from '../../src/wire/methods.js';

/** What the operations of one sequence share. */
export interface Context {
  readonly cluster: Cluster;
  readonly client: EtcdClient;
  readonly prng: Prng;
  readonly checkpoints: Checkpoint[];
  readonly traces: Trace[];
  /** Leaves `work` running, as a test does that does not clean up. */
  background(work: Promise<unknown>): void;
}

type Operation = (context: Context) => unknown;

const HOUR_SECONDS = 3_600;

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  kill: context => anyMember(context).kill(),
  stop: context => anyMember(context).stop(),
  start: context => anyMember(context).start(),
  pause: context => anyMember(context).pause(),
  resume: context => anyMember(context).resume(),
  moveLeader: context => context.cluster.moveLeader(anyMember(context)),
  partition: context => context.cluster.partition([anyMember(context)]),
  linkFaults: context => {
    const faults = [{ cut: true }, { dropRate: 0.5 }, { minDelayMs: 60_000 }, { duplicateRate: 0.5, reorderRate: 0.5 }];
    context.cluster.setLinkFaults(anyMember(context), anyMember(context), pick(context, faults));
  },
  proxy: async context => {
    const proxy = await context.cluster.proxy(pick(context, ['of-setup', 'of-test']));
    const client = proxy.client();
    context.background(client.lock('behind a proxy'));
    pick(context, [() => proxy.cut(), () => proxy.delay(60_000)])();
    context.background(client.put('behind a proxy', 'v'));
    context.background(fetch(`${pick(context, proxy.endpoints)}/version`, { method: 'HEAD' }).catch(() => undefined));
    if (pick(context, [true, false, false])) proxy.reset();
  },
  intercept: context => {
    const rules: RuleOptions[] = [
      { hold: true },
      { hold: true, when: 'after' },
      { delayMs: 60_000 },
      { error: 'timeout', when: 'after' },
      { error: 'no-leader' },
      { error: 'disconnect' },
    ];
    context.traces.push(context.cluster.trace({ watchEvents: true, keepAlives: true }));
    context.cluster.inject({ ...pick(context, rules), times: pick(context, [2, Number.POSITIVE_INFINITY]) });
    context.background(context.client.put('intercepted', 'v'));
  },
  incident: context => context.cluster.incident(pick(context, INCIDENT_NAMES)),
  heal: ({ cluster }) => cluster.heal(),
  healAll: ({ cluster }) => cluster.healAll(),
  diskFaults: context =>
    anyMember(context).disk(pick(context, [{ full: true }, { failNextSync: true }, { delayMs: 60_000 }])),
  addMember: context => context.cluster.addMember({ learner: pick(context, [true, false]) }),
  removeMember: context => context.cluster.removeMember(anyMember(context)),
  replaceMember: context => context.cluster.replaceMember(anyMember(context)),
  auth: async ({ client }) => {
    await client.user.add('root', 'secret');
    await client.role.add('root');
    await client.user.grantRole('root', 'root');
    await client.auth.enable();
    await client.user.delete('seeded');
  },
  write: async ({ client }) => {
    await client.txn({ success: [{ put: 'new', value: '1' }, { delete: 'seed/plain' }] });
    await client.put('seed/leased', 'no longer leased');
  },
  writeLoop: context => {
    const client = context.cluster.client({ member: anyMember(context) });
    const loop = async (): Promise<void> => {
      for (;;)
        await client
          .put('loop', 'v')
          .catch(error => (error.code === GrpcCode.Canceled ? Promise.reject(error) : client.get('loop')));
    };
    context.background(loop());
  },
  compact: async ({ client }) => await client.compact((await client.put('compacted', 'v')).revision),
  defragment: context =>
    context.cluster.client({ member: anyMember(context) }).channel.unary(Method.Defragment, new Uint8Array()),
  checkpoint: async ({ cluster, checkpoints }) => checkpoints.push(await cluster.checkpoint()),
  restore: async context => {
    const checkpoint =
      context.checkpoints.length > 0 ? pick(context, context.checkpoints) : await context.cluster.checkpoint();
    await context.client.put('undone', 'v');
    await checkpoint.restore();
  },
  fork: async ({ cluster }) => await (await cluster.fork()).client().put('in the fork', 'v'),
  advance: context => context.cluster.advance({ seconds: pick(context, [1, 2 * HOUR_SECONDS, 10_000 * HOUR_SECONDS]) }),
  advanceClients: context => context.cluster.advance({ seconds: pick(context, [1, 2 * HOUR_SECONDS]), clients: true }),
  lease: async ({ client }) =>
    await client.put('leased', 'v', { lease: await client.lease({ ttlSeconds: HOUR_SECONDS }) }),
  watch: ({ client, background }) => background(drain(client.watch({ prefix: '' }, { startRevision: 1 }))),
  lock: async ({ client, background }) => {
    await client.lock('lock');
    background(client.lock('lock'));
  },
  election: async ({ client, background }) => {
    background(drain(client.election('election').observe()));
    await client.election('election').campaign('candidate');
  },
  close: ({ cluster }) => cluster.close(),
};

function pick<Item>({ prng }: Context, items: readonly Item[]): Item {
  return items[prng.nextBelow(items.length)] as Item;
}

/** The leader half of the time, because faults matter most there. */
function anyMember(context: Context): ClusterMember {
  const member = pick(context, context.cluster.members);
  return pick(context, [member, context.cluster.leader() ?? member]);
}

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}
