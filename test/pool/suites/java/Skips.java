import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import java.time.Duration;
import java.util.Map;
import kvorumtest.KvorumCluster;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Asks a real etcd for features that only kvorum has. */
class Skips {
  @Nested
  class Own {
    @RegisterExtension final KvorumCluster cluster = new KvorumCluster(Map.of("members", 1));

    @Test
    void skips() {
      cluster.advance(Duration.ofMinutes(1));
    }

    @Test
    void catches() {
      assertThrows(RuntimeException.class, () -> cluster.loseResponse("Put", "a"));
    }
  }

  @Nested
  class Kubernetes {
    @RegisterExtension final KvorumCluster cluster = new KvorumCluster(Map.of("kubernetes", true));

    @Test
    void skipsInSetup() {}
  }

  @Nested
  class Shared {
    @RegisterExtension
    static final KvorumCluster CLUSTER = KvorumCluster.forSuite(Map.of("members", 1));

    @Test
    void skipsInSuite() {
      CLUSTER.loseResponse("Put", "a");
    }

    @Test
    void skipsInAnotherThread() {
      assertTimeoutPreemptively(Duration.ofMinutes(1), () -> CLUSTER.loseResponse("Put", "a"));
    }

    @Test
    void catchesInSuite() {
      assertThrows(RuntimeException.class, () -> CLUSTER.loseResponse("Put", "a"));
    }

    @Test
    void passes() {
      assertEquals("etcd", CLUSTER.server());
    }
  }
}
