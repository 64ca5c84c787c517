import pytest

from conftest import Cluster
from registry import TTL_SECONDS, NameTakenError, Registry, UnavailableError


@pytest.mark.kvorum(members=1)
@pytest.mark.parametrize("address", ["10.0.0.1", "10.0.0.2", "10.0.0.3"])
def test_each_test_has_its_own_cluster(cluster: Cluster, address: str) -> None:
    registry = Registry(cluster.endpoints)
    registry.register("api", address)
    assert registry.lookup("api") == address


def test_registration_survives_a_killed_leader(cluster: Cluster) -> None:
    registry = Registry(cluster.endpoints)
    registry.register("api", "10.0.0.1")

    cluster.kill_leader()

    assert registry.lookup("api") == "10.0.0.1"


def test_lookup_in_a_minority_fails_instead_of_being_stale(cluster: Cluster) -> None:
    minority = [cluster.partition_leader().endpoint]
    Registry([cluster.leader().endpoint]).register("api", "10.0.0.1")

    with pytest.raises(UnavailableError):
        Registry(minority, timeout=0.5).lookup("api")

    cluster.heal()
    assert Registry(minority).lookup("api") == "10.0.0.1"


def test_only_services_that_stop_renewing_lose_their_names(cluster: Cluster) -> None:
    registry = Registry(cluster.endpoints)
    registry.register("crashed", "10.0.0.1")
    registry.register("healthy", "10.0.0.2")

    # etcd3gw renews without a stream, so the cluster cannot tell which service is alive.
    cluster.advance(2 * TTL_SECONDS, keep=["services/healthy"])

    assert registry.lookup("crashed") is None
    assert registry.lookup("healthy") == "10.0.0.2"


def test_register_recognizes_its_write_after_a_lost_response(cluster: Cluster) -> None:
    registry = Registry(cluster.endpoints)

    cluster.lose_response("Txn", "services/api")
    registry.register("api", "10.0.0.1")

    assert cluster.lab("GET", "rules")["rules"] == []
    with pytest.raises(NameTakenError):
        registry.register("api", "10.0.0.2")


def test_a_name_is_free_after_its_lease_was_lost(cluster: Cluster) -> None:
    registry = Registry(cluster.endpoints)
    registry.register("api", "10.0.0.1")

    assert cluster.incident("lose-leases")["leases"] == 1

    registry.register("api", "10.0.0.2")
    assert registry.lookup("api") == "10.0.0.2"
