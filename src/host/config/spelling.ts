/** Whether messages name flags or options. Every command loads this module, so it must not import the schema. */

/** A property of the process: it is either a command or a program that embeds the library. */
let usesFlagNames = false;

/** Makes messages name flags instead of options. The command calls it once, at startup. */
export function enableFlagNames(): void {
  usesFlagNames = true;
}

/** Returns the spelling of a setting that the reader of a message has used. */
export function optionOrFlag(option: string, flag: string): string {
  return usesFlagNames ? flag : option;
}
