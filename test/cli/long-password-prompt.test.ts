/**
 * The password prompt on a terminal.
 *
 * A Python script creates the terminal with the pty module. It waits for the prompt, records the echo mode, types the
 * input, and records the mode again after the program has exited.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { KVORUM, readOutput } from '../support/command.js';
import { requirePeer } from '../support/peers.js';
import { needsLinux } from '../support/platform.js';

const terminal = `
import json, os, pty, signal, sys, termios, time
def shows(fd):
    flags = termios.tcgetattr(fd)[3]
    return [bool(flags & termios.ECHO), bool(flags & termios.ICANON)]
typed, words = sys.argv[1], sys.argv[2:]
child, fd = pty.fork()
if child == 0:
    os.execv(words[0], words)
seen = b''
while not seen.endswith(b'Password: '):
    seen += os.read(fd, 1000)
# Keep the terminal open, or its settings are reset when the program exits.
keeper = os.open(os.readlink(f'/proc/{child}/fd/0'), os.O_RDWR | os.O_NOCTTY)
while shows(fd)[0]:
    time.sleep(0.01)
asked = shows(fd)
if typed == 'SIGTERM':
    os.kill(child, signal.SIGTERM)
else:
    os.write(fd, typed.encode())
status = os.waitpid(child, 0)[1]
os.set_blocking(fd, False)
try:
    while True:
        seen += os.read(fd, 1000)
except OSError:
    pass
print(json.dumps({'asked': asked, 'after': shows(fd), 'seen': seen.decode(), 'status': os.waitstatus_to_exitcode(status)}))
`;

interface PromptResult {
  /** The terminal's ECHO and ICANON flags at the prompt; `after` has them after the exit. */
  readonly asked: readonly [boolean, boolean];
  readonly after: readonly [boolean, boolean];
  readonly seen: string;
  /** The exit code, or the negated signal number. */
  readonly status: number;
}

test("the password prompt does not echo and restores the terminal's settings", needsLinux('reads /proc'), async t => {
  const python = requirePeer(t, '/usr/bin/python3');
  if (python === undefined) return;
  await using cluster = await startCluster({ members: 1, logLevel: 'silent', bcryptCost: 4 });
  const { user, role, auth } = cluster.client();
  await user.add('root', 'sécret');
  await role.add('root');
  await user.grantRole('root', 'root');
  await auth.enable();
  const words = [
    KVORUM,
    'member',
    'list',
    '--user',
    'root',
    '--endpoints',
    new URL(cluster.endpoints[0] as string).host,
  ];
  const type = async (typed: string): Promise<PromptResult> =>
    JSON.parse(
      await readOutput(python, ['-c', terminal, typed, process.execPath, ...words], {
        env: { NO_COLOR: '1', TERM: 'xterm' },
      }),
    );
  const expected: Record<string, readonly [status: number, output: RegExp]> = {
    'sécrex\u007ft\r': [0, /^Password: \r\n[0-9a-f]+ {2}m1 [^\r]*\r\n$/],
    'wrong\u0015sécret\n': [0, /^Password: \r\n[0-9a-f]+ {2}m1 [^\r]*\r\n$/],
    'wrong\r': [1, /^Password: \r\nError: etcdserver: authentication failed, invalid user ID or password\r\n$/],
    'hidden\u0003': [-2, /^Password: \r\n$/],
    '\u0004': [1, /^Password: \r\nkvorum: no password was given\r\n$/],
    SIGTERM: [-15, /^Password: $/],
  };
  for (const [typed, [status, output]] of Object.entries(expected)) {
    const outcome = await type(typed);
    assert.match(outcome.seen, output, JSON.stringify(typed));
    assert.deepEqual(outcome.asked, [false, false], JSON.stringify(typed));
    assert.deepEqual([outcome.status, outcome.after], [status, [true, true]], JSON.stringify(typed));
  }
});
