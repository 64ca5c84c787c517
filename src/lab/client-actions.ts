/** The actions for faults between the clients and the cluster: proxies and rules. */
import { escapeJson } from '../base/escape.js';
import { defineAction } from './define-action.js';
import type { AnyBody } from './fields.js';

const name = { kind: 'text', description: 'name of the proxy' } as const;

export const RULE_FIELD = { kind: 'count', description: 'number of the rule', placeholder: 'RULE' } as const;

/** The fields that select requests, in a rule and in a trace. */
export const MATCHER_FIELDS = {
  method: {
    kind: 'methods',
    description: 'only these gRPC methods, such as Put or Txn',
    isOptional: true,
    flag: 'method',
  },
  key: { kind: 'text', description: 'only requests for this key', isOptional: true, flag: 'key' },
  key64: { kind: 'text', description: 'the key in base64', isOptional: true, flag: 'key64' },
  prefix: { kind: 'text', description: 'only requests for keys with this prefix', isOptional: true, flag: 'prefix' },
  prefix64: { kind: 'text', description: 'key prefix in base64, if not UTF-8', isOptional: true, flag: 'prefix64' },
  proxy: {
    kind: 'text',
    description: 'only requests through this proxy',
    isOptional: true,
    flag: 'proxy',
    placeholder: 'NAME',
  },
} as const;

const ERRORS = [
  'timeout',
  'leader-changed',
  'no-leader',
  'too-many-requests',
  'no-space',
  'invalid-token',
  'compacted',
  'disconnect',
] as const;

const RULE_FIELDS = {
  ...MATCHER_FIELDS,
  error: {
    kind: 'text',
    description: `fail the request: ${ERRORS.join(', ')}`,
    isOptional: true,
    flag: 'error',
    placeholder: 'ERROR',
    choices: ERRORS,
  },
  delayMs: { kind: 'milliseconds', description: 'delay the request', isOptional: true, flag: 'delay' },
  hold: { kind: 'boolean', description: 'hold the request until it is released', isOptional: true, flag: 'hold' },
  when: {
    kind: 'text',
    description: 'act before (default) or after the request is executed',
    isOptional: true,
    flag: 'when',
    placeholder: 'WHEN',
    choices: ['before', 'after'],
  },
  skip: { kind: 'count', description: 'let this many matching requests pass first', isOptional: true, flag: 'skip' },
  times: { kind: 'count', description: 'act on this many requests (default 1)', isOptional: true, flag: 'times' },
  always: { kind: 'boolean', description: 'act on every matching request', isOptional: true, flag: 'always' },
} as const;

export const CLIENT_ACTIONS = {
  proxy: defineAction(
    'open a proxy: endpoints for one application instance',
    { name },
    body => `await cluster.proxy(${formatLiteral(body.name)});`,
  ),
  'cut-proxy': defineAction("let nothing pass on a proxy's connections", { name }, body => `${proxyOf(body)}.cut();`),
  'delay-proxy': defineAction(
    "add latency to a proxy's connections",
    { name, ms: { kind: 'milliseconds', description: 'added delay' } },
    body => `${proxyOf(body)}.delay(${body.ms});`,
  ),
  'reset-proxy': defineAction("close a proxy's connections", { name }, body => `${proxyOf(body)}.reset();`),
  'heal-proxy': defineAction('clear the faults of a proxy', { name }, body => `${proxyOf(body)}.heal();`),
  'close-proxy': defineAction('close a proxy and its endpoints', { name }, body => `await ${proxyOf(body)}.close();`),
  inject: defineAction(
    'add a rule that fails, delays or holds requests',
    RULE_FIELDS,
    body => `cluster.inject(${formatRuleOptions(body)});`,
  ),
  'release-held': defineAction(
    'release a request that a rule holds',
    {
      rule: RULE_FIELD,
      id: {
        kind: 'count',
        description: 'ID of the request (default: the oldest)',
        isOptional: true,
        placeholder: 'ID',
      },
    },
    ({ rule, id }) =>
      id === undefined
        ? `(await rule${rule}.next()).release();`
        : `rule${rule}.held.find(({ id }) => id === ${id})?.release();`,
  ),
  'remove-rule': defineAction(
    'remove a rule, which then need not have fired',
    { rule: RULE_FIELD },
    ({ rule }) => `rule${rule}.remove();`,
  ),
  'clear-rules': defineAction('end all rules', {}, () => 'for (const rule of cluster.rules) rule[Symbol.dispose]();'),
} as const;

function proxyOf({ name: proxy }: { readonly name: string }): string {
  return `(await cluster.proxy(${formatLiteral(proxy)}))`;
}

/** Formats the body of `inject` as the options of `cluster.inject`. */
function formatRuleOptions(body: AnyBody): string {
  const options = Object.keys(RULE_FIELDS).flatMap(field => {
    const value = body[field];
    if (value === undefined || value === false) return [];
    if (field === 'always') return ['times: Infinity'];
    if (field.endsWith('64')) return [`${field.slice(0, -2)}: Buffer.from(${formatLiteral(value)}, 'base64')`];
    return [`${field}: ${formatLiteral(value)}`];
  });
  return `{ ${options.join(', ')} }`;
}

/** Formats a string, number or array as TypeScript. */
export function formatLiteral(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(formatLiteral).join(', ')}]`;
  const json = escapeJson(JSON.stringify(value));
  return /^"[^'\\]*"$/.test(json) ? `'${json.slice(1, -1)}'` : json;
}
