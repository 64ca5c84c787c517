/** Runs the client guide's code for metrics and traces, and checks what it records. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { test } from 'node:test';
import { pages } from './pages.js';
import { Sandbox } from './sandbox.js';

/** Registers the least that OpenTelemetry's API needs from an SDK, loads `files`, and prints the spans and metrics. */
const createProgram = (files: readonly string[]): string => `
  import { AsyncLocalStorage } from 'node:async_hooks';
  import { context, ROOT_CONTEXT, trace } from '@opentelemetry/api';
  import { startCluster } from 'kvorum';
  import { register } from 'prom-client';
  const storage = new AsyncLocalStorage();
  const active = () => storage.getStore() ?? ROOT_CONTEXT;
  context.setGlobalContextManager({ active, with: (next, run) => storage.run(next, run) });
  const spans = [];
  const startSpan = name => {
    const span = { name, parent: trace.getActiveSpan()?.name };
    const set = fields => Object.assign(span, fields);
    return { name, setAttributes: set, setStatus: ({ code }) => set({ status: code }), end: () => spans.push(span) };
  };
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) });
  for (const file of ${JSON.stringify(files)}) await import(file);
  const cluster = await startCluster({ members: 1, logLevel: 'silent', initialKeys: { a: '1' } });
  const client = (await import('kvorum/client')).connect({ endpoints: cluster.endpoints });
  await context.with(trace.setSpan(ROOT_CONTEXT, startSpan('request')), () => client.get('a'));
  await client.put('a', '', { lease: 404n }).catch(() => {});
  console.log(JSON.stringify({ spans, metrics: await register.metrics(), endpoint: new URL(cluster.endpoints[0]).host }));
  await cluster.close();
`;

test("the guide's subscribers record a histogram, and spans below the caller's span", async () => {
  const sandbox = await Sandbox.open();
  const blocks = pages.flatMap(page => page.blocks).filter(({ text }) => text.includes("'kvorum:client:call'"));
  assert.equal(blocks.length, 2);
  const files = [...(await sandbox.compile(blocks, new Map())).files.values()];
  const program = join(dirname(files[0]!), 'telemetry.mjs');
  writeFileSync(program, createProgram(files.map(file => `./${basename(file)}`)));
  const { code, output } = await sandbox.run([process.execPath, program], dirname(program), {});
  assert.equal(code, 0, output);
  const { spans, metrics, endpoint } = JSON.parse(output);
  assert.deepEqual(spans, [
    { name: 'etcd Range', parent: 'request', endpoint, attempts: 1 },
    { name: 'etcd Put', endpoint, attempts: 1, status: 2 },
  ]);
  assert.deepEqual(metrics.match(/^app_etcd_call_seconds_count.*/gm), [
    'app_etcd_call_seconds_count{method="Range",result="ok"} 1',
    'app_etcd_call_seconds_count{method="Put",result="error"} 1',
  ]);
});
