/** Open calls of a member without a host. Records the responses as strings. */
import { type OpenCall, OpenCalls, type ResponseLink } from '../../src/member/pending/open-calls.js';
import type { Principal } from '../../src/transport/principal.js';
import { type EtcdErrorCode, etcdErrorName } from '../../src/wire/errors.js';

export class RecordingCalls extends OpenCalls {
  readonly #told: string[];

  /** `describe` formats a response or a stream message. */
  constructor(describe: (message: Uint8Array, id: number) => string = () => 'done') {
    const told: string[] = [];
    const host: ResponseLink = {
      reply: (id, message) => void told.push(`${id}: ${describe(message, id)}`),
      message: (id, message) => void told.push(`${id}: ${describe(message, id)}`),
      part: id => void told.push(`${id}: some`),
      end: (id, error: EtcdErrorCode) => void told.push(`${id}: ${etcdErrorName(error)}`),
      endStream: id => void told.push(`${id}: end`),
    };
    super(host);
    this.#told = told;
  }

  /** Opens a client call. */
  make(id: number, principal?: Principal, source = 0): OpenCall {
    return this.open(id, principal, source, 0);
  }

  /** Returns and clears the recorded responses. */
  told(): string[] {
    return this.#told.splice(0);
  }
}
