/** The headers of a connection's calls. All fields that calls share are in constant sets, which are encoded only once. */
import { HeaderSet } from '../../http2/hpack/encoder.js';
import {
  CLIENT_NAME_METADATA,
  encodeClientName,
  encodeLockName,
  INTERNAL_METADATA,
  LOCK_NAME_METADATA,
  PROMPT_RENEWALS_METADATA,
  REVISION_FIRST_METADATA,
  type RequestHints,
} from '../../wire/request-hints.js';

/** The headers that differ between calls. */
export interface CallHeaders {
  readonly path: string;
  /** Empty for none. */
  readonly token: string;
  readonly requireLeader?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  readonly hints?: RequestHints | undefined;
}

/** The settings of a connection that its headers show. */
export interface Origin {
  readonly isSecure: boolean;
  readonly authority: string;
  readonly isInternal?: boolean | undefined;
  readonly clientName?: string | undefined;
}

/** `grpc-timeout` has at most eight digits. */
const TIMEOUT_VALUE_MAX = 99_999_999;
const LEASE_GRANT_PATH = '/etcdserverpb.Lease/LeaseGrant';

const REQUIRE_LEADER = createConstantSet({ hasleader: 'true' });
const INTERNAL = createConstantSet({ [INTERNAL_METADATA]: 'true' });
const PROMPT_RENEWALS = createConstantSet({ [PROMPT_RENEWALS_METADATA]: 'true' });
const REVISION_FIRST = createConstantSet({ [REVISION_FIRST_METADATA]: 'true' });

export class RequestHeaders {
  readonly #origin: Origin;
  readonly #byPath = new Map<string, HeaderSet>();
  #latestToken: { readonly token: string; readonly set: HeaderSet } | undefined;

  constructor(origin: Origin) {
    this.#origin = origin;
  }

  /** Returns the sets that make up the headers of a call. */
  build({ path, token, requireLeader, timeoutMs, hints }: CallHeaders): HeaderSet[] {
    const sets = [this.#byPath.get(path) ?? this.#addPath(path)];
    if (token !== '') {
      if (this.#latestToken?.token !== token) this.#latestToken = { token, set: createConstantSet({ token }) };
      sets.push(this.#latestToken.set);
    }
    if (requireLeader === true) sets.push(REQUIRE_LEADER);
    if (this.#origin.isInternal === true || hints?.isInternal === true) sets.push(INTERNAL);
    if (hints?.renewsPromptly === true) sets.push(PROMPT_RENEWALS);
    if (hints?.wantsRevisionFirst === true) sets.push(REVISION_FIRST);
    if (hints?.lockName !== undefined) sets.push(new HeaderSet([[LOCK_NAME_METADATA, encodeLockName(hints.lockName)]]));
    if (timeoutMs !== undefined && timeoutMs < TIMEOUT_VALUE_MAX * 1000)
      sets.push(new HeaderSet([['grpc-timeout', formatTimeout(timeoutMs)]]));
    return sets;
  }

  #addPath(path: string): HeaderSet {
    const { clientName } = this.#origin;
    const set = createConstantSet({
      ':method': 'POST',
      ':scheme': this.#origin.isSecure ? 'https' : 'http',
      ':path': path,
      ':authority': this.#origin.authority,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(clientName !== undefined && { [CLIENT_NAME_METADATA]: encodeClientName(clientName) }),
      ...(path === LEASE_GRANT_PATH && { [PROMPT_RENEWALS_METADATA]: 'true' }),
    });
    this.#byPath.set(path, set);
    return set;
  }
}

function createConstantSet(fields: Readonly<Record<string, string>>): HeaderSet {
  return new HeaderSet(Object.entries(fields), Object.keys(fields), true);
}

function formatTimeout(timeoutMs: number): string {
  return timeoutMs <= TIMEOUT_VALUE_MAX ? `${Math.ceil(timeoutMs)}m` : `${Math.ceil(timeoutMs / 1000)}S`;
}
