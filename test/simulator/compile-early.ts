/**
 * V8 flags for many short runs. Import this module first.
 *
 * A run ends before V8 has optimized its code, so all functions are baseline-compiled at once and their bytecode is
 * retained. Each run also leaves megabytes of buffers, which would cause several full garbage collections per second.
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--always-sparkplug');
setFlagsFromString('--no-flush-bytecode');
setFlagsFromString('--heap-growing-percent=400');
