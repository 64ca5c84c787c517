/** The resources that a start acquires (start.ts) and that a host then owns. The host's parts read them from here. */
import type { Logger } from 'pino';
import type { HostAuth } from '../auth/host-auth.js';
import type { DataDirectory } from '../data/directory.js';
import type { Starter } from '../data/running-record.js';
import type { Log } from '../logger.js';
import type { MemberThreads } from '../member/thread.js';
import type { ApplicationMetrics } from '../metrics/application.js';
import type { ResolvedOptions } from '../resolve-options.js';
import type { OpenTls } from '../tls/open.js';
import type { BootstrapResult } from './bootstrap.js';

export interface Resources {
  readonly options: ResolvedOptions;
  readonly startedBy: Starter | undefined;
  readonly threads: MemberThreads;
  readonly log: Log;
  readonly logger: Logger;
  readonly metrics: ApplicationMetrics | undefined;
  readonly auth: HostAuth;
  readonly directory: DataDirectory;
  readonly tls: OpenTls | undefined;
  readonly bootstrap: BootstrapResult;
  /** Closes the directory, once no member uses it. */
  readonly closeDirectory: () => void;
}
