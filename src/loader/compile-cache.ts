/**
 * Node's on-disk cache of compiled code, which exists from Node 22.8 on.
 *
 * The package ships no bytecode instead, because that would match only the Node.js build that created it.
 */
import Module from 'node:module';

/**
 * Makes this thread cache the modules that it loads from now on. Node validates the cache, keeps it in the temporary
 * directory or in NODE_COMPILE_CACHE, and continues without it if it cannot be written.
 */
export function enableCompileCache(): void {
  (Module as { enableCompileCache?: () => unknown }).enableCompileCache?.();
}
