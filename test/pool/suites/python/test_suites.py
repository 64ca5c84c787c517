"""Tests that must pass, in this order."""

import os
import socket

import pytest

pytestmark = pytest.mark.kvorum(tls=True, members=3)


@pytest.fixture(scope="module")
def shared(start_cluster):
    with start_cluster(members=1) as cluster:
        cluster.proxy("of-suite")
        yield cluster


def test_first_test_changes_the_environment(request, monkeypatch, tmp_path):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("PATH", "")
    monkeypatch.setenv("NODE_OPTIONS", "--invalid")
    socket.setdefaulttimeout(0.001)
    request.getfixturevalue("shared").leader()
    socket.setdefaulttimeout(None)
    assert list(tmp_path.iterdir()) == []


def test_suite_keeps_its_cluster(shared):
    assert shared.lab("GET", "proxies")["proxies"][1]["name"] == "of-suite"
    shared.proxy("of-suite").reset()


@pytest.mark.kvorum({"members": 1})
def test_markers_are_merged_and_a_forked_child_keeps_no_loan(cluster):
    assert (len(cluster.endpoints), bool(cluster.tls)) == (1, True)
    # The child lives until pytest exits. The pool's limit leaves no spare cluster.
    reader, writer = os.pipe()
    if os.fork() == 0:
        os.close(writer)
        os.read(reader, 1)
        os._exit(0)


@pytest.mark.kvorum(members=2)
@pytest.mark.parametrize(
    "count", [pytest.param(1, marks=pytest.mark.kvorum(members=1))]
)
def test_marker_of_a_parameter_wins(cluster, count):
    assert len(cluster.endpoints) == count
