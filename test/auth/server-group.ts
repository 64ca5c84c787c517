/**
 * Sends the same requests to etcd and kvorum, each with the tokens that it has issued, and compares the responses.
 *
 *   servers.send('reader', 'Range', {...})  ─┬─ etcd       with reader's token ─ outcome ┐
 *                                            └─ kvorum     with reader's token ─ outcome ┴─ equal, known, or recorded
 *
 * The responses to logins and setup calls are compared too, because a difference in the setup would explain a later one.
 */
import { type AskOptions, ask, type CallName } from '../support/calls.js';
import { comparable } from '../support/comparable.js';
import { firstDifference, type Outcome } from '../support/differential.js';
import { GrpcClient } from '../support/grpc-client.js';
import { findKnownDifference, type Mismatch } from '../support/known-differences.js';
import { describeMessage, type Message } from '../support/messages.js';
import { EventCounts } from '../support/required-events.js';
import { type Subject, startSubjects } from '../support/subject.js';
import { isDeniedForInvertedRange } from './inverted-ranges.js';

/** A request that is the same for all servers, or a function that builds it from a server's earlier responses. */
export type Request = Message | ((server: number) => Message);

type Server = Pick<Subject, 'endpoints' | 'stop'>;

export class ServerGroup implements AsyncDisposable {
  /** One entry for each unexplained difference. */
  readonly differences: string[] = [];
  /** How often each known difference occurred. */
  readonly known = new EventCounts();
  /** How often the reference server returned each result, keyed by `status text`. */
  readonly responses = new EventCounts();
  requestCount = 0;
  readonly #subjects: readonly Server[];
  readonly #clients: readonly GrpcClient[];
  /** The token from each server, by identity. */
  readonly #tokens = new Map<string, readonly (string | undefined)[]>();

  private constructor(subjects: readonly Server[], clients: readonly GrpcClient[]) {
    this.#subjects = subjects;
    this.#clients = clients;
  }

  /** Starts one member of each family, with the minimum bcrypt cost because hash strength is irrelevant here. */
  static async start(flags: readonly string[] = []): Promise<ServerGroup> {
    return ServerGroup.connect(
      await startSubjects(['etcd', 'kvorum'], { members: 1, flags: ['--bcrypt-cost=4', ...flags] }),
    );
  }

  /** Connects to the first endpoint of an etcd and of a kvorum, in this order. Disposing of the group stops them. */
  static async connect(subjects: readonly Server[]): Promise<ServerGroup> {
    return new ServerGroup(
      subjects,
      await Promise.all(subjects.map(({ endpoints }) => GrpcClient.connect(endpoints[0]!))),
    );
  }

  /** Sends a request to every server as `identity` (without a token if it has none) and compares the responses. */
  async send(identity: string, name: CallName, request: Request, options?: AskOptions): Promise<Outcome[]> {
    const bodies = this.#clients.map((_, i) => (typeof request === 'function' ? request(i) : request));
    const tokens = this.#tokens.get(identity) ?? [];
    const outcomes = await Promise.all(this.#clients.map((one, i) => ask(one, name, bodies[i]!, tokens[i], options)));
    this.requestCount++;
    const [reference, own] = outcomes as [Outcome, Outcome];
    const result = `${reference.status} ${reference.text}`;
    this.responses.count(result);
    await this.#compare(identity, name, bodies[0]!, reference, own);
    return outcomes;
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

  async #compare(identity: string, method: CallName, request: Message, etcd: Outcome, kvorum: Outcome): Promise<void> {
    const path = firstDifference(normalize(method, etcd), normalize(method, kvorum));
    if (path === undefined) return;
    const known = await this.#explain(identity, { method, request, etcd, kvorum });
    if (known !== undefined) {
      this.known.count(known);
      return;
    }
    const label = `${this.requestCount}. ${identity || 'anonymous'}: ${method} ${describeMessage(request)}`;
    const responses = `etcd: ${describe(etcd)}\n  kvorum: ${describe(kvorum)}`;
    this.differences.push(`${label} differs at ${path.slice(1)}:\n  ${responses}`);
  }

  async #explain(identity: string, mismatch: Mismatch): Promise<string | undefined> {
    for (const [server, outcome] of [mismatch.etcd, mismatch.kvorum].entries()) {
      const sendTxn = (txn: Message) => ask(this.#clients[server]!, 'Txn', txn, this.tokensOf(identity)[server]);
      if (await isDeniedForInvertedRange(mismatch, outcome, sendTxn)) return 'inverted range';
    }
    return findKnownDifference(mismatch);
  }
}

/** Calls whose responses describe the server and not its data. Only their status is compared. */
const SERVER_SPECIFIC_CALLS: readonly CallName[] = ['Status', 'Hash', 'Snapshot', 'Alarm', 'MemberList'];

function normalize(name: CallName, { status, text, response }: Outcome): Message {
  if (response === undefined || SERVER_SPECIFIC_CALLS.includes(name))
    return { status, text, hasResponse: response !== undefined };
  const message = comparable(response);
  return { status, text, response: name === 'Authenticate' ? { ...message, token: '' } : message };
}

function describe({ status, text, response }: Outcome): string {
  return response === undefined ? `${status} ${JSON.stringify(text)}` : describeMessage(comparable(response));
}
