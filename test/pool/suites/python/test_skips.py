"""Asks a real etcd for features that only kvorum has."""

from contextlib import suppress

import pytest
import requests

pytestmark = pytest.mark.kvorum(members=1)


@pytest.fixture(scope="module")
def shared(start_cluster):
    with start_cluster(members=1) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def with_rule(start_cluster):
    with start_cluster(members=1) as cluster:
        cluster.lose_response("Put", "a")
        yield cluster


def test_own_skips(cluster):
    cluster.advance(60)


def test_own_catches(cluster):
    with suppress(BaseException):
        cluster.lose_response("Put", "a")


@pytest.mark.kvorum(kubernetes=True)
def test_kubernetes(cluster):
    pass


@pytest.mark.parametrize("run", [1, 2])
def test_setup_skips(with_rule, run):
    pass


def test_shared_catches(shared):
    with suppress(BaseException):
        shared.lose_response("Put", "a")


def test_shared_ignores(shared):
    requests.post(f"{shared.lab_url}/lab/inject", json={"delayMs": 1}, timeout=60)


def test_shared_skips(shared):
    shared.lose_response("Put", "a")


def test_shared_passes(shared):
    assert shared.server == "etcd"
