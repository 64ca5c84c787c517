/**
 * A life is over before everything in it has been compiled well, and the next one begins anew with much of it: so all is
 * compiled simply at once, and kept. Each life also leaves megabytes of buffers behind, for which V8 would collect the
 * whole heap several times a second. Import it first.
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--always-sparkplug');
setFlagsFromString('--no-flush-bytecode');
setFlagsFromString('--heap-growing-percent=400');
