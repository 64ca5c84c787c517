import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import kvorumtest.KvorumCluster;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests that must fail, each after a put. */
class Failures {
  static void put(KvorumCluster cluster, String key) throws Exception {
    try (Client client = Client.builder().endpoints(cluster.endpoints()).build()) {
      client.getKVClient().put(ByteSequence.from(key, UTF_8), ByteSequence.EMPTY).get();
    }
  }

  @Nested
  class OwnCluster {
    @RegisterExtension final KvorumCluster cluster = new KvorumCluster(Map.of("members", 1));

    @Test
    void callsTheLabWithAnUnknownMember() throws Exception {
      put(cluster, "lab");
      cluster.lab("POST", "kill", Map.of("member", "m9\"\\\n"));
    }

    @Test
    void killsTheOnlyMember() throws Exception {
      put(cluster, "kill");
      cluster.killLeader();
    }

    @Test
    void isInterrupted() throws Exception {
      put(cluster, "interrupted");
      Thread.currentThread().interrupt();
      throw new IllegalStateException("on purpose");
    }
  }

  @Nested
  class StaticField {
    static final CountDownLatch REJECTED = new CountDownLatch(1);

    @RegisterExtension static final AfterEachCallback COUNTER = context -> REJECTED.countDown();

    @RegisterExtension static final KvorumCluster CLUSTER = new KvorumCluster(Map.of("members", 1));

    /** One of the two is rejected. The other keeps its cluster. */
    @RepeatedTest(2)
    void runsInParallel() throws Exception {
      REJECTED.await();
      put(CLUSTER, "static");
      throw new IllegalStateException("on purpose");
    }
  }
}
