/** A real `etcd grpc-proxy` in front of one server. */
import { freePorts } from '../../src/host/endpoint/ports.js';
import { temporaryDirectory } from './directory.js';
import type { EtcdBinaries } from './etcd.js';
import { startServer } from './server.js';

interface GrpcProxy extends AsyncDisposable {
  readonly endpoint: string;
}

const START_ATTEMPTS_MAX = 5;

/** Starts the proxy on a free port of the loopback interface. */
export async function startGrpcProxy({ server: program }: EtcdBinaries, upstream: string): Promise<GrpcProxy> {
  const cwd = temporaryDirectory();
  for (let attempt = 1; ; attempt++) {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const flags = [`--endpoints=${upstream}`, `--listen-addr=${address}`, `--advertise-client-url=${address}`];
    try {
      const server = await startServer(undefined, program, ['grpc-proxy', 'start', ...flags], 'started gRPC proxy', {
        cwd,
      });
      return { endpoint: `http://${address}`, [Symbol.asyncDispose]: async () => void (await server.stop()) };
    } catch (error) {
      // Another process may have taken the port since it was found.
      if (attempt === START_ATTEMPTS_MAX || !String(error).includes('address already in use')) throw error;
    }
  }
}
