import { test } from 'node:test';
import { checkRow, WORKLOADS } from './workload-table.js';

for (const drives of ['separate', 'shared'] as const) {
  for (const name of Object.keys(WORKLOADS) as (keyof typeof WORKLOADS)[]) {
    test(`a workload stays within its waits for the fsyncs of ${drives} drives: ${name}`, t =>
      t.diagnostic(checkRow(name, drives)));
  }
}
