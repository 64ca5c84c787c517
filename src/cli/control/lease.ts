/** `kvorum lease grant|revoke|timetolive|list|keep-alive`. */
import { type EtcdClient, GrpcCode } from '../../client/client.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message } from '../../wire/schema.js';
import type { FlagTable } from '../args/flag.js';
import { oneOf } from '../args/parse.js';
import { parseDecimalInt64 } from '../args/values.js';
import type { Invocation, Subcommand } from './command.js';
import { ControlError, ExitCode } from './errors.js';
import { parseLeaseId } from './requests.js';

type Header = Message<'etcdserverpb.ResponseHeader'>;
type LeaseInvocation = Invocation<typeof flags>;

const SUBCOMMANDS: Readonly<Record<string, (invocation: LeaseInvocation, word: string) => Promise<void>>> = {
  grant,
  revoke,
  timetolive: timeToLive,
  list,
  'keep-alive': keepAlive,
};

const flags = {
  keys: { kind: 'boolean', help: 'timetolive: list the attached keys' },
  once: { kind: 'boolean', help: 'keep-alive: renew once and exit' },
} as const satisfies FlagTable;

export const leaseSubcommand: Subcommand<typeof flags> = {
  usage: 'lease grant TTL | revoke ID | timetolive ID | list | keep-alive ID',
  about: 'Manages leases. Keys attached to a lease are deleted when it expires. TTL is in seconds.',
  examples: ['kvorum lease grant 60', 'kvorum lease timetolive 7587862094a3f007 --keys', 'kvorum lease list'],
  flags,
  async run(invocation) {
    const [name = '', word, ...others] = invocation.words;
    const run = SUBCOMMANDS[oneOf('lease', Object.keys(SUBCOMMANDS), name === '' ? undefined : name)];
    if (others.length > 0 || (word === undefined) !== (name === 'list')) {
      throw new ControlError(
        ExitCode.BadArguments,
        `lease ${name} command needs ${name === 'list' ? 'no' : 'one'} argument`,
      );
    }
    await run?.(invocation, word ?? '');
    return 0;
  },
};

async function grant({ connect, output, callOptions }: LeaseInvocation, word: string): Promise<void> {
  const seconds = parseDecimalInt64(word);
  if (seconds === undefined) throw new ControlError(ExitCode.BadArguments, `bad TTL (${word})`);
  const request = encode('etcdserverpb.LeaseGrantRequest', { TTL: seconds });
  const response = await (await connect()).channel
    .unary(Method.LeaseGrant, request, callOptions)
    .catch((error: Error) => {
      throw new ControlError(ExitCode.Error, `failed to grant lease (${error.message})`);
    });
  const { header, ID: id, TTL: ttl } = decode('etcdserverpb.LeaseGrantResponse', response);
  const shown = [...idAndTtl(id, ttl), ...(output.style.format === 'json' ? ([['Error', '']] as const) : [])];
  output.lease(`lease ${formatLeaseId(id)} granted with TTL(${ttl}s)`, header, shown);
}

async function revoke({ connect, output, callOptions }: LeaseInvocation, word: string): Promise<void> {
  const id = parseLeaseId(word);
  const request = encode('etcdserverpb.LeaseRevokeRequest', { ID: id });
  const response = await (await connect()).channel
    .unary(Method.LeaseRevoke, request, callOptions)
    .catch((error: Error) => {
      throw new ControlError(ExitCode.Error, `failed to revoke lease (${error.message})`);
    });
  output.done(`lease ${formatLeaseId(id)} revoked`, decode('etcdserverpb.LeaseRevokeResponse', response).header);
}

async function timeToLive({ connect, output, values }: LeaseInvocation, word: string): Promise<void> {
  const withKeys = values.keys;
  const request = encode('etcdserverpb.LeaseTimeToLiveRequest', { ID: parseLeaseId(word), keys: withKeys });
  const response = await (await connect()).channel.unary(Method.LeaseTimeToLive, request);
  const { header, ID: id, TTL: ttl, grantedTTL, keys } = decode('etcdserverpb.LeaseTimeToLiveResponse', response);
  const names = keys.map(key => Buffer.from(key).toString()).join(' ');
  const attached = withKeys ? `, attached keys([${names}])` : '';
  const isGone = grantedTTL === 0n && ttl === -1n;
  const state = isGone ? 'already expired' : `granted with TTL(${grantedTTL}s), remaining(${ttl}s)${attached}`;
  const line = `lease ${formatLeaseId(id)} ${state}`;
  output.timeToLive(line, header, { id, ttl, grantedTtl: grantedTTL, keys });
}

async function list({ connect, output }: LeaseInvocation): Promise<void> {
  const response = await (await connect()).channel.unary(Method.LeaseLeases, new Uint8Array(0));
  const { header, leases } = decode('etcdserverpb.LeaseLeasesResponse', response);
  output.leases(
    header,
    leases.map(({ ID }) => ID),
  );
}

async function keepAlive({ connect, output, values, print }: LeaseInvocation, word: string): Promise<void> {
  const id = parseLeaseId(word);
  const client = await connect();
  for (;;) {
    const { header, TTL: ttl } = await renew(client, id);
    if (ttl <= 0n && values.once) {
      throw new ControlError(ExitCode.BadConnection, 'etcdserver: requested lease not found');
    }
    if (ttl <= 0n) {
      if (output.style.format === 'simple') print.out(`lease ${formatLeaseId(id)} expired or revoked.\n`);
      return;
    }
    output.lease(`lease ${formatLeaseId(id)} keepalived with TTL(${ttl})`, header, idAndTtl(id, ttl));
    if (values.once) return;
    await new Promise(resolve => setTimeout(resolve, (Number(ttl) * 1000) / 3));
  }
}

/** Renews the lease once, on a new stream. */
function renew(client: EtcdClient, id: bigint): Promise<{ header?: Header; TTL: bigint }> {
  return new Promise((resolve, reject) => {
    const stream = client.channel.stream(
      Method.LeaseKeepAlive,
      {
        message: bytes => {
          resolve(decode('etcdserverpb.LeaseKeepAliveResponse', bytes));
          stream.cancel();
        },
        end: error =>
          reject(
            error ?? new ControlError(ExitCode.BadConnection, `the server closed the stream (${GrpcCode.Unavailable})`),
          ),
      },
      { requireLeader: true },
    );
    stream.send(encode('etcdserverpb.LeaseKeepAliveRequest', { ID: id }));
  });
}

function idAndTtl(id: bigint, ttl: bigint): (readonly [string, unknown])[] {
  return [
    ['ID', id],
    ['TTL', ttl],
  ];
}

/** Formats a lease ID as etcdctl does: 16 hexadecimal digits. */
function formatLeaseId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, '0');
}
