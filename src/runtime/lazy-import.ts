/**
 * Modules that a running cluster loads on demand. With `reuse`, a cluster outlives the module system that has loaded
 * it: after a test file, jest refuses every `require`, even of a loaded module. Such a cluster loads them all at once.
 */
const loaders: (() => Promise<unknown>)[] = [];

/** Returns a function that calls `load` until it has succeeded once. Call this at the top level of a module. */
export function lazyImport<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loaded: Module | undefined;
  const loadOnce = async (): Promise<Module> => (loaded ??= await load());
  loaders.push(loadOnce);
  return loadOnce;
}

/** Loads the lazy imports of all loaded modules, and those of the modules that this loads. */
export async function loadLazyImports(): Promise<void> {
  for (const load of loaders) await load();
}
