/** One line of progress on standard error, which is redrawn and finally erased. Only a terminal gets it. */
import { ERASE_LINE, type Printer } from '../terminal/printer.js';

const DRAW_INTERVAL_MS = 100;

/** Shows `label` while `step` runs, with the numbers of keys that the step reports. */
export async function withProgress<Result>(
  print: Printer,
  label: string,
  step: (onProgress?: (done: number, total?: number) => void) => Promise<Result>,
): Promise<Result> {
  if (!process.stderr.isTTY) return await step();
  let drawnAtMs = performance.now();
  print.error(ERASE_LINE + label);
  try {
    return await step((done, total) => {
      if (performance.now() - drawnAtMs < DRAW_INTERVAL_MS) return;
      drawnAtMs = performance.now();
      print.error(`${ERASE_LINE}${label}: ${done}${total === undefined ? '' : ` of ${total}`} keys`);
    });
  } finally {
    print.error(ERASE_LINE);
  }
}
