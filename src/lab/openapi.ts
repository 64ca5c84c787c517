/**
 * The OpenAPI description of the lab API, generated from the server's action and query tables and the response schemas
 * below. `GET /lab/openapi` returns it, and docs/lab.openapi.json is a copy.
 */
import { KVORUM_VERSION } from '../base/version.js';
import { REQUEST_METHODS } from '../host/intercept/options.js';
import { ACTIONS } from './actions.js';
import { CLIENT_ACTIONS } from './client-actions.js';
import { type Field, type FieldKind, type Fields, LIST_ITEMS_MAX } from './fields.js';
import { EXPORT_FIELDS, IMPORT_FIELDS, QUERIES, type QueryName, TRACE_FIELDS } from './queries.js';

type Schema = Readonly<Record<string, unknown>>;

const text: Schema = { type: 'string' };
const count: Schema = { type: 'integer' };
const number: Schema = { type: 'number' };
const rate: Schema = { type: 'number', minimum: 0, maximum: 1 };
const flag: Schema = { type: 'boolean' };
const orNull = (schema: Schema): Schema => ({ ...schema, type: [schema.type, 'null'] });
const list = (items: Schema): Schema => ({ type: 'array', items });
const oneOf = (...values: readonly (string | null)[]): Schema => ({ enum: values });

/** Returns the schema of an object with exactly these properties. */
function object(required: Readonly<Record<string, Schema>>, optional: Readonly<Record<string, Schema>> = {}): Schema {
  const properties = { ...required, ...optional };
  return { type: 'object', required: Object.keys(required), properties, additionalProperties: false };
}

/** Returns the properties for a byte string: `name` for UTF-8 text, `name64` for base64. */
const bytesField = (name: string): Readonly<Record<string, Schema>> => ({ [name]: text, [`${name}64`]: text });

const method: Schema = { $ref: '#/components/schemas/method' };

const FIELD_SCHEMAS: Readonly<Record<FieldKind, Schema>> = {
  member: text,
  text,
  methods: { oneOf: [method, { ...list(method), minItems: 1, maxItems: LIST_ITEMS_MAX }] },
  lease: { type: 'string', pattern: '^[0-9a-fA-F]{1,16}$' },
  groups: { ...list({ ...list(text), maxItems: LIST_ITEMS_MAX }), maxItems: LIST_ITEMS_MAX },
  milliseconds: { type: 'integer', minimum: 0 },
  seconds: { type: 'number', exclusiveMinimum: 0 },
  permille: { type: 'integer', minimum: 0, maximum: 1000 },
  count: { type: 'integer', minimum: 0 },
  boolean: flag,
};

const run: Schema = { type: 'array', items: count, minItems: 2, maxItems: 2 };
const member = object({
  name: text,
  id: text,
  endpoint: text,
  state: oneOf('running', 'paused', 'down'),
  role: oneOf('follower', 'pre-candidate', 'candidate', 'leader', 'learner', null),
  term: count,
  leader: orNull(text),
  vote: orNull(text),
  voteTerm: count,
  lastIndex: count,
  commitIndex: count,
  appliedIndex: count,
  terms: list(run),
  discarded: list(run),
  discardedCount: count,
  isLearner: flag,
  isBlocked: flag,
  isDamaged: flag,
  disk: object({ delayMs: count, failNextSync: flag, full: flag }),
  sizeBytes: orNull(count),
  sizeInUseBytes: orNull(count),
});
const link = object({
  from: text,
  to: text,
  cut: flag,
  delayMs: count,
  dropRate: rate,
  dropPermille: { ...count, deprecated: true },
  roundTripMs: orNull(number),
});

const proxy = object({ name: text, endpoints: list(text), cut: flag, delayMs: count, connections: count });

const RULE_REQUIRED = {
  id: count,
  methods: list(text),
  matchesKeys: flag,
  hold: flag,
  when: oneOf('before', 'after'),
  skip: count,
  times: orNull(count),
  count,
  active: flag,
  heldCount: count,
};
const RULE_OPTIONAL = { proxy: text, error: text, delayMs: number };
const rule = object(RULE_REQUIRED, RULE_OPTIONAL);

const REQUEST_REQUIRED = {
  kind: oneOf('request', 'event', 'keep-alive'),
  method: text,
  keys: list(
    object(
      { operation: oneOf('get', 'put', 'delete', 'compare', 'watch') },
      { ...bytesField('key'), ...bytesField('rangeEnd'), ...bytesField('value'), valueError: text },
    ),
  ),
  member: text,
  startMs: number,
};
const REQUEST_OPTIONAL = { key: text, lease: text, client: text, proxy: text, user: text };
const heldRequest = object({ rule: count, id: count, ...REQUEST_REQUIRED, isRedacted: flag }, REQUEST_OPTIONAL);
const traceRecord = object(
  { ...REQUEST_REQUIRED, code: count, durationMs: number },
  { ...REQUEST_OPTIONAL, error: text, revision: count, succeeded: flag, rule: count, fault: text },
);

const RESPONSE_SCHEMAS: Readonly<Record<QueryName, Schema>> = {
  state: object({
    leader: orNull(text),
    quorum: count,
    revision: count,
    compactRevision: count,
    keys: count,
    checkpoint: orNull(text),
    checkpoints: list(object({ name: text, revision: count, retainsHistory: flag })),
    quotaBytes: orNull(count),
    clock: object({ advancedSeconds: number }),
    alarms: list(oneOf('NOSPACE', 'CORRUPT')),
    load: orNull(object({ rate: count, prefix: text, endsAt: count })),
    loadFailure: orNull(text),
    members: list(member),
    links: list(link),
    proxies: list(proxy),
    rules: list(rule),
  }),
  leader: object({ leader: text, term: count, endpoint: text }),
  log: object(
    {
      entries: list(
        object({
          index: count,
          term: count,
          type: text,
          text,
          members: list(text),
          committed: list(text),
          discarded: list(text),
        }),
      ),
    },
    { next: count },
  ),
  keys: object(
    {
      count,
      revision: count,
      items: list(
        object(
          {},
          {
            ...bytesField('key'),
            ...bytesField('prefix'),
            version: count,
            modRevision: count,
            lease: text,
            count,
            sizeBytes: count,
            ...bytesField('preview'),
            previewOffset: count,
          },
        ),
      ),
    },
    { ...bytesField('prefix'), ...bytesField('next'), searched: count },
  ),
  history: object(
    {
      compactRevision: count,
      revisions: list(object({ type: oneOf('put', 'delete'), revision: count, version: count }, { value: text })),
    },
    { ...bytesField('key'), next: count },
  ),
  watchers: object(
    {
      watchers: list(
        object(
          { client: text, member: text, startRevision: count, revision: count, behind: count },
          { proxy: text, ...bytesField('key'), ...bytesField('prefix'), ...bytesField('from'), ...bytesField('to') },
        ),
      ),
    },
    { next: count, count },
  ),
  leases: object(
    {
      leases: list(
        object({ id: text, ttl: count, grantedTtl: count, keys: list(text) }, { keyCount: count, nextKeys: count }),
      ),
    },
    { next: text, count },
  ),
  proxies: object({ proxies: list(proxy) }),
  rules: object(
    {
      rules: list(
        object(
          { ...RULE_REQUIRED, held: list(heldRequest) },
          { ...RULE_OPTIONAL, ...bytesField('key'), ...bytesField('prefix') },
        ),
      ),
    },
    { next: count },
  ),
  triggered: rule,
  held: heldRequest,
  openapi: { type: 'object' },
};

/** Response fields that only some actions return. */
const RESULT_FIELDS: Readonly<Record<string, Schema>> = {
  member: text,
  checkpoint: text,
  prefix: text,
  revision: count,
  expired: list(text),
  keptAlive: list(text),
  expiredCount: count,
  keptAliveCount: count,
};

const INACTIVE_MEMBERS = { down: list(text), paused: list(text) };

/** The further response fields of single actions. */
const RESULT_FIELDS_BY_ACTION: Readonly<Record<string, Readonly<Record<string, Schema>>>> = {
  kill: INACTIVE_MEMBERS,
  stop: INACTIVE_MEMBERS,
  heal: INACTIVE_MEMBERS,
  proxy: { endpoints: list(text) },
  inject: { rule: count },
  'release-held': { request: count },
  'remove-rule': { count },
  'clear-rules': { count },
};

const ERROR_SCHEMA = object({ error: object({ code: text, message: text }) });
const ERROR_RESPONSE = { $ref: '#/components/responses/refusal' } as const;
const STREAM_RESPONSES = {
  200: {
    description: 'event stream, open until either side disconnects',
    content: { 'text/event-stream': { schema: text } },
  },
  default: ERROR_RESPONSE,
};

const KEY_FILE_CONTENT = { 'application/yaml': { schema: {} }, 'application/json': { schema: {} } };
const EXPORT_RESPONSE = {
  description: 'a key file',
  headers: {
    'Kvorum-Exported': { description: 'number of keys in the file', schema: count },
    'Kvorum-Leased': { description: 'number of leased keys, which are left out', schema: count },
  },
  content: KEY_FILE_CONTENT,
};
const IMPORT_REPORT = object({
  created: count,
  updated: count,
  deleted: count,
  unchanged: count,
  leased: count,
  conflicts: count,
  changes: list(object({ kind: oneOf('create', 'update', 'delete') }, bytesField('key'))),
  warnings: list(text),
  plan: text,
});

/** Returns the OpenAPI document. */
export function buildOpenApi(): object {
  const queryPaths = Object.entries(QUERIES).map(([name, { description, fields }]) => [
    `/lab/${name}`,
    { get: operation(name, description, RESPONSE_SCHEMAS[name as QueryName], { parameters: parametersOf(fields) }) },
  ]);
  const actionPaths = Object.entries(ACTIONS).map(([name, action]) => {
    const { description, fields } = action;
    const request = { ...('isDeprecated' in action && { deprecated: true }), requestBody: requestBody(fields) };
    return [`/lab/${name}`, { post: operation(name, description, actionResponseSchema(name, fields), request) }];
  });
  const events = {
    summary: 'stream cluster events as server-sent events: state, raft, lab, writes, metrics, change, dropped',
    operationId: 'events',
    parameters: [
      { name: 'changes', in: 'query', description: 'also stream changes of keys with this prefix', schema: text },
    ],
    responses: STREAM_RESPONSES,
  };
  const trace = {
    summary: 'stream finished requests as server-sent events: started, request (a traceRecord), dropped, end',
    operationId: 'trace',
    parameters: parametersOf(TRACE_FIELDS),
    responses: STREAM_RESPONSES,
  };
  const exportKeys = {
    summary: 'export the unleased keys as a key file',
    operationId: 'export',
    parameters: parametersOf(EXPORT_FIELDS),
    responses: { 200: EXPORT_RESPONSE, default: ERROR_RESPONSE },
  };
  const importKeys = operation('import', 'import a key file', IMPORT_REPORT, {
    parameters: parametersOf(IMPORT_FIELDS),
    requestBody: { required: true, content: KEY_FILE_CONTENT },
  });
  return {
    openapi: '3.1.0',
    info: {
      title: 'kvorum lab',
      version: KVORUM_VERSION,
      description: 'Fault injection and inspection for a running kvorum cluster.',
    },
    servers: [{ url: 'http://127.0.0.1:{port}', variables: { port: { default: '0' } } }],
    security: [{ bearer: [] }, { basic: [] }],
    components: {
      schemas: { method: oneOf(...REQUEST_METHODS), traceRecord },
      responses: { refusal: jsonResponse('error, with a code and a message', ERROR_SCHEMA) },
      securitySchemes: { bearer: { type: 'http', scheme: 'bearer' }, basic: { type: 'http', scheme: 'basic' } },
    },
    paths: {
      ...Object.fromEntries([...queryPaths, ...actionPaths]),
      '/lab/events': { get: events },
      '/lab/trace': { get: trace },
      '/lab/export': { get: exportKeys },
      '/lab/import': { post: importKeys },
    },
  };
}

function operation(name: string, summary: string, response: Schema, request: object): object {
  const responses = { 200: jsonResponse('success', response), default: ERROR_RESPONSE };
  return { operationId: name, summary, ...request, responses };
}

function jsonResponse(description: string, schema: Schema): object {
  return { description, content: { 'application/json': { schema } } };
}

function parametersOf(fields: Fields): object[] {
  return Object.entries(fields).map(([name, field]) => {
    return { name, in: 'query', required: field.isOptional !== true, ...describeField(field) };
  });
}

function describeField({ description, kind }: Field): { readonly description: string; readonly schema: Schema } {
  // A query string separates the items of a list with commas.
  return { description, schema: kind === 'methods' ? text : FIELD_SCHEMAS[kind] };
}

function bodySchema(fields: Fields): Schema {
  const entries = Object.entries(fields);
  const properties = (isOptional: boolean): Readonly<Record<string, Schema>> =>
    Object.fromEntries(
      entries
        .filter(([, field]) => (field.isOptional === true) === isOptional)
        .map(([name, field]) => [
          name,
          {
            ...FIELD_SCHEMAS[field.kind],
            ...(field.choices && { enum: field.choices }),
            description: field.description,
          },
        ]),
    );
  return object(properties(false), properties(true));
}

/** Returns the schema of a request, which has either a field or its `rateAlias`. No action has more than one alias. */
function requestSchema(fields: Fields): Schema {
  const schema = bodySchema(fields);
  const [name, { rateAlias } = {}] = Object.entries(fields).find(([, field]) => field.rateAlias !== undefined) ?? [];
  if (rateAlias === undefined) return schema;
  const alias = { ...rate, description: `${name} as a fraction, rounded to 0.001` };
  return {
    ...schema,
    required: (schema.required as string[]).filter(other => other !== name),
    properties: { ...(schema.properties as Schema), [rateAlias]: alias },
    oneOf: [{ required: [name] }, { required: [rateAlias] }],
  };
}

function requestBody(fields: Fields): object {
  const required = Object.values(fields).some(({ isOptional }) => isOptional !== true);
  return { required, content: { 'application/json': { schema: requestSchema(fields) } } };
}

function actionResponseSchema(name: string, fields: Fields): Schema {
  const common = { id: count, verb: oneOf(name), body: bodySchema(fields), tookMs: number };
  return object({ ...common, ...RESULT_FIELDS_BY_ACTION[name] }, name in CLIENT_ACTIONS ? {} : RESULT_FIELDS);
}
