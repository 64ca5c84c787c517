/**
 * What can be read of a cluster that etcd does not tell, once: the query of a request, and how a command line says it.
 *
 *     GET /lab/history?key=config/flags    kvorum lab history config/flags
 *
 * The server, `kvorum lab`, the OpenAPI file and the page read this one table, which browsers load, too.
 */
import { type AnyBody, type BodyOf, type Fields, problemOf } from './fields.js';

interface Query<Named extends Fields> {
  readonly about: string;
  readonly fields: Named;
}

const NEXT_PAGE = 'where a page begins: the `next` of the last';
const limit = { kind: 'count', about: 'how many at most', isOptional: true, flag: 'limit' } as const;
const before = {
  kind: 'count',
  about: 'only what has a lower index or revision',
  isOptional: true,
  flag: 'before',
} as const;

export const queries = {
  state: { about: 'the whole cluster, also when no member answers', fields: {} },
  leader: {
    about: 'wait for a leader',
    fields: {
      after: { kind: 'count', about: 'of a later term than this', isOptional: true, flag: 'after' },
      not: { kind: 'member', about: 'another than this member', isOptional: true, flag: 'not' },
      timeoutMs: { kind: 'milliseconds', about: 'for so long (default 10s)', isOptional: true, flag: 'timeout' },
    },
  },
  log: {
    about: 'the end of the Raft logs, newest first',
    fields: {
      limit,
      before,
    },
  },
  keys: {
    about: 'keys by folder',
    fields: {
      prefix: { kind: 'text', about: 'how they begin', isOptional: true },
      prefix64: { kind: 'text', about: 'the same in base64, for what is no text', isOptional: true, flag: 'prefix64' },
      delimiter: { kind: 'text', about: 'what ends a folder (default /)', isOptional: true, flag: 'delimiter' },
      from: { kind: 'text', about: NEXT_PAGE, isOptional: true, flag: 'from' },
      from64: { kind: 'text', about: 'the same in base64', isOptional: true, flag: 'from64' },
      limit,
    },
  },
  history: {
    about: "a key's revisions since the last compaction",
    fields: {
      key: { kind: 'text', about: 'the key', isOptional: true },
      key64: { kind: 'text', about: 'the same in base64', isOptional: true, flag: 'key64' },
      limit,
      before,
    },
  },
  watchers: {
    about: 'who watches what, and how far behind',
    fields: { limit, from: { kind: 'count', about: NEXT_PAGE, isOptional: true, flag: 'from' } },
  },
  leases: {
    about: 'leases, their time left and their keys',
    fields: {
      limit,
      from: { kind: 'lease', about: NEXT_PAGE, isOptional: true, flag: 'from' },
      keysFrom: { kind: 'count', about: 'the `nextKeys` of the lease `from`', isOptional: true, flag: 'keys-from' },
      keyLimit: { kind: 'count', about: 'maximum number of keys for each lease', isOptional: true, flag: 'key-limit' },
    },
  },
  openapi: { about: 'this API, for tools that make clients of it', fields: {} },
} as const satisfies Readonly<Record<string, Query<Fields>>>;

export type QueryName = keyof typeof queries;
export type Asked<Name extends QueryName> = BodyOf<(typeof queries)[Name]['fields']>;

export function isQuery(name: string): name is QueryName {
  return Object.hasOwn(queries, name);
}

/** The values of a URL's query; what is wrong with them, in one line, as a text. */
export function readQuery(name: QueryName, query: Iterable<readonly [string, string]>): AnyBody | string {
  const fields: Fields = queries[name].fields;
  const asked: Record<string, unknown> = {};
  for (const [field, text] of query) {
    const kind = Object.hasOwn(fields, field) ? fields[field]?.kind : undefined;
    // Numbers stand without their unit, as in a body.
    const isNumber = kind === 'count' || kind === 'milliseconds';
    asked[field] = isNumber && /^\d{1,15}$/.test(text) ? Number(text) : text;
    if (kind === 'text' && text === '') delete asked[field];
  }
  return problemOf(name, fields, asked) ?? asked;
}
