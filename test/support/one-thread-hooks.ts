/** Module hooks that give everybody one-thread.ts in place of the library. */
import type { ResolveHook } from 'node:module';

const replacement = new URL('./one-thread.js', import.meta.url).href;

export const resolve: ResolveHook = (specifier, context, next) =>
  next(specifier === 'kvorum' && context.parentURL !== replacement ? replacement : specifier, context);
