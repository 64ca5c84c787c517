/** The load of the service in src/, for `kvorum bench --script load.ts`. */
import type { BenchIterationContext, BenchSetup, BenchTeardown } from 'kvorum/client';
import { type Service, startService } from '@/service';

export const setup: BenchSetup<Service> = ({ endpoints, prefix }) => startService({ endpoints, prefix });

export default async function ({ data: service, step }: BenchIterationContext<Service>) {
  await step('read flag', () => service.fetch('/flags/a'));
  await step('write flag', () => service.fetch('/flags/a', { method: 'PUT', body: 'on' }));
}

export const teardown: BenchTeardown<Service> = ({ data: service }) => service.close();
