import { basename } from 'node:path';

/** Returns whether a test file belongs to the integration suite. All others run in `npm test`. */
export function isIntegrationFile(path: string): boolean {
  return basename(path).startsWith('long');
}

/** Whether this process runs a file of `npm test`, and not one of the integration suite or another program. */
export const isInDefaultFile =
  /\.test\.js$/.test(process.argv[1] ?? '') && !isIntegrationFile(process.argv[1] as string);
