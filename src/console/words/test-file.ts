/**
 * A recording as a file that runs: a shell script, a test of node:test, a test of pytest.
 *
 * It begins with the members and the leader that the recording began with. Where a new leader came, it waits for one:
 * who wins an election is chance, so the name stands in a comment only.
 */
import { toVariableName } from '../../lab/actions.js';
import {
  causeOf,
  type Happened,
  isOutcome,
  type Language,
  lineOfEvent,
  type NewLeader,
  outcomeOf,
} from './recording.js';

/** `members`: who belongs to the cluster now, for a recording in which nothing was done to it. */
export function testOf(language: Language, recording: readonly Happened[], members: readonly string[]): string {
  const { comment, waitFor } = dialects[language];
  const deeds = recording.filter(event => event.kind === 'deed');
  const founders = deeds[0]?.members ?? members;
  const all = [...founders, ...deeds.flatMap(({ added }) => added ?? [])];
  // A name is free again when its member is gone.
  const declare = new Set(all).size < all.length ? 'let' : 'const';
  const declared = new Set(founders);
  const lines: string[] = [];
  for (const event of recording) {
    if (event.kind === 'deed' && event.verb === 'revoke') {
      lines.push(`${comment} ${lineOfEvent(language, event)} (the id of a lease is another each time)`);
    } else if (!isOutcome(event)) {
      const line = lineOfEvent(language, event);
      const added = language === 'TypeScript' && event.kind === 'deed' ? event.added : undefined;
      if (added === undefined) lines.push(...line.split('\n'));
      else lines.push(`${declared.has(added) ? '' : `${declare} `}${toVariableName(added)} = ${line}`);
      if (added !== undefined) declared.add(added);
    } else if (event.kind === 'leader' && isNew(recording, event)) {
      lines.push(`${waitFor(causeOf(recording, event)?.leader ?? '')} ${comment} ${outcomeOf(recording, event)}`);
    } else lines.push(`${comment} ${outcomeOf(recording, event)}`);
  }
  const first = deeds.find(({ leader }) => leader !== null)?.leader;
  return dialects[language].file(lines, first ?? undefined, founders, declare);
}

/** It leads in place of another, not again. */
function isNew(recording: readonly Happened[], event: NewLeader): boolean {
  const before = causeOf(recording, event)?.leader;
  return before !== undefined && before !== null && before !== event.leader;
}

interface Dialect {
  readonly comment: string;
  /** The line that waits until somebody else than `before` leads. */
  waitFor(before: string): string;
  /** `declare`: what TypeScript declares its members with. */
  file(lines: readonly string[], leader: string | undefined, members: readonly string[], declare: string): string;
}

/** Three are the default. */
const flagFor = ({ length }: readonly string[]): string => (length === 3 ? '' : ` --members ${length}`);

const dialects: Readonly<Record<Language, Dialect>> = {
  Shell: {
    comment: '#',
    waitFor: before => `kvorum lab leader --not ${before}`,
    file: (lines, leader, members) => {
      const begin = leader === undefined ? [] : [`kvorum lab move-leader ${leader}`];
      const head = ['#!/bin/sh', `# kvorum exec --lab${flagFor(members)} -- sh FILE`, 'set -eu'];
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
      const keeps = body.some(line => line.startsWith('before = '));
      const types = keeps ? ['type Checkpoint'] : [];
      return [
        "import { after, test } from 'node:test';",
        `import { ${[...types, 'startCluster'].join(', ')} } from 'kvorum';`,
        '',
        "test('as recorded in the console', async () => {",
        `  const cluster = await startCluster({ members: ${members.length} });`,
        '  after(() => cluster.close());',
        ...(body.some(line => line.includes('client.')) ? ['  const client = cluster.client();'] : []),
        `  ${declare} [${members.map(toVariableName).join(', ')}] = cluster.members;`,
        ...(keeps ? ['  let before!: Checkpoint;'] : []),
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
    file: (lines, leader, members) => `# kvorum exec --lab${flagFor(members)} -- pytest FILE
import base64
import os

import requests

LAB = os.environ["KVORUM_LAB"]


def post(path, body):
    answer = requests.post(LAB + path, json=body)
    assert answer.ok, answer.text
    return answer.json()


def lab(verb, body={}):
    return post("/lab/" + verb, body)


def leader(other_than=""):
    answer = requests.get(LAB + "/lab/leader", params={"not": other_than})
    assert answer.ok, answer.text
    return answer.json()["leader"]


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
