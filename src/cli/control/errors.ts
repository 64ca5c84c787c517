/** The errors and exit codes of the etcdctl-compatible subcommands. */

/** etcdctl's exit codes. */
export const ExitCode = {
  Error: 1,
  BadConnection: 2,
  InvalidInput: 3,
  BadFeature: 4,
  Interrupted: 5,
  BadArguments: 128,
};

/** A failure of a subcommand: the message that follows `Error: `, and the exit code. */
export class ControlError extends Error {
  override readonly name = 'ControlError';

  constructor(
    readonly exitCode: number,
    message: string,
  ) {
    super(message);
  }
}
