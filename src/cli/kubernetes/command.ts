/** `kvorum kubernetes install [VERSION]`: the only part of kvorum that downloads the programs of Kubernetes. */

import { invalidOption } from '../../base/start-error.js';
import { installRelease } from '../../kubernetes/binaries/install.js';
import { parseHttpUrl } from '../../kubernetes/binaries/release-index.js';
import { findStore } from '../../kubernetes/binaries/store.js';
import { parseVersionPattern } from '../../kubernetes/binaries/versions.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { oneOf, parseArguments, readVariable } from '../args/parse.js';
import { type InterruptSignal, trapNothing } from '../interruption.js';
import type { Printer } from '../terminal/printer.js';
import { trackBytes } from '../terminal/progress.js';
import { beginWait } from '../terminal/waiting.js';

const ENVTEST_INDEX = 'https://raw.githubusercontent.com/kubernetes-sigs/controller-tools/HEAD/envtest-releases.yaml';
const INDEX_VARIABLE = 'KVORUM_KUBERNETES_INDEX';

const flags = {
  index: {
    kind: 'text',
    placeholder: 'URL',
    help: `index of releases (or set ${INDEX_VARIABLE}; default: envtest's)`,
  },
  ...helpFlags,
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['kubernetes install [VERSION] [flags]'],
  about:
    "Downloads kube-apiserver and kubectl from envtest's releases, verifies them, and prints their directory, which " +
    'setup-envtest also uses. VERSION is the newest release by default. If an installed release matches VERSION, ' +
    'nothing is downloaded.',
  examples: [
    'kvorum kubernetes install',
    'kvorum kubernetes install 1.34',
    'kvorum kubernetes install 1.34.1 --index https://mirror.example/index.yaml',
  ],
  groups: { Flags: flags },
};

/** Runs `kvorum kubernetes` and returns the exit code. Rejects with StartError. */
export async function kubernetesCommand(
  args: readonly string[],
  print: Printer,
  trapSignals = trapNothing,
): Promise<number> {
  const { values, words } = parseArguments(args, flags);
  if (printHelp(values, help, print)) return 0;
  const [subcommand, version, extra] = words;
  oneOf('kubernetes', ['install'], subcommand);
  if (extra !== undefined) throw invalidOption(`unexpected argument ${extra}; usage: kvorum ${help.usage[0]}`);
  return await install(
    parseVersionPattern(version),
    readIndexUrl(values.index),
    print,
    trapSignals({ alwaysCleansUp: true }),
  );
}

function readIndexUrl(flag: string | undefined): URL {
  const url = parseHttpUrl(flag ?? readVariable(process.env, INDEX_VARIABLE) ?? ENVTEST_INDEX);
  if (url !== undefined) return url;
  // The value is not repeated, because it may have a password.
  throw invalidOption(`${flag === undefined ? INDEX_VARIABLE : '--index'} must be an http or https URL without a user`);
}

async function install(
  pattern: string | undefined,
  indexUrl: URL,
  print: Printer,
  signal: InterruptSignal,
): Promise<number> {
  const report = trackBytes('downloading', print);
  let endWait = beginWait(`the list of releases from ${indexUrl.host}`);
  const waitFor = (subject: string): void => {
    endWait();
    endWait = beginWait(subject);
  };
  try {
    const { directory, isNew } = await installRelease({
      store: findStore(process.env),
      indexUrl,
      pattern,
      signal,
      onRelease: ({ version, url }) => {
        print.error(`downloading Kubernetes ${version} from ${url}\n`);
        waitFor('the download');
      },
      onProgress: (doneBytes, totalBytes) => {
        report(doneBytes, totalBytes);
        waitFor(doneBytes === totalBytes ? 'the archive to be verified and unpacked' : 'the download');
      },
    });
    print.error(isNew ? 'verified and installed in:\n' : 'already installed in:\n');
    print.out(`${directory}\n`);
    return 0;
  } catch (error) {
    if (!signal.aborted) throw error;
    print.error('kvorum: interrupted; nothing was installed\n');
    return signal.reason.exitCode;
  } finally {
    endWait();
  }
}
