import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import java.util.List;
import java.util.Map;
import kvorumtest.KvorumCluster;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Parallel and nested tests that share the cluster of their suite. */
class SuiteTest {
  @RegisterExtension
  static final KvorumCluster CLUSTER = KvorumCluster.forSuite(Map.of("members", 1));

  private static List<URI> endpoints;

  @BeforeAll
  static void openProxy() {
    endpoints = CLUSTER.proxy("of-suite").endpoints();
  }

  @AfterAll
  static void checkProxy() {
    assertEquals(endpoints, CLUSTER.proxy("of-suite").endpoints());
  }

  @RepeatedTest(2)
  void hasTheProxyOfTheSuite() {
    CLUSTER.proxy("of-suite").reset();
    checkProxy();
  }

  @Nested
  class Inner {
    @Test
    void hasTheProxyOfTheSuite() {
      checkProxy();
    }
  }
}
