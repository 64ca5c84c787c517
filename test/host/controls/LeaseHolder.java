import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.support.CloseableClient;
import io.etcd.jetcd.support.Observers;
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;

/** Holds leases with jetcd. The arguments are the endpoints, and each line of input is a command. */
public final class LeaseHolder {
  /** So long that only the first renewal of a lease is due during a test. */
  private static final long TTL_SECONDS = 3600;

  public static void main(String[] endpoints) throws Exception {
    Client client = Client.builder().endpoints(endpoints).build();
    Map<String, CloseableClient> keepAlives = new HashMap<>();
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String line = lines.nextLine();
      String key = line.split(" ")[1];
      if (line.startsWith("lease ")) {
        long id = client.getLeaseClient().grant(TTL_SECONDS).get().getID();
        PutOption withLease = PutOption.builder().withLeaseId(id).build();
        client.getKVClient().put(ByteSequence.from(key, UTF_8), ByteSequence.EMPTY, withLease).get();
        keepAlives.put(
            key,
            client
                .getLeaseClient()
                .keepAlive(id, Observers.observer(renewal -> System.out.println("renewed " + key))));
      } else {
        keepAlives.remove(key).close();
      }
      System.out.println("done " + line);
    }
  }
}
