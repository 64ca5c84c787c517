import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.util.Map;
import kvorumtest.KvorumCluster;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A test for each fate of a rule. The key of a rule names its test. */
class Rules {
  static void fire(KvorumCluster cluster) throws Exception {
    cluster.lab("POST", "inject", Map.of("key", "fired", "delayMs", 1));
    Failures.put(cluster, "fired");
  }

  @Nested
  class Own {
    @RegisterExtension final KvorumCluster cluster = new KvorumCluster(Map.of("members", 1));

    @Test
    void unfired() {
      cluster.loseResponse("Put", "unfired");
    }

    @Test
    void healed() {
      cluster.loseResponse("Put", "healed");
      cluster.heal();
    }

    @Test
    void fired() throws Exception {
      fire(cluster);
    }

    @Test
    void removed() {
      int rule = cluster.loseResponse("Put", "removed");
      cluster.heal();
      cluster.lab("POST", "remove-rule", Map.of("rule", rule));
    }

    @Test
    void failed() {
      cluster.loseResponse("Put", "failed");
      throw new IllegalStateException("on purpose");
    }

    @Test
    void skipped() {
      cluster.loseResponse("Put", "skipped");
      assumeTrue(false);
    }
  }

  @Nested
  class Shared {
    @RegisterExtension
    static final KvorumCluster CLUSTER = KvorumCluster.forSuite(Map.of("members", 1));

    @BeforeAll
    static void addRule() {
      CLUSTER.loseResponse("Put", "of-suite");
    }

    @Test
    void unfiredInSuite() {
      CLUSTER.loseResponse("Put", "of-test");
    }

    @Test
    void fired() throws Exception {
      fire(CLUSTER);
    }
  }
}
