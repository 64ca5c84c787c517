/** Whether output is colored. A non-empty FORCE_COLOR decides, as in Node.js; then NO_COLOR; then the kind of output. */
export function usesColor(isTerminal: boolean, { FORCE_COLOR, NO_COLOR, TERM }: NodeJS.ProcessEnv): boolean {
  if (FORCE_COLOR) return FORCE_COLOR !== '0' && FORCE_COLOR !== 'false';
  return isTerminal && !NO_COLOR && TERM !== 'dumb';
}
