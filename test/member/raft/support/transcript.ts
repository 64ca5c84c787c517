/**
 * Data-driven tests: a transcript is a scenario of commands together with their expected output.
 *
 *     # Comments and blank lines describe the scenario.
 *     command argument name=value        one or more lines
 *     ----
 *     all of the output                  up to the next blank line; nothing printed is written as "ok"
 *
 * REWRITE=1 writes the actual output into the file. Review the diff before committing it.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

export interface Command {
  readonly name: string;
  readonly positional: readonly string[];
  readonly named: ReadonlyMap<string, string>;
}

/** Runs one command and returns its output lines. Each transcript gets a new interpreter. */
export type Interpreter = (command: Command) => readonly string[];

/** Defines one test for every transcript in `directory` (relative to the repository). */
export function testTranscripts(directory: string, newInterpreter: () => Interpreter): void {
  const path = join(repositoryRoot(), directory);
  for (const file of readdirSync(path).sort()) {
    if (!file.endsWith('.txt')) continue;
    test(`Raft transcript ${file} produces the recorded output`, () => {
      const expected = readFileSync(join(path, file), 'utf8');
      const actual = replay(expected, newInterpreter());
      if (process.env.REWRITE === '1') writeFileSync(join(path, file), actual);
      else assert.equal(actual, expected);
    });
  }
}

/** Runs the commands in `text` and returns the transcript with their actual output. */
function replay(text: string, interpret: Interpreter): string {
  const lines = text.split('\n');
  const out: string[] = [];
  const commands: string[] = [];
  for (let i = 0; i < lines.length; i++) {
    const line = lines[i]!;
    if (line !== '----') {
      out.push(line);
      if (line !== '' && !line.startsWith('#')) commands.push(line);
      continue;
    }
    const printed = commands.splice(0).flatMap(command => run(command, interpret));
    out.push(line, ...(printed.length === 0 ? ['ok'] : printed));
    while (i + 1 < lines.length && lines[i + 1] !== '') i++;
  }
  assert.deepEqual(commands, [], 'commands without ---- and output');
  return out.join('\n');
}

function run(line: string, interpret: Interpreter): readonly string[] {
  const [name, ...words] = line.split(/\s+/);
  const pairs = words.filter(word => word.includes('='));
  return interpret({
    name: name!,
    positional: words.filter(word => !word.includes('=')),
    named: new Map(pairs.map(word => [word.slice(0, word.indexOf('=')), word.slice(word.indexOf('=') + 1)])),
  });
}

/** Finds the package root by walking up from the directory of the compiled test. */
function repositoryRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, 'package.json'))) {
    const parent = dirname(directory);
    assert.notEqual(parent, directory, 'no package.json above the tests');
    directory = parent;
  }
  return directory;
}
