/** Checks linearizability by revision: a call that starts after another returned sees at least that call's revision. */
import { formatValue, type History, revisionOf, Violation } from '../history.js';
import { wrote } from './responses.js';

export function checkRealTime({ calls }: History): void {
  const results = calls.flatMap(call => {
    if (call.result === undefined || call.request.serializable === true) return [];
    const { response, returnedMs } = call.result;
    return [{ call, returnedMs, revision: revisionOf(response), writes: wrote(call.method, response) }];
  });
  const returns = [...results].sort((a, b) => a.returnedMs - b.returnedMs);
  let floor = 0n;
  let ended = 0;
  for (const { call, revision, writes } of results.sort((a, b) => a.call.calledMs - b.call.calledMs)) {
    while (ended < returns.length && returns[ended]!.returnedMs < call.calledMs) {
      const seen = returns[ended]!.revision;
      if (seen > floor) floor = seen;
      ended += 1;
    }
    if (revision < floor || (writes && revision === floor)) {
      throw new Violation('real time', `revision ${floor} had been seen before ${formatValue(call)}`);
    }
  }
}
