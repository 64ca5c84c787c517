/**
 * Keeps sockets and threads working while `process.nextTick` is faked, as sinon does by default.
 *
 * Node's streams look the function up on `process` at each call, so a fake holds back every socket of the process. The
 * fake is therefore wrapped: calls from Node itself and from kvorum's dependencies get the real function, and all other
 * calls still get the fake. Restoring the fake timers removes the wrapper.
 */

type NextTick = typeof process.nextTick;

/** A function of @sinonjs/fake-timers, which jest and vitest also use. Its clock has the function that it replaced. */
interface FakeNextTick extends NextTick {
  readonly clock?: { readonly _nextTick?: NextTick };
}

/** Matches a stack frame of Node, or of a dependency that runs in the user's thread. */
const OWN_FRAME = /[( ]node:|[\\/]node_modules[\\/](piscina|ws)[\\/]/;

let checked: NextTick | undefined;

/** Wraps `process.nextTick` if it has been faked since the last call. To be called before a socket or thread is used. */
export function keepNodeTicksRunning(): void {
  if (process.nextTick === checked) return;
  const current: FakeNextTick = process.nextTick;
  const real = current.clock?._nextTick;
  if (real !== undefined) process.nextTick = Object.assign(routeByCaller(real, current), current);
  checked = process.nextTick;
}

function routeByCaller(real: NextTick, fake: NextTick): NextTick {
  return function nextTick(callback, ...args) {
    const target = OWN_FRAME.test(callerOf(nextTick)) ? real : fake;
    target.call(process, callback, ...args);
  };
}

/** Returns the stack frame that called `callee`. */
function callerOf(callee: NextTick): string {
  const { stackTraceLimit } = Error;
  const holder = { stack: '' };
  Error.stackTraceLimit = 1;
  Error.captureStackTrace(holder, callee);
  Error.stackTraceLimit = stackTraceLimit;
  return holder.stack;
}
