/**
 * Generates a runnable test from a recording: a shell script, a node:test file or a pytest file.
 *
 * The test starts with the same members and leader as the recording. Where the leader changed, it waits for a new one.
 * The winner of an election is random, so its name appears only in a comment.
 */
import { toVariableName } from '../../lab/actions.js';
import { completeClientSteps } from './client-steps.js';
import {
  describeOutcome,
  findCause,
  formatEventLine,
  isOutcome,
  type Language,
  type NewLeader,
  type RecordedEvent,
} from './recording.js';

/** Returns the test's source. `members` are the current members, which are used if the recording has no actions. */
export function generateTest(language: Language, events: readonly RecordedEvent[], members: readonly string[]): string {
  const recording = completeClientSteps(events);
  const { comment, waitFor } = TEMPLATES[language];
  const actions = recording.filter(event => event.kind === 'action');
  const initialMembers = actions[0]?.members ?? members;
  const all = [...initialMembers, ...actions.flatMap(({ added }) => added ?? [])];
  // The name of a removed member can be reused.
  const declare = new Set(all).size < all.length ? 'let' : 'const';
  const declared = new Set(initialMembers);
  const lines: string[] = [];
  for (const event of recording) {
    if (event.kind === 'action' && event.action === 'revoke') {
      lines.push(`${comment} ${formatEventLine(language, event)} (lease IDs differ between runs)`);
    } else if (event.kind === 'action' && event.action === 'release-held') {
      lines.push(`${comment} ${formatEventLine(language, event)} (needs the client whose request was held)`);
    } else if (event.kind === 'action' && event.action === 'inject' && language === 'TypeScript') {
      const isUsed = actions.some(({ action, body }) => action === 'remove-rule' && body.rule === event.rule);
      lines.push(`${isUsed ? `const rule${event.rule} = ` : ''}${formatEventLine(language, event)}`);
    } else if (!isOutcome(event)) {
      const line = formatEventLine(language, event);
      const added = language === 'TypeScript' && event.kind === 'action' ? event.added : undefined;
      if (added === undefined) lines.push(...line.split('\n'));
      else lines.push(`${declared.has(added) ? '' : `${declare} `}${toVariableName(added)} = ${line}`);
      if (added !== undefined) declared.add(added);
    } else if (event.kind === 'leader' && isLeaderChange(recording, event)) {
      lines.push(
        `${waitFor(findCause(recording, event)?.leader ?? '')} ${comment} ${describeOutcome(recording, event)}`,
      );
    } else lines.push(`${comment} ${describeOutcome(recording, event)}`);
  }
  const first = actions.find(({ leader }) => leader !== null)?.leader;
  return TEMPLATES[language].file(lines, first ?? undefined, initialMembers, declare);
}

/** Returns true if the leader changed, and false if the same member was reelected. */
function isLeaderChange(recording: readonly RecordedEvent[], event: NewLeader): boolean {
  const cause = findCause(recording, event);
  // An incident waits for a leader itself, and the previous one may win.
  if (cause?.action === 'incident') return false;
  const before = cause?.leader;
  return before !== undefined && before !== null && before !== event.leader;
}

interface Template {
  readonly comment: string;
  /** Returns the line that waits for a leader other than `before`. */
  waitFor(before: string): string;
  /** Returns the whole file. `declare` is the TypeScript keyword for the member variables. */
  file(lines: readonly string[], leader: string | undefined, members: readonly string[], declare: string): string;
}

/** Returns the `--members` flag, which is omitted for the default of three. */
const membersFlag = ({ length }: readonly string[]): string => (length === 3 ? '' : ` --members ${length}`);

const TEMPLATES: Readonly<Record<Language, Template>> = {
  Shell: {
    comment: '#',
    waitFor: before => `kvorum lab leader --not ${before}`,
    file: (lines, leader, members) => {
      const begin = leader === undefined ? [] : [`kvorum lab move-leader ${leader}`];
      const head = ['#!/bin/sh', `# kvorum exec --lab${membersFlag(members)} -- sh FILE`, 'set -eu'];
      return `${[...head, ...begin, ...lines].join('\n')}\n`;
    },
  },
  TypeScript: {
    comment: '//',
    waitFor: before => `await cluster.waitForLeader({ not: ${toVariableName(before)} });`,
    file: (lines, leader, members, declare) => {
      const body = [
        ...(leader === undefined ? [] : [`await cluster.moveLeader(${toVariableName(leader)});`]),
        ...lines,
      ];
      const hasCheckpoint = body.some(line => line.startsWith('before = '));
      const types = hasCheckpoint ? ['type Checkpoint'] : [];
      return [
        "import { after, test } from 'node:test';",
        `import { ${[...types, 'startCluster'].join(', ')} } from 'kvorum';`,
        '',
        "test('as recorded in the console', async () => {",
        `  const cluster = await startCluster({ members: ${members.length} });`,
        '  after(() => cluster.close());',
        ...(body.some(line => line.includes('client.')) ? ['  const client = cluster.client();'] : []),
        `  ${declare} [${members.map(toVariableName).join(', ')}] = cluster.members;`,
        ...(hasCheckpoint ? ['  let before!: Checkpoint;'] : []),
        '',
        ...body.map(line => `  ${line}`),
        '});',
        '',
      ].join('\n');
    },
  },
  Python: {
    comment: '#',
    waitFor: before => `leader(other_than="${before}")`,
    file: (lines, leader, members) => `# kvorum exec --lab${membersFlag(members)} -- pytest FILE
import base64
import os

import requests

LAB = os.environ["KVORUM_LAB"]


def post(path, body):
    response = requests.post(LAB + path, json=body)
    assert response.ok, response.text
    return response.json()


def lab(action, body={}):
    return post("/lab/" + action, body)


def leader(other_than=""):
    response = requests.get(LAB + "/lab/leader", params={"not": other_than})
    assert response.ok, response.text
    return response.json()["leader"]


def text(value):
    return base64.b64encode(value.encode()).decode()


def put(key, value):
    post("/v3/kv/put", {"key": text(key), "value": text(value)})


def delete(key):
    post("/v3/kv/deleterange", {"key": text(key)})


def test_as_recorded_in_the_console():
${[...(leader === undefined ? [] : [`lab("move-leader", {"member": "${leader}"})`]), ...lines]
  .map(line => `    ${line}`)
  .join('\n')}


if __name__ == "__main__":
    test_as_recorded_in_the_console()
`,
  },
};
