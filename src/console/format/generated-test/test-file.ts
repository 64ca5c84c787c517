/** Generates a runnable test from a recording: a shell script, a node:test file or a pytest file. */
import { utf8Encode } from '../../../base/bytes.js';
import { escapeLine } from '../../../base/escape.js';
import type { ClusterState } from '../../../lab/responses.js';
import { formatEventLine, isCause, isPending, type Language, type RecordedEvent } from '../recording.js';
import { adaptSteps } from './adapt.js';
import { type Plan, planTest } from './plan.js';
import type { ActionStep, Assertion, OmittedStep, Step } from './step.js';

/** How long a test waits for a leader that must not appear. An election takes at most 2 s, so two attempts fit. */
const NO_QUORUM_MS = 5_000;

/** The key of the write that uses up the failure of an fsync. */
const FSYNC_KEY = 'kvorum-test/fsync';

/** Linux's limit for one argument of a command, without its terminator. */
const ARGUMENT_BYTES_MAX = 128 * 1024 - 1;

/** Returns why the recording cannot give a test, or undefined if it can. `current` is the cluster's state. */
export function findRefusal(recording: readonly RecordedEvent[], current: ClusterState): string | undefined {
  const pending = recording.find(isPending);
  if (pending !== undefined) return `${formatEventLine('Shell', pending)} has not completed yet`;
  // During an action, a removed learner may still be listed beside its successor.
  const states = recording.filter(isCause).flatMap(({ before, during = [] }) => (during.length === 0 ? [before] : []));
  const hasLearners = [...states, current].some(({ members }) => members.filter(each => each.isLearner).length > 1);
  return hasLearners ? 'the cluster has had several learners, and that of a test allows only one' : undefined;
}

/** Returns the recorded steps that the test does not repeat. The recording must have no refusal. */
export function listOmissions(
  language: Language,
  recording: readonly RecordedEvent[],
  current: ClusterState,
): OmittedStep[] {
  return planInLanguage(language, recording, current).steps.filter(step => step.kind === 'omitted');
}

/** Returns the test's source. `current` is the state that the last step has led to. There must be no refusal. */
export function generateTest(language: Language, recording: readonly RecordedEvent[], current: ClusterState): string {
  const { voters, steps } = planInLanguage(language, recording, current);
  const lines = steps.flatMap(step => formatStep(language, step, steps));
  return TEMPLATES[language].file(lines, voters.length, steps);
}

function planInLanguage(language: Language, recording: readonly RecordedEvent[], current: ClusterState): Plan {
  const { voters, steps } = planTest(recording, current);
  return { voters, steps: adaptSteps(language === 'Shell' ? steps.map(omitInvalidArguments) : steps, voters) };
}

function omitInvalidArguments(step: Step): Step {
  if (step.kind !== 'write') return step;
  const texts = [step.key, step.value ?? ''];
  const omit = (reason: string): Step => ({ kind: 'omitted', step, reason });
  if (texts.some(text => text.includes('\0'))) return omit('an argument cannot contain a zero byte');
  const isTooLong = texts.some(text => utf8Encode(text).length > ARGUMENT_BYTES_MAX);
  return isTooLong ? omit('an argument must be shorter than 128 KiB') : step;
}

function formatStep(language: Language, step: Step, steps: readonly Step[]): string[] {
  const { comment, formatAssertion, formatFsync, declareAdded, useAdded } = TEMPLATES[language];
  const formatComment = (text: string): string => `${comment} ${escapeLine(text)}`;
  switch (step.kind) {
    case 'comment':
      return [formatComment(step.text)];
    case 'omitted':
      return [formatComment(`${formatEventLine(language, step.step)} (${step.reason})`)];
    case 'assertion':
      return [useAdded(formatAssertion(step))];
    case 'fsync':
      return [useAdded(formatFsync(step.member))];
    case 'write':
      return [`${language === 'Shell' ? 'at_leader ' : ''}${formatEventLine(language, step)}`];
    case 'action': {
      const line = language === 'TypeScript' ? bindVariables(step, steps) : formatEventLine(language, step);
      if (step.added !== undefined) return [declareAdded(step.added, line)];
      // An action that names members has no text of the user, which could look like a variable.
      const namesMembers = ['member', 'from', 'groups'].some(field => field in step.body);
      return (namesMembers ? useAdded(line) : line).split('\n');
    }
  }
}

/** Returns an action as TypeScript, with variables for the checkpoint or rule that it creates or uses. */
function bindVariables(step: ActionStep, steps: readonly Step[]): string {
  const line = formatEventLine('TypeScript', step);
  const { action, checkpoint, rule } = step;
  // The lab's line calls every checkpoint `before`.
  const variable = action === 'checkpoint' ? `const ${checkpoint}` : checkpoint;
  if (variable !== undefined) return line.replace('before', variable);
  const isRuleUsed = action === 'inject' && steps.some(other => other.kind === 'action' && other.body.rule === rule);
  return isRuleUsed ? `const rule${rule} = ${line}` : line;
}

interface Template {
  readonly comment: string;
  formatAssertion(assertion: Assertion): string;
  /** Returns the line that writes through `member`, and ignores a failure. */
  formatFsync(member: string): string;
  /** Returns the line that runs the action `add`, and stores the new member in `variable`. */
  declareAdded(variable: string, line: string): string;
  /** Replaces the names added1, added2, … with the values of those variables. */
  useAdded(line: string): string;
  /** Returns the whole file, whose cluster starts with `size` members. */
  file(lines: readonly string[], size: number, steps: readonly Step[]): string;
}

/** Returns the `--members` flag, which is omitted for the default of three. */
const membersFlag = (size: number): string => (size === 3 ? '' : ` --members ${size}`);

const TEMPLATES: Readonly<Record<Language, Template>> = {
  Shell: {
    comment: '#',
    formatFsync: member => `cause_fsync ${member}`,
    declareAdded: (variable, line) => `${variable}=$(${line} --json | read_field member)`,
    useAdded: line => line.replace(/added\d+/g, '"$$$&"'),
    formatAssertion(assertion) {
      if (assertion.fact === 'leader') return `assert_leader ${assertion.member}`;
      if (assertion.fact === 'other-leader') return `assert_quorum --not ${assertion.member}`;
      return assertion.fact === 'quorum' ? 'assert_quorum' : 'assert_no_quorum';
    },
    file: (lines, size) => `#!/bin/sh
# kvorum exec --lab${membersFlag(size)} -- sh FILE
set -eu

# Prints a field of the JSON on its input, and fails if there is none.
read_field() {
  sed -n "s/.*\\"$1\\": *\\"\\([^\\"]*\\)\\".*/\\1/p" | grep .
}

assert_quorum() {
  kvorum lab leader "$@"
}

assert_leader() {
  [ "$(kvorum lab leader --json | read_field leader)" = "$1" ] || { echo "$1 is not the leader" >&2; exit 1; }
}

assert_no_quorum() {
  kvorum lab leader --timeout ${NO_QUORUM_MS}ms 2>&1 | grep 'no leader' || { echo 'the quorum is not lost' >&2; exit 1; }
}

# The first endpoint may belong to a member with a fault.
at_leader() {
  endpoint=$(kvorum lab leader --json | read_field endpoint)
  ETCDCTL_ENDPOINTS=$endpoint "$@"
}

# Writes through a member, which exits if its fsync fails.
cause_fsync() {
  endpoint=$(kvorum lab state --json | sed -n "/\\"name\\": \\"$1\\"/,/endpoint/p" | read_field endpoint)
  ETCDCTL_ENDPOINTS=$endpoint kvorum put ${FSYNC_KEY} '' || true
}

${lines.join('\n')}
`,
  },
  TypeScript: {
    comment: '//',
    formatFsync: member =>
      `await cluster.client({ member: ${member} }).put('${FSYNC_KEY}', '').catch(() => {}); // Causes an fsync.`,
    declareAdded: (variable, line) => `const ${variable} = ${line}`,
    useAdded: line => line,
    formatAssertion(assertion) {
      switch (assertion.fact) {
        case 'leader':
          return `assert.equal((await cluster.waitForLeader()).name, ${assertion.member}.name);`;
        case 'other-leader':
          return `await assert.doesNotReject(cluster.waitForLeader({ not: ${assertion.member} }), 'new leader');`;
        case 'quorum':
          return "await assert.doesNotReject(cluster.waitForLeader(), 'quorum');";
        case 'no-quorum': {
          const wait = `cluster.waitForLeader({ timeoutMs: ${NO_QUORUM_MS} })`;
          return `await assert.rejects(${wait}, { code: 'KVORUM_NO_LEADER' }, 'lost quorum');`;
        }
      }
    },
    file(lines, size, steps) {
      const initial = Array.from({ length: size }, (_, at) => `m${at + 1}`);
      const body = [
        `const cluster = await startCluster({ members: ${size} });`,
        't.after(() => cluster.close());',
        ...(steps.some(({ kind }) => kind === 'write') ? ['const client = cluster.client();'] : []),
        ...initial.map(name => `const ${name} = cluster.member('${name}');`),
        '',
        ...lines,
      ];
      return `// An ES module: name the file *.mts, unless package.json has "type": "module".
/// <reference types="node" />
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startCluster } from 'kvorum';

test('as recorded in the console', async t => {
${body.map(line => line && `  ${line}`).join('\n')}
});
`;
    },
  },
  Python: {
    comment: '#',
    formatFsync: member => `cause_fsync("${member}")`,
    declareAdded: (variable, line) => `${variable} = ${line}["member"]`,
    useAdded: line => line.replace(/"(added\d+)"/g, '$1'),
    formatAssertion(assertion) {
      if (assertion.fact === 'leader') return `assert leader() == "${assertion.member}"`;
      if (assertion.fact === 'other-leader') return `assert leader(other_than="${assertion.member}")`;
      return assertion.fact === 'quorum' ? 'assert leader()' : `assert leader(timeout_ms=${NO_QUORUM_MS}) is None`;
    },
    file: (lines, size) => `# kvorum exec --lab${membersFlag(size)} -- pytest FILE
import base64
import contextlib
import os

import requests

LAB = os.environ["KVORUM_LAB"]


def post(path, body):
    response = requests.post(LAB + path, json=body)
    assert response.ok, response.text
    return response.json()


def lab(action, body={}):
    return post("/lab/" + action, body)


def leader(other_than=None, timeout_ms=None):
    """Waits for a leader with a quorum. Returns its name, or None at the timeout."""
    response = requests.get(LAB + "/lab/leader", params={"not": other_than, "timeoutMs": timeout_ms})
    if response.status_code == 504:
        return None
    assert response.ok, response.text
    return response.json()["leader"]


def text(value):
    return base64.b64encode(value.encode()).decode()


def put(key, value):
    post("/v3/kv/put", {"key": text(key), "value": text(value)})


def delete(key):
    post("/v3/kv/deleterange", {"key": text(key)})


def delete_folder(prefix):
    post("/v3/kv/deleterange", {"key": text(prefix), "range_end": text(prefix[:-1] + "0")})


def cause_fsync(name):
    """Writes through a member, which exits if its fsync fails."""
    members = requests.get(LAB + "/lab/state").json()["members"]
    endpoint = next(member["endpoint"] for member in members if member["name"] == name)
    with contextlib.suppress(requests.ConnectionError):
        requests.post(endpoint + "/v3/kv/put", json={"key": text("${FSYNC_KEY}")})


def test_as_recorded_in_the_console():
${lines.map(line => `    ${line}`).join('\n')}


if __name__ == "__main__":
    test_as_recorded_in_the_console()
`,
  },
};
