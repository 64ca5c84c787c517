/** Reads the figures of a script's steps from the measurements of a cell. Pure. */
import type { StepResult } from '../../load/script/steps.js';
import type { MeasuredCell } from './runner.js';

/** Returns the names of the steps that have succeeded in every measurement of the cell. */
export function listStepNames({ pairs }: MeasuredCell): string[] {
  const [first = [], ...others] = pairs
    .flat()
    .map(({ script }) => (script?.steps ?? []).flatMap(({ name, latencyMs }) => (latencyMs === undefined ? [] : name)));
  return first.filter(name => others.every(names => names.includes(name)));
}

/** Returns the results of a step of {@link listStepNames}, by pair and side. */
export function listStepResults({ pairs }: MeasuredCell, name: string): Required<StepResult>[][] {
  return pairs.map(pair =>
    pair.map(({ script }) => script!.steps.find(step => step.name === name) as Required<StepResult>),
  );
}
