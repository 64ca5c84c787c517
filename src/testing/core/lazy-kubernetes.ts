/** The `kubernetes` value of runners whose fixtures are getters, which cannot wait for a start. */
import { KvorumError } from 'kvorum';
import type { Kubernetes } from 'kvorum/kubernetes';
import type { LazyKubernetes } from '../types.js';

export interface KubernetesSource {
  /** Starts or resets Kubernetes, at the first call. */
  acquire(): Promise<Kubernetes>;
  /** Undefined until `acquire` has resolved. */
  readonly current: Kubernetes | undefined;
  /** Throws if `acquire` cannot succeed because the fixture runs on etcd. */
  checkSupported?(): void;
}

/** Returns an object that can be awaited, and that has the members of Kubernetes once it runs. */
export function createLazyKubernetes(source: KubernetesSource): LazyKubernetes {
  const then: LazyKubernetes['then'] = (onAcquired, onRejected) => source.acquire().then(onAcquired, onRejected);
  return new Proxy({} as LazyKubernetes, {
    get(_target, name) {
      if (name === 'then') return then;
      const { current } = source;
      // Runners and `util.inspect` probe for symbols.
      if (current === undefined && typeof name === 'symbol') return undefined;
      source.checkSupported?.();
      // With an undefined kubeconfig, a client would connect to the user's real cluster.
      if (current === undefined) throw notStarted();
      const value: unknown = Reflect.get(current, name);
      return typeof value === 'function' ? value.bind(current) : value;
    },
  });
}

/** Returns the source for code outside of tests and beforeAll hooks, which cannot start Kubernetes. */
export function createRunningSource(current: Kubernetes | undefined): KubernetesSource {
  return { current, acquire: () => (current === undefined ? Promise.reject(notStarted()) : Promise.resolve(current)) };
}

function notStarted(): KvorumError {
  return new KvorumError(
    'KVORUM_FIXTURE_UNAVAILABLE',
    "Kubernetes has not started; await the kubernetes fixture in a test or a before hook, or set the fixture's option kubernetes: true",
  );
}
