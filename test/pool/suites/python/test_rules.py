"""A test for each fate of a rule. The key of a rule names its test."""

import pytest
from test_first import connect

pytestmark = pytest.mark.kvorum(members=1)


@pytest.fixture(scope="module")
def shared(start_cluster):
    with start_cluster(members=1) as cluster:
        cluster.lose_response("Put", "of-suite")
        cluster.lab("POST", "inject", key="later", delayMs=1)
        yield cluster


def test_unfired(cluster):
    cluster.lose_response("Put", "unfired")
    connect(cluster.endpoints[0]).put("other", "")


def test_healed(cluster):
    cluster.lose_response("Put", "healed")
    cluster.heal()


def test_fired(cluster):
    cluster.lab("POST", "inject", key="fired", delayMs=1)
    connect(cluster.endpoints[0]).put("fired", "")


def test_removed(cluster):
    rule = cluster.lose_response("Put", "removed")
    cluster.heal()
    cluster.lab("POST", "remove-rule", rule=rule)


def test_failed(cluster):
    cluster.lose_response("Put", "failed")
    raise RuntimeError("on purpose")


def test_skipped(cluster):
    cluster.lose_response("Put", "skipped")
    pytest.skip()


def test_shared_fires_a_rule_of_the_suite(shared):
    connect(shared.endpoints[0]).put("later", "")


@pytest.mark.skip
def test_shared_never_begins(shared):
    pass


def test_shared_unfired(shared):
    shared.lose_response("Put", "of-test")
