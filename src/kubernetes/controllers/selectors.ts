/** Evaluates the selectors of labels and of nodes. */
import type { LabelSelector, SelectorRequirement, StoredObject } from './objects.js';

/** Returns whether the labels of `object` satisfy `selector`. An empty selector matches every object. */
export function matchesLabels(object: StoredObject, selector: LabelSelector): boolean {
  const labels = new Map(Object.entries(object.metadata.labels ?? {}));
  return (
    Object.entries(selector.matchLabels ?? {}).every(([key, value]) => labels.get(key) === value) &&
    (selector.matchExpressions ?? []).every(requirement => satisfies(labels.get(requirement.key), requirement))
  );
}

/** Returns whether a label or field with `value` satisfies a requirement. `value` is undefined if it is absent. */
export function satisfies(value: string | undefined, { operator, values = [] }: SelectorRequirement): boolean {
  switch (operator) {
    case 'In':
      return value !== undefined && values.includes(value);
    case 'NotIn':
      return value === undefined || !values.includes(value);
    case 'Exists':
      return value !== undefined;
    case 'DoesNotExist':
      return value === undefined;
    case 'Gt':
      return Number(value) > Number(values[0]);
    default:
      return Number(value) < Number(values[0]);
  }
}
