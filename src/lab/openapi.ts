/**
 * The lab's API in OpenAPI's words, made of the tables that the server obeys; what the answers look like stands here.
 * `GET /lab/openapi` tells it, and docs/lab.openapi.json is a copy.
 */
import { KVORUM_VERSION } from '../base/version.js';
import { type Field, type FieldKind, type Fields, LIST_ITEMS_MAX } from './fields.js';
import { type QueryName, queries } from './queries.js';
import { verbs } from './verbs.js';

type Schema = Readonly<Record<string, unknown>>;

const text: Schema = { type: 'string' };
const count: Schema = { type: 'integer' };
const number: Schema = { type: 'number' };
const flag: Schema = { type: 'boolean' };
const orNull = (schema: Schema): Schema => ({ ...schema, type: [schema.type, 'null'] });
const list = (items: Schema): Schema => ({ type: 'array', items });
const oneOf = (...values: readonly (string | null)[]): Schema => ({ enum: values });

/** An object with these properties and no others. */
function object(required: Readonly<Record<string, Schema>>, optional: Readonly<Record<string, Schema>> = {}): Schema {
  const properties = { ...required, ...optional };
  return { type: 'object', required: Object.keys(required), properties, additionalProperties: false };
}

/** A text, or what is none in base64. */
const named = (name: string): Readonly<Record<string, Schema>> => ({ [name]: text, [`${name}64`]: text });

const kindSchemas: Readonly<Record<FieldKind, Schema>> = {
  member: text,
  text,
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
  ...{ name: text, id: text, endpoint: text },
  state: oneOf('running', 'paused', 'down'),
  role: oneOf('follower', 'pre-candidate', 'candidate', 'leader', 'learner', null),
  ...{ term: count, leader: orNull(text), vote: orNull(text), voteTerm: count },
  ...{ lastIndex: count, commitIndex: count, appliedIndex: count, terms: list(run), discarded: list(run) },
});
const link = object({
  ...{ from: text, to: text, cut: flag, delayMs: count, dropPermille: count, roundTripMs: orNull(number) },
});

const answers: Readonly<Record<QueryName, Schema>> = {
  state: object({
    ...{ leader: orNull(text), quorum: count, revision: count, compactRevision: count, keys: count },
    ...{ checkpoint: orNull(text), clock: object({ advancedSeconds: number }) },
    ...{ members: list(member), links: list(link) },
  }),
  leader: object({ leader: text, term: count, endpoint: text }),
  log: object(
    {
      entries: list(
        object({
          ...{ index: count, term: count, type: text, text },
          ...{ members: list(text), committed: list(text), discarded: list(text) },
        }),
      ),
    },
    { next: count },
  ),
  keys: object(
    {
      ...{ count, revision: count },
      items: list(
        object({}, { ...named('key'), ...named('prefix'), version: count, modRevision: count, lease: text, count }),
      ),
    },
    { ...named('prefix'), ...named('next') },
  ),
  history: object(
    {
      compactRevision: count,
      revisions: list(object({ type: oneOf('put', 'delete'), revision: count, version: count }, { value: text })),
    },
    { ...named('key'), next: count },
  ),
  watchers: object(
    {
      watchers: list(
        object(
          { client: text, member: text, startRevision: count, revision: count, behind: count },
          { ...named('key'), ...named('prefix'), ...named('from'), ...named('to') },
        ),
      ),
    },
    { next: count },
  ),
  leases: object(
    {
      leases: list(
        object({ id: text, ttl: count, grantedTtl: count, keys: list(text) }, { keyCount: count, nextKeys: count }),
      ),
    },
    { next: text },
  ),
  openapi: { type: 'object' },
};

/** What verbs tell beside what all of them do. */
const outcomes: Readonly<Record<string, Schema>> = {
  member: text,
  checkpoint: text,
  revision: count,
  expired: list(text),
  keptAlive: list(text),
  expiredCount: count,
  keptAliveCount: count,
};

const problem = object({ error: object({ code: text, message: text }) });
const refusal = { $ref: '#/components/responses/refusal' } as const;

/** The whole document. */
export function openApi(): object {
  const reads = Object.entries(queries).map(([name, { about, fields }]) => [
    `/lab/${name}`,
    { get: operation(name, about, answers[name as QueryName], { parameters: parametersOf(fields) }) },
  ]);
  const acts = Object.entries(verbs).map(([name, { about, fields }]) => [
    `/lab/${name}`,
    { post: operation(name, about, doneSchema(name, fields), { requestBody: bodyOf(fields) }) },
  ]);
  const events = {
    summary: 'what happens, as server-sent events: state, raft, lab, writes, change, dropped',
    operationId: 'events',
    parameters: [{ name: 'changes', in: 'query', description: 'also every change below this prefix', schema: text }],
    responses: {
      200: { description: 'until somebody hangs up', content: { 'text/event-stream': { schema: text } } },
      default: refusal,
    },
  };
  return {
    openapi: '3.1.0',
    info: { title: 'kvorum lab', version: KVORUM_VERSION, description: 'Break and mend a running etcd cluster.' },
    servers: [{ url: 'http://127.0.0.1:{port}', variables: { port: { default: '0' } } }],
    security: [{ bearer: [] }, { basic: [] }],
    components: {
      responses: { refusal: jsonOf('what is wrong, and what to do', problem) },
      securitySchemes: { bearer: { type: 'http', scheme: 'bearer' }, basic: { type: 'http', scheme: 'basic' } },
    },
    paths: { ...Object.fromEntries([...reads, ...acts]), '/lab/events': { get: events } },
  };
}

function operation(name: string, summary: string, answer: Schema, asked: object): object {
  const responses = { 200: jsonOf('done', answer), default: refusal };
  return { operationId: name, summary, ...asked, responses };
}

function jsonOf(description: string, schema: Schema): object {
  return { description, content: { 'application/json': { schema } } };
}

function parametersOf(fields: Fields): object[] {
  return Object.entries(fields).map(([name, field]) => {
    return { name, in: 'query', required: field.isOptional !== true, ...describedOf(field) };
  });
}

function describedOf({ about, kind }: Field): { readonly description: string; readonly schema: Schema } {
  return { description: about, schema: kindSchemas[kind] };
}

function bodySchema(fields: Fields): Schema {
  const entries = Object.entries(fields);
  const properties = (isOptional: boolean): Readonly<Record<string, Schema>> =>
    Object.fromEntries(
      entries
        .filter(([, field]) => (field.isOptional === true) === isOptional)
        .map(([name, field]) => [name, { ...kindSchemas[field.kind], description: field.about }]),
    );
  return object(properties(false), properties(true));
}

function bodyOf(fields: Fields): object {
  const required = Object.values(fields).some(({ isOptional }) => isOptional !== true);
  return { required, content: { 'application/json': { schema: bodySchema(fields) } } };
}

function doneSchema(name: string, fields: Fields): Schema {
  return object({ id: count, verb: oneOf(name), body: bodySchema(fields), tookMs: number }, outcomes);
}
