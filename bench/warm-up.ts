/**
 * Measures how the CPU time of the light mixed load falls while V8 optimizes kvorum's code. Linux only.
 *
 *   node dist/bench/warm-up.js ETCD_BINARY [minutes]
 *
 * A new cluster of each side gets 50 requests/s. Both run at the same time, so that a change of the machine's speed
 * affects them equally. Prints a row for each minute.
 */
import { measureMixed } from '../src/cli/bench/compare/mixed.js';
import { formatRatio, formatValue } from '../src/cli/bench/figures.js';
import { withTargets } from '../src/cli/bench/target.js';

const [etcd = 'etcd', minutes = '8'] = process.argv.slice(2);

await withTargets(['embedded', etcd], async targets => {
  console.log(`CPU time per request, in ms\nminute\tkvorum\t${targets[1]?.name}\tratio`);
  for (let minute = 1; minute <= Number(minutes); minute++) {
    const readings = await Promise.all(targets.map(target => measureMixed(target, 0, 60)));
    const [own, other] = readings.map(([cpu]) => cpu.value) as [number, number];
    console.log([minute, formatValue(own), formatValue(other), formatRatio(own / other)].join('\t'));
  }
});
