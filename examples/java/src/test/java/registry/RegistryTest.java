package registry;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeoutException;
import kvorumtest.KvorumCluster;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RegistryTest {
  @RegisterExtension final KvorumCluster cluster = new KvorumCluster();

  @ParameterizedTest
  @ValueSource(strings = {"10.0.0.1", "10.0.0.2", "10.0.0.3"})
  void eachTestHasItsOwnCluster(String address) throws Exception {
    try (Registry registry = connect(cluster.endpoints())) {
      assertTrue(registry.register("api", address));
      assertEquals(Optional.of(address), registry.lookup("api"));
    }
  }

  @Test
  void registrationSurvivesKilledLeader() throws Exception {
    try (Registry registry = connect(cluster.endpoints())) {
      registry.register("api", "10.0.0.1");

      cluster.killLeader();

      assertEquals(Optional.of("10.0.0.1"), registry.lookup("api"));
    }
  }

  @Test
  void lookupInMinorityFailsInsteadOfBeingStale() throws Exception {
    List<URI> minority = List.of(cluster.partitionLeader().endpoint());
    try (Registry majority = connect(List.of(cluster.leader().endpoint()));
        Registry impatient = new Registry(minority, Duration.ofMillis(500));
        Registry patient = connect(minority)) {
      majority.register("api", "10.0.0.1");

      assertThrows(TimeoutException.class, () -> impatient.lookup("api"));

      cluster.heal();
      assertEquals(Optional.of("10.0.0.1"), patient.lookup("api"));
    }
  }

  @Test
  void onlyServicesThatStopRenewingLoseTheirNames() throws Exception {
    try (Registry registry = connect(cluster.endpoints());
        Registry behindProxy = connect(cluster.proxy("a").endpoints())) {
      behindProxy.register("cut-off", "10.0.0.1");
      registry.register("stalled", "10.0.0.2");
      registry.register("healthy", "10.0.0.3");

      cluster.proxy("a").cut();
      cluster.advance(Registry.TTL.multipliedBy(2), List.of(), List.of("services/stalled"));

      assertEquals(Optional.empty(), registry.lookup("cut-off"));
      assertEquals(Optional.empty(), registry.lookup("stalled"));
      assertEquals(Optional.of("10.0.0.3"), registry.lookup("healthy"));
    }
  }

  @Test
  void registerRecognizesItsOwnWriteAfterLostResponse() throws Exception {
    try (Registry registry = connect(cluster.endpoints())) {
      cluster.loseResponse("Txn", "services/api");

      assertTrue(registry.register("api", "10.0.0.1"));

      assertTrue(cluster.lab("GET", "rules", null).contains("\"rules\":[]"));
      assertFalse(registry.register("api", "10.0.0.2"));
    }
  }

  @Test
  void nameIsFreeAfterItsLeaseWasLost() throws Exception {
    try (Registry registry = connect(cluster.endpoints())) {
      assertTrue(registry.register("api", "10.0.0.1"));

      cluster.incident("lose-leases");

      assertTrue(registry.register("api", "10.0.0.2"));
    }
  }

  private static Registry connect(List<URI> endpoints) {
    return new Registry(endpoints, Duration.ofMinutes(1));
  }
}
