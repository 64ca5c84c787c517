/**
 * Sends the same requests to several servers, each with the tokens that it has issued, and compares the responses.
 *
 *   servers.send('reader', 'Range', {...})  ─┬─ etcd 3.5   with reader's token ─ outcome ┐
 *                                            └─ kvorum     with reader's token ─ outcome ┴─ equal, known, or recorded
 *
 * The first server is the reference. All responses are compared with its responses, including those to logins and setup
 * calls, because a difference in the setup would explain a later one. Intentional differences are in differences.ts.
 */
import { ask, type CallName } from '../support/calls.js';
import { comparable } from '../support/comparable.js';
import { type Family, firstDifference, type Outcome } from '../support/differential.js';
import { GrpcClient } from '../support/grpc-client.js';
import { describeMessage, type Message } from '../support/messages.js';
import { type Subject, startSubjects } from '../support/subject.js';
import { findKnownDifference, type Mismatch } from './differences.js';

/** A request that is the same for all servers, or a function that builds it from a server's earlier responses. */
export type Request = Message | ((server: number) => Message);

export class ServerGroup implements AsyncDisposable {
  readonly families: readonly Family[];
  /** One entry for each unexplained difference. */
  readonly differences: string[] = [];
  /** How often each known difference occurred. */
  readonly known = new Map<string, number>();
  /** How often the reference server returned each result, keyed by `status text`. */
  readonly responses = new Map<string, number>();
  requestCount = 0;
  /** The name and password of a user with the root role, for the requests that identify a known difference. */
  administrator: readonly [string, string] = ['root', 'root'];
  readonly #subjects: readonly Subject[];
  readonly #clients: readonly GrpcClient[];
  /** The token from each server, by identity. */
  readonly #tokens = new Map<string, readonly (string | undefined)[]>();

  private constructor(families: readonly Family[], subjects: readonly Subject[], clients: readonly GrpcClient[]) {
    this.families = families;
    this.#subjects = subjects;
    this.#clients = clients;
  }

  /** Starts one member of each family, with the minimum bcrypt cost because hash strength is irrelevant here. */
  static async start(families: readonly Family[], flags: readonly string[] = []): Promise<ServerGroup> {
    const subjects = await startSubjects(families, { members: 1, flags: ['--bcrypt-cost=4', ...flags] });
    const clients = await Promise.all(subjects.map(({ endpoints }) => GrpcClient.connect(endpoints[0]!)));
    return new ServerGroup(families, subjects, clients);
  }

  /** Sends a request to every server as `identity` (without a token if it has none) and compares the responses. */
  async send(identity: string, name: CallName, request: Request): Promise<Outcome[]> {
    const bodies = this.#clients.map((_, i) => (typeof request === 'function' ? request(i) : request));
    const tokens = this.#tokens.get(identity) ?? [];
    const outcomes = await Promise.all(this.#clients.map((one, i) => ask(one, name, bodies[i]!, tokens[i])));
    this.requestCount++;
    const [reference] = outcomes as [Outcome];
    const result = `${reference.status} ${reference.text}`;
    this.responses.set(result, (this.responses.get(result) ?? 0) + 1);
    for (const [i, outcome] of outcomes.entries()) {
      if (i > 0) await this.#compare(identity, name, bodies[0]!, reference, outcome, i);
    }
    return outcomes;
  }

  /** Sends a request to every server without comparing, to realign their state after a known difference. */
  async sendUncompared(identity: string, name: CallName, request: Message): Promise<void> {
    const tokens = this.#tokens.get(identity) ?? [];
    await Promise.all(this.#clients.map((one, i) => ask(one, name, request, tokens[i])));
  }

  /** Logs in and stores the tokens under `identity`, which defaults to the user name. */
  async login(user: string, password = user, identity = user): Promise<void> {
    const outcomes = await this.send('', 'Authenticate', { name: user, password });
    this.setTokens(
      identity,
      outcomes.map(({ response }) => response?.token as string | undefined),
    );
  }

  /** Sets the tokens of `identity`: one per server, or one for all. */
  setTokens(identity: string, tokens: string | readonly (string | undefined)[]): void {
    this.#tokens.set(identity, typeof tokens === 'string' ? this.#clients.map(() => tokens) : tokens);
  }

  /** Returns the tokens of `identity`, one per server. */
  tokensOf(identity: string): readonly (string | undefined)[] {
    return this.#tokens.get(identity) ?? [];
  }

  /** Removes the tokens of `identity`, so that its requests are unauthenticated. */
  clearTokens(identity: string): void {
    this.#tokens.delete(identity);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all(this.#subjects.map(subject => subject.stop()));
  }

  async #compare(identity: string, call: CallName, request: Message, one: Outcome, other: Outcome, server: number) {
    const path = firstDifference(normalize(call, one), normalize(call, other));
    if (path === undefined) return;
    const known =
      (await findKnownDifference(this.#mismatch(identity, call, request, one, other, 0, server))) ??
      (await findKnownDifference(this.#mismatch(identity, call, request, other, one, server, 0)));
    if (known !== undefined) {
      this.known.set(known, (this.known.get(known) ?? 0) + 1);
      return;
    }
    const label = `${this.requestCount}. ${identity || 'anonymous'}: ${call} ${describeMessage(request)}`;
    const responses = `${this.families[0]}: ${describe(one)}\n  ${this.families[server]}: ${describe(other)}`;
    this.differences.push(`${label} differs at ${path.slice(1)}:\n  ${responses}`);
  }

  #mismatch(
    identity: string,
    call: CallName,
    request: Message,
    older: Outcome,
    newer: Outcome,
    olderServer: number,
    newerServer: number,
  ): Mismatch {
    const client = this.#clients[olderServer]!;
    return {
      call,
      request,
      older,
      newer,
      olderFamily: this.families[olderServer]!,
      newerFamily: this.families[newerServer]!,
      send: (extra, message) => ask(client, extra, message, this.#tokens.get(identity)?.[olderServer]),
      sendAsRoot: async (extra, message) => {
        const [name, password] = this.administrator;
        const { response } = await ask(client, 'Authenticate', { name, password });
        return ask(client, extra, message, response?.token as string | undefined);
      },
    };
  }
}

/** Calls whose responses describe the server and not its data. Only their status is compared. */
const SERVER_SPECIFIC_CALLS: readonly CallName[] = [
  'Status',
  'Hash',
  'HashKV',
  'Snapshot',
  'Defragment',
  'Alarm',
  'MemberList',
  'Downgrade',
];

function normalize(name: CallName, { status, text, response }: Outcome): Message {
  if (response === undefined || SERVER_SPECIFIC_CALLS.includes(name))
    return { status, text, hasResponse: response !== undefined };
  const message = comparable(response);
  return { status, text, response: name === 'Authenticate' ? { ...message, token: '' } : message };
}

function describe({ status, text, response }: Outcome): string {
  return response === undefined ? `${status} ${JSON.stringify(text)}` : describeMessage(comparable(response));
}
