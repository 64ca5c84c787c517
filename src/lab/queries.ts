/**
 * The lab's read-only queries, which expose data that etcd's API does not, and their parameters.
 *
 *     GET /lab/history?key=config/flags    kvorum lab history config/flags
 *
 * The server, `kvorum lab`, the OpenAPI document and the console all use this table.
 */
import { MATCHER_FIELDS, RULE_FIELD } from './client-actions.js';
import { type AnyBody, type BodyOf, FIELD_KINDS, type Fields, validateBody } from './fields.js';

interface Query<FieldSet extends Fields> {
  readonly description: string;
  readonly fields: FieldSet;
}

const NEXT_PAGE = 'start of the page: `next` from the previous page';
const limit = { kind: 'count', description: 'maximum number of items', isOptional: true, flag: 'limit' } as const;
const before = {
  kind: 'count',
  description: 'only items with a lower index or revision',
  isOptional: true,
  flag: 'before',
} as const;

const timeoutMs = {
  kind: 'milliseconds',
  description: 'maximum time to wait (default 10s)',
  isOptional: true,
  flag: 'timeout',
} as const;

/** The default and the maximum of `timeoutMs`. */
export const WAIT_MS = { default: 10_000, max: 600_000 } as const;

/** The parameters of the stream `GET /lab/trace`, and the flags of `kvorum trace`. */
export const TRACE_FIELDS = {
  ...MATCHER_FIELDS,
  watchEvents: { kind: 'boolean', description: 'include watch events', isOptional: true, flag: 'watch-events' },
  keepAlives: { kind: 'boolean', description: 'include lease keep-alives', isOptional: true, flag: 'keep-alives' },
  failuresOnly: { kind: 'boolean', description: 'include only failures', isOptional: true, flag: 'failures-only' },
  values: { kind: 'boolean', description: 'include the values that were put', isOptional: true, flag: 'values' },
  rate: { kind: 'count', description: 'drop the records above this number per second', isOptional: true, flag: 'rate' },
} as const;

export type TraceParams = BodyOf<typeof TRACE_FIELDS>;

const PREFIX_FIELDS = {
  prefix: { kind: 'text', description: 'key prefix', isOptional: true },
  prefix64: { kind: 'text', description: 'key prefix in base64, if not UTF-8', isOptional: true, flag: 'prefix64' },
} as const;

/** The parameters of `GET /lab/export`. */
export const EXPORT_FIELDS = {
  ...PREFIX_FIELDS,
  format: { kind: 'text', description: 'yaml (default) or json', isOptional: true },
} as const;

/** The parameters of `POST /lab/import`, whose body is a key file. */
export const IMPORT_FIELDS = {
  name: { kind: 'text', description: 'name of the file, for messages', isOptional: true },
  dryRun: { kind: 'boolean', description: 'list the changes, and write nothing', isOptional: true },
  replace: { kind: 'boolean', description: 'also delete the other unleased keys with the prefix', isOptional: true },
  ...PREFIX_FIELDS,
  plan: { kind: 'text', description: 'write only if the changes are those of this dry run', isOptional: true },
} as const;

/** Maximum size of an imported file. Parsing it takes the server's memory, and one of its two task threads for seconds. */
export const IMPORT_BYTES_MAX = 4 * 1024 * 1024;

/** Number of samples, one per second, that the query `metrics` returns at most. */
export const METRICS_SAMPLES_MAX = 600;

export const QUERIES = {
  state: { description: 'show the cluster state, even if no member responds', fields: {} },
  leader: {
    description: 'wait for a leader',
    fields: {
      after: { kind: 'count', description: 'wait for a term greater than this', isOptional: true, flag: 'after' },
      not: { kind: 'member', description: 'wait for a leader other than this member', isOptional: true, flag: 'not' },
      failover: {
        kind: 'boolean',
        description: 'fail at once if too few members run to elect a successor of the leader',
        isOptional: true,
        flag: 'failover',
      },
      timeoutMs,
    },
  },
  log: {
    description: 'list the latest Raft log entries, newest first',
    fields: {
      limit,
      before,
    },
  },
  keys: {
    description: 'list keys by folder',
    fields: {
      ...PREFIX_FIELDS,
      delimiter: { kind: 'text', description: 'folder delimiter (default /)', isOptional: true, flag: 'delimiter' },
      from: { kind: 'text', description: NEXT_PAGE, isOptional: true, flag: 'from' },
      from64: { kind: 'text', description: 'start of the page in base64', isOptional: true, flag: 'from64' },
      search: {
        kind: 'text',
        description: 'only keys whose name or value contains this text, from all subfolders',
        isOptional: true,
        flag: 'search',
      },
      previews: {
        kind: 'boolean',
        description: 'include the size and the beginning of each value',
        isOptional: true,
        flag: 'previews',
      },
      limit,
    },
  },
  history: {
    description: "list a key's revisions since the last compaction",
    fields: {
      key: { kind: 'text', description: 'the key', isOptional: true },
      key64: { kind: 'text', description: 'the key in base64', isOptional: true, flag: 'key64' },
      limit,
      before,
    },
  },
  session: { description: 'show the etcd user and the keys that it may read', fields: {} },
  watchers: {
    description: 'list watchers and their lag',
    fields: { limit, from: { kind: 'count', description: NEXT_PAGE, isOptional: true, flag: 'from' } },
  },
  leases: {
    description: 'list leases with their remaining TTL and keys',
    fields: {
      limit,
      from: { kind: 'lease', description: NEXT_PAGE, isOptional: true, flag: 'from' },
      keysFrom: {
        kind: 'count',
        description: 'the `nextKeys` of the lease `from`',
        isOptional: true,
        flag: 'keys-from',
      },
      keyLimit: {
        kind: 'count',
        description: 'maximum number of keys for each lease',
        isOptional: true,
        flag: 'key-limit',
      },
    },
  },
  proxies: { description: 'list proxies with their endpoints and faults', fields: {} },
  rules: {
    description: 'list rules, and the requests that they hold',
    fields: {
      limit,
      from: { kind: 'count', description: NEXT_PAGE, isOptional: true, flag: 'from' },
      usedUp: { kind: 'boolean', description: 'include the latest used-up rules', isOptional: true, flag: 'used-up' },
    },
  },
  triggered: { description: 'wait until a rule has fired', fields: { rule: RULE_FIELD, timeoutMs } },
  held: {
    description: 'wait until a rule holds a request',
    fields: {
      rule: RULE_FIELD,
      after: {
        kind: 'count',
        description: 'wait for a request with an ID greater than this',
        isOptional: true,
        flag: 'after',
      },
      timeoutMs,
    },
  },
  metrics: { description: 'list the metrics of each second of the last ten minutes', fields: {} },
  openapi: { description: 'print the OpenAPI description of this API', fields: {} },
} as const satisfies Readonly<Record<string, Query<Fields>>>;

export type QueryName = keyof typeof QUERIES;
export type QueryParams<Name extends QueryName> = BodyOf<(typeof QUERIES)[Name]['fields']>;

export function isQuery(name: string): name is QueryName {
  return Object.hasOwn(QUERIES, name);
}

/** Parses and validates a query string. Returns the parameters, or a one-line error message. */
export function parseQuery(name: string, fields: Fields, query: Iterable<readonly [string, string]>): AnyBody | string {
  const params: Record<string, unknown> = {};
  for (const [field, text] of query) {
    const kind = Object.hasOwn(fields, field) ? fields[field]?.kind : undefined;
    // Numbers have no unit, as in a JSON body.
    const isNumber = kind === 'count' || kind === 'milliseconds';
    params[field] = isNumber && /^\d{1,15}$/.test(text) ? Number(text) : text;
    if (kind === 'boolean' && (text === 'true' || text === 'false')) params[field] = text === 'true';
    if (kind === 'methods') params[field] = FIELD_KINDS.methods.parse([text]);
    if (kind === 'text' && text === '') delete params[field];
  }
  return validateBody(name, fields, params) ?? params;
}
