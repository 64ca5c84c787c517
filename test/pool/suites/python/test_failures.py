"""A test for each way to fail. Each puts its name first."""

import os
import signal

import pytest
from test_first import connect

pytestmark = pytest.mark.kvorum(members=1)


@pytest.fixture
def failing_teardown(cluster):
    yield
    connect(cluster.endpoints[0]).put("teardown", "")
    raise RuntimeError("on purpose")


@pytest.fixture(scope="module")
def shared(start_cluster):
    with start_cluster(members=1) as cluster:
        yield cluster


def test_kills_the_only_member(cluster):
    connect(cluster.endpoints[0]).put("call", "")
    cluster.kill_leader()


def test_teardown(failing_teardown):
    pass


def test_suite(shared):
    connect(shared.endpoints[0]).put("suite", "")
    shared.lab("POST", "kill", member="m9")


@pytest.mark.kvorum(membrs=1)
def test_invalid_option(cluster):
    pass


def test_is_killed(cluster):
    connect(cluster.endpoints[0]).put("killed", "")
    # The child outlives pytest until the pool has exited.
    if os.fork() == 0:
        try:
            cluster.lab("GET", "leader?after=99&timeoutMs=600000")
        finally:
            os._exit(0)
    os.kill(os.getpid(), signal.SIGKILL)
