/** Tests the verdicts of a drill as a table of scripted programs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { IncidentName } from '../../../src/base/incidents.js';
import { Script, type ScriptEnding, type Steps } from './script.js';

type Case = readonly [title: string, incident: IncidentName, after: Steps, result: string, ending?: ScriptEnding];

export const DOUBTFUL = 'recovered, inconclusive, warning';
export const GUESSED = `${DOUBTFUL}, substitution`;
export const UNKNOWN = 'inconclusive';

export function testProgram(program: string, before: Steps, cases: readonly Case[]): void {
  for (const [title, name, after, result, ending] of cases) {
    test(`after ${name}, ${program} that ${title} has the result: ${result}`, () => {
      const outcome = before(new Script()).drill(name, after, ending);
      const words = [
        outcome.verdict,
        outcome.isInconclusive && outcome.verdict !== 'inconclusive' && 'inconclusive',
        outcome.warnings.length > 0 && 'warning',
        outcome.substitutions.length > 0 && 'substitution',
        outcome.gaps.length > 0 && 'untested',
      ];
      assert.equal(words.filter(Boolean).join(', '), result, JSON.stringify(outcome));
    });
  }
}
