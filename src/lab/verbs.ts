/**
 * Everything that can be done to a cluster, once: what the body of a request holds, how a command line says it, and how
 * TypeScript does.
 *
 *     POST /lab/kill {"member":"m2"}    kvorum lab kill m2    await m2.kill();
 *
 * The server, `kvorum lab`, the OpenAPI file and the page read this one table, which browsers load, too.
 */
import { type AnyBody, type BodyOf, type Fields, wordsOf } from './fields.js';

export type { AnyBody } from './fields.js';

interface Verb<Named extends Fields> {
  readonly about: string;
  readonly fields: Named;
  readonly typeScript: (body: BodyOf<Named>) => string;
}

function verb<const Named extends Fields>(
  about: string,
  fields: Named,
  typeScript: (body: BodyOf<Named>) => string,
): Verb<Named> {
  return { about, fields, typeScript };
}

const member = { kind: 'member', about: 'its name or id' } as const;
const link = {
  from: { kind: 'member', about: 'one end of the link' },
  to: { kind: 'member', about: 'the other end' },
  oneWay: { kind: 'boolean', about: 'only what `from` sends to `to`', isOptional: true, flag: 'one-way' },
} as const;

export const verbs = {
  kill: verb('end a member at once, as kill -9 does', { member }, body => `await ${variableOf(body.member)}.kill();`),
  stop: verb('end a member in order', { member }, body => `await ${variableOf(body.member)}.stop();`),
  start: verb('bring a member back that is down', { member }, body => `await ${variableOf(body.member)}.start();`),
  pause: verb(
    'have a member stand still, as SIGSTOP does',
    { member },
    body => `await ${variableOf(body.member)}.pause();`,
  ),
  resume: verb('let it go on', { member }, body => `${variableOf(body.member)}.resume();`),
  'move-leader': verb(
    'hand leadership to a member',
    { member },
    body => `await cluster.moveLeader(${variableOf(body.member)});`,
  ),
  add: verb(
    'add a member',
    { learner: { kind: 'boolean', about: 'one that does not vote', isOptional: true, flag: 'learner' } },
    ({ learner }) => `await cluster.addMember(${learner === true ? '{ learner: true }' : ''});`,
  ),
  remove: verb(
    'remove a member for ever',
    { member },
    body => `await cluster.removeMember(${variableOf(body.member)}.name);`,
  ),
  cut: verb('let nothing through between two members', link, body => disturb(body, '{ cut: true }')),
  delay: verb(
    'make messages between two members late',
    { from: link.from, to: link.to, ms: { kind: 'milliseconds', about: 'by how much' }, oneWay: link.oneWay },
    body => disturb(body, `{ delayMsMin: ${body.ms}, delayMsMax: ${body.ms} }`),
  ),
  drop: verb(
    'lose messages between two members',
    { from: link.from, to: link.to, permille: { kind: 'permille', about: 'how many of 1000' }, oneWay: link.oneWay },
    body => disturb(body, `{ dropPermille: ${body.permille} }`),
  ),
  mend: verb('end what disturbs a link', link, body => disturb(body, '{}')),
  partition: verb(
    'part the members; those that are in no group are together',
    { groups: { kind: 'groups', about: 'members on the same side' } },
    ({ groups }) => `cluster.partition(${groups.map(group => `[${group.map(variableOf).join(', ')}]`).join(', ')});`,
  ),
  heal: verb('mend every link', {}, () => 'cluster.heal();'),
  disk: verb(
    "give a member's disk faults, in the place of those it had",
    {
      member,
      delayMs: { kind: 'milliseconds', about: 'every sync takes longer', isOptional: true, flag: 'sync-delay' },
      failNextSync: { kind: 'boolean', about: 'the next sync fails', isOptional: true, flag: 'fail-next-sync' },
      full: { kind: 'boolean', about: 'it has no room', isOptional: true, flag: 'full' },
    },
    ({ member: name, ...faults }) => `${variableOf(name)}.disk(${objectText(faults)});`,
  ),
  advance: verb(
    'let time pass at once: what nobody renews expires',
    { seconds: { kind: 'seconds', about: 'how much' } },
    ({ seconds }) => `await cluster.advance({ seconds: ${seconds} });`,
  ),
  checkpoint: verb('keep the state as it is', {}, () => 'before = await cluster.checkpoint();'),
  restore: verb(
    'put a state back that was kept',
    { checkpoint: { kind: 'text', about: 'which; default the last one', isOptional: true } },
    () => 'await before.restore();',
  ),
  release: verb(
    'release a checkpoint, so that compactions free space again',
    { checkpoint: { kind: 'text', about: 'which; default the last one', isOptional: true } },
    () => 'await before.release();',
  ),
  revoke: verb(
    'end a lease now, and delete its keys',
    { lease: { kind: 'lease', about: 'its id, in hexadecimal' } },
    ({ lease }) => `await client.leaseRevoke(0x${lease}n);`,
  ),
} as const;

export type VerbName = keyof typeof verbs;
export type Body<Name extends VerbName> = Parameters<(typeof verbs)[Name]['typeScript']>[0];

export function isVerb(name: string): name is VerbName {
  return Object.hasOwn(verbs, name);
}

/** `await m2.kill();` */
export function typeScriptOf(name: VerbName, body: AnyBody): string {
  const { typeScript } = verbs[name] as Verb<Fields>;
  return typeScript(body as BodyOf<Fields>);
}

/** `kvorum lab kill m2` */
export function commandOf(name: VerbName, body: AnyBody): string {
  return ['kvorum lab', name, ...wordsOf(verbs[name].fields, body)].join(' ');
}

/** The variable that stands for a member. One that ends in a digit is no word of the language, and none of a test's own. */
export function variableOf(member: string): string {
  const name = member.replace(/\W/g, '_');
  return /^[a-z]\w*\d$/i.test(name) ? name : `member_${name}`;
}

/** Both ways, unless one was asked for. */
function disturb({ from, to, oneWay }: BodyOf<typeof link>, faults: string): string {
  const [sender, receiver] = [variableOf(from), variableOf(to)];
  const there = `cluster.disturb(${sender}, ${receiver}, ${faults});`;
  return oneWay === true ? there : `${there}\ncluster.disturb(${receiver}, ${sender}, ${faults});`;
}

/** `{ delayMs: 50, full: true }` */
function objectText(fields: object): string {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return given.length === 0 ? '{}' : `{ ${given.map(([name, value]) => `${name}: ${value}`).join(', ')} }`;
}
