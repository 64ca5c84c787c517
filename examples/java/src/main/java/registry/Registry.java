package registry;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.kv.TxnResponse;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.support.Observers;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** A service registry on etcd. A name has one owner, and is free again when its lease expires. */
public final class Registry implements AutoCloseable {
  /** The time after which the name of a silent service is free. */
  public static final Duration TTL = Duration.ofSeconds(10);

  private final Client client;
  private final Duration timeout;

  /** Connects to a cluster. Each request is retried until the timeout. */
  public Registry(List<URI> endpoints, Duration timeout) {
    this.client = Client.builder().endpoints(endpoints).build();
    this.timeout = timeout;
  }

  /** Publishes an address until {@link #close}. Returns false if another service has the name. */
  public boolean register(String name, String address)
      throws InterruptedException, TimeoutException {
    ByteSequence key = keyOf(name);
    long lease = retry(() -> client.getLeaseClient().grant(TTL.toSeconds())).getID();
    PutOption withLease = PutOption.builder().withLeaseId(lease).build();
    TxnResponse result =
        retry(
            () ->
                client
                    .getKVClient()
                    .txn()
                    .If(new Cmp(key, Cmp.Op.EQUAL, CmpTarget.createRevision(0)))
                    .Then(Op.put(key, ByteSequence.from(address, UTF_8), withLease))
                    .Else(Op.get(key, GetOption.DEFAULT))
                    .commit());
    // An earlier attempt may have succeeded without a response. The key then has this lease.
    if (!result.isSucceeded()
        && result.getGetResponses().get(0).getKvs().get(0).getLease() != lease) {
      return false;
    }
    client.getLeaseClient().keepAlive(lease, Observers.observer(renewal -> {}));
    return true;
  }

  /** Returns the address of a name, if it has one. */
  public Optional<String> lookup(String name) throws InterruptedException, TimeoutException {
    var found = retry(() -> client.getKVClient().get(keyOf(name))).getKvs();
    return found.stream().findFirst().map(entry -> entry.getValue().toString(UTF_8));
  }

  @Override
  public void close() {
    client.close();
  }

  private <T> T retry(Supplier<Future<T>> request) throws InterruptedException, TimeoutException {
    long deadline = System.nanoTime() + timeout.toNanos();
    while (true) {
      try {
        return request.get().get(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
      } catch (ExecutionException e) {
        if (System.nanoTime() - deadline > 0) {
          throw new TimeoutException(e.getMessage());
        }
        Thread.sleep(100);
      }
    }
  }

  private static ByteSequence keyOf(String name) {
    return ByteSequence.from("services/" + name, UTF_8);
  }
}
