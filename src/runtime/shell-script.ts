/** Reads the script of a package manager as far as a POSIX shell's syntax shows what it runs. Pure. */

const WORD = String.raw`(?:'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^\s;&|()<>'"\\])+`;
/** A redirection, the end of a command, or a word. */
const TOKEN = new RegExp(String.raw`\d*&?[<>]+[&|]?\s*${WORD}|(?<end>[;&|()\n])|(?<word>${WORD})`, 'gs');
/** A comment begins only at the start of a word. After `)`, the word of a substitution may continue. */
const COMMENT_OR_WORD = new RegExp(String.raw`(?<!\))(?:\\\n)*#[^\n]*|(${WORD})`, 'gs');
const QUOTED = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)/gs;
/** A variable, a substitution or a pattern, which may give any number of words. */
const EXPANSION = /[$`*?~]/;

/** Returns false if a script starts anything in the background or with `nohup`. */
export function isForeground(script: string): boolean {
  return !/(^|[^&>|])&(?![&>])|\bnohup\b/.test(removeComments(script).replace(/'[^']*'|"(?:[^"\\]|\\.)*"/g, ''));
}

/** Returns the arguments of each command that runs the program, without quotes and redirections. */
export function listInvocations(script: string, isProgram: (word: string) => boolean): string[][] {
  const commands: string[][] = [[]];
  for (const { groups } of removeComments(script).replaceAll('\\\n', '').matchAll(TOKEN)) {
    if (groups?.end !== undefined) commands.push([]);
    if (groups?.word !== undefined) commands.at(-1)?.push(unquote(groups.word));
  }
  // The program may follow assignments, or a wrapper such as `exec`, `env` or `npx`.
  return commands.flatMap(words => words.flatMap((word, at) => (isProgram(word) ? [words.slice(at + 1)] : [])));
}

/** Returns whether the words of a script give exactly `args`. Nothing is known about the words from an expansion on. */
export function givesArguments(words: readonly string[], args: readonly string[]): boolean {
  const firstUnknown = words.findIndex(word => EXPANSION.test(word));
  const known = firstUnknown < 0 ? words : words.slice(0, firstUnknown);
  return known.every((word, at) => word === args[at]) && (firstUnknown >= 0 || words.length === args.length);
}

function removeComments(script: string): string {
  return script.replace(COMMENT_OR_WORD, '$1');
}

function unquote(word: string): string {
  return word.replace(QUOTED, (_, single, double, escaped) => single ?? escaped ?? double.replace(/\\(["\\])/g, '$1'));
}
