/** Recognizes the command line of etcd. Every command loads this module, so it must not import the server. */

/**
 * Returns the arguments if the command line is meant for etcd, and otherwise undefined. It is if the program is named
 * like `etcd` or `kvorum-etcd`, or if it has `--name`, which `kvorum start` lacks.
 */
export function argumentsForEtcd(program: string, args: readonly string[]): readonly string[] | undefined {
  if (/(^|[\\/])(kvorum-)?etcd(\.[cm]?js|\.exe)?$/i.test(program)) return args;
  const flags = args[0] === 'start' ? args.slice(1) : args;
  const isNamed = flags[0]?.startsWith('-') === true && flags.some(flag => /^--?name(=|$)/.test(flag));
  return isNamed ? flags : undefined;
}
