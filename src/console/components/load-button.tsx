/** The button that starts and stops the lab's load. */
import { formatCommand, LOAD_LIMITS } from '../../lab/actions.js';
import type { ClusterState } from '../../lab/responses.js';
import { formatCount } from '../format/numbers.js';
import { pendingActions, runAction } from '../lab/run-action.js';

export function LoadButton({ load }: Pick<ClusterState, 'load'>) {
  const { rate, seconds } = LOAD_LIMITS;
  const action = load === null ? 'load' : 'stop-load';
  const line = formatCommand(action, {});
  const effect =
    load === null
      ? `${rate.default} puts per second for ${seconds.default} s, to temporary keys under kvorum-load/`
      : `stops ${formatCount(load.rate)} puts per second, and deletes the keys under ${load.prefix}`;
  return (
    <button
      type="button"
      class={load === null ? 'primary load' : 'load'}
      title={`${line}: ${effect}`}
      disabled={pendingActions.value.has(line)}
      onClick={() => void runAction(action)}
    >
      {load === null ? 'Generate load' : 'Stop the load'}
    </button>
  );
}
