/** What `kvorum start` does on a terminal once its cluster runs: opens the lab, prints the banner, reports changes. */
import type { Cluster } from '../../host/cluster/cluster.js';
import { serveLab } from '../../lab/serve.js';
import type { RunningKubernetes } from '../kubernetes/control-plane.js';
import { createPaint } from '../terminal/style.js';
import { type BannerFacts, formatBanner } from './banner.js';
import { printChanges } from './events.js';
import { explainNoLab, readUsers } from './lab.js';

interface SessionSettings extends Pick<BannerFacts, 'isEphemeral' | 'warnings'> {
  readonly kubernetes: RunningKubernetes | undefined;
  /** Undefined without --lab and --no-lab. */
  readonly wantsLab: boolean | undefined;
  readonly startedMs: number;
}

export async function runOnTerminal(
  cluster: Cluster,
  { wantsLab, startedMs, ...facts }: SessionSettings,
): Promise<void> {
  const users = await readUsers(cluster);
  if (cluster.closed) return;
  const lab =
    (wantsLab === true ? undefined : explainNoLab(cluster, wantsLab, users)) ??
    (await serveLab(cluster, { initial: facts.kubernetes?.initial }));
  const paint = createPaint(true);
  const tookMs = Math.round(performance.now() - startedMs);
  const requiresLogin = users?.isEnabled === true;
  process.stdout.write(
    formatBanner(cluster, { ...facts, tookMs, lab, requiresLogin, showsLabVariable: wantsLab === true }, paint),
  );
  printChanges(cluster, paint, typeof lab === 'string' ? undefined : lab);
}
