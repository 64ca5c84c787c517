/** Runs two replicas in this process, and sends each request to one of them, as a load balancer would. */
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { type ReplicaOptions, startReplica } from '@/replica';

export interface Service {
  /** Returns the body of the response. Rejects unless its status is 2xx. */
  fetch(path: string, init?: { readonly method?: string; readonly body?: string }): Promise<string>;
  close(): Promise<void>;
}

export async function startService(options: ReplicaOptions): Promise<Service> {
  const first = await startReplica(options);
  const second = await startReplica(options).catch(async error => {
    await first.close();
    throw error;
  });
  // node:http needs far less CPU time than the global fetch. `timeout` drops an idle socket before the server does.
  const agent = new Agent({ keepAlive: true, maxSockets: 128, timeout: 4_000 });
  return {
    async fetch(path, { method = 'GET', body } = {}) {
      const { port } = Math.random() < 0.5 ? first : second;
      const sent = request({ agent, host: '127.0.0.1', port, path, method }).end(body);
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      const { statusCode = 0 } = response;
      const reply = await text(response);
      if (statusCode >= 300) throw new Error(`${method} ${path} failed with status ${statusCode}: ${reply}`);
      return reply;
    },
    async close() {
      agent.destroy();
      await Promise.all([first.close(), second.close()]);
    },
  };
}
