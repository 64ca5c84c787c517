/**
 * Reads `--user NAME[:PASSWORD]` and `--password` as etcdctl does: from the command line, from ETCDCTL_USER and
 * ETCDCTL_PASSWORD, or from a prompt. The prompt does not echo on a terminal; otherwise it reads the first line of
 * stdin.
 */
import { invalidOption, type StartError } from '../../base/start-error.js';
import { decodeText } from '../../base/text-encoding.js';
import { type Credentials, parseCredentials } from '../../client/environment.js';
import type { FlagTable } from '../args/flag.js';
import { readInputLine } from '../terminal/input.js';

export const credentialFlags = {
  user: { kind: 'text', placeholder: 'NAME[:PASSWORD]', help: 'user name; prompts for a missing password' },
  password: { kind: 'text', placeholder: 'PASSWORD', help: 'password; --user is then only the name' },
} as const satisfies FlagTable;

/** Follows the error of a request that had no user. */
export const LOGIN_REMEDY = '; the cluster requires a login, so add --user NAME';

/** Prompts for a password. Undefined if prompting is not possible. */
type Prompt = ((question: string) => Promise<string>) | undefined;

/**
 * Returns the credentials, or undefined if no user is given. Rejects with StartError if the password is missing and
 * there is no prompt.
 */
export async function readCredentials(
  given: { readonly user?: string | undefined; readonly password?: string | undefined },
  environment: NodeJS.ProcessEnv,
  prompt: Prompt,
): Promise<Credentials | undefined> {
  const user = given.user ?? environment.ETCDCTL_USER ?? '';
  const password = given.password ?? environment.ETCDCTL_PASSWORD;
  if (user === '') {
    if (given.password !== undefined) throw invalidOption('--password requires --user');
    return undefined;
  }
  const credentials = parseCredentials(user, password);
  if (credentials !== undefined) return credentials;
  if (prompt === undefined)
    throw invalidOption(`no password for ${user}: add --password, or use --user ${user}:PASSWORD`);
  return { username: user, password: await prompt('Password: ') };
}

/** Returns a hidden prompt if stdin is a terminal; otherwise a function that reads the first line of stdin. */
export function createPrompt(): Prompt {
  return process.stdin.isTTY ? promptHidden : readFirstLine;
}

/** Reads the first line of stdin. Rejects with StartError if it is empty or is not text. */
async function readFirstLine(): Promise<string> {
  const line = decodeText(await readInputLine(), 'the password on standard input').replace(/\r?\n$/, '');
  if (line === '') throw missingPasswordError();
  return line;
}

/**
 * Prompts on stderr and reads one line without echo. Ctrl-D on an empty line rejects with StartError. Ctrl-C restores
 * the terminal and raises SIGINT.
 */
function promptHidden(question: string): Promise<string> {
  // Without an output, readline edits the line but does not echo it.
  const editor = process.getBuiltinModule('node:readline').createInterface({ input: process.stdin, terminal: true });
  process.stderr.write(question);
  return new Promise((resolve, reject) => {
    const finish = (settle: () => void): void => {
      editor.removeAllListeners('line').off('close', onEnd).close();
      process.stderr.write('\n');
      settle();
    };
    const onEnd = (): void => finish(() => reject(missingPasswordError()));
    editor.on('line', line => finish(() => resolve(line)));
    editor.on('SIGINT', () => finish(() => process.kill(process.pid, 'SIGINT')));
    editor.on('SIGCONT', () => editor.resume());
    editor.on('close', onEnd);
  });
}

function missingPasswordError(): StartError {
  return invalidOption('no password was given');
}
