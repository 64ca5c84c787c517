/** Module hooks that resolve `kvorum` to one-thread.ts. */
import type { ResolveHook } from 'node:module';

const replacement = new URL('./one-thread.js', import.meta.url).href;

export const resolve: ResolveHook = (specifier, context, next) =>
  next(specifier === 'kvorum' && context.parentURL !== replacement ? replacement : specifier, context);
