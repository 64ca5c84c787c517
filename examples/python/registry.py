"""A service registry on etcd. A name has one owner until that owner's lease expires."""

import time
from collections.abc import Callable, Sequence
from typing import TypeVar
from urllib.parse import urlsplit

from etcd3gw.client import Etcd3Client
from etcd3gw.exceptions import Etcd3Exception
from etcd3gw.lease import Lease
from requests import RequestException

TTL_SECONDS = 10

T = TypeVar("T")


class NameTakenError(Exception):
    """Another service has the name."""


class UnavailableError(Exception):
    """No member has responded in time."""


class Registry:
    """Tries the members in turn, because an etcd3gw client knows only one."""

    def __init__(self, endpoints: Sequence[str], timeout: float = 60) -> None:
        self._timeout = timeout
        self._clients = [
            Etcd3Client(url.hostname or "", url.port or 2379, timeout=min(timeout, 10))
            for url in map(urlsplit, endpoints)
        ]

    def register(self, name: str, address: str) -> Lease:
        """Publish `address` under `name`. The caller must refresh the lease."""
        key = f"services/{name}"
        lease = self._retry(lambda client: client.lease(TTL_SECONDS))
        if self._retry(lambda client: client.create(key, address, lease)):
            return lease
        # An earlier attempt may have succeeded without a response.
        if not self._retry(lambda client: Lease(lease.id, client).keys()):
            raise NameTakenError(name)
        return lease

    def lookup(self, name: str) -> str | None:
        """Return the address of `name`, if it has one."""
        values = self._retry(lambda client: client.get(f"services/{name}"))
        return values[0].decode() if values else None

    def _retry(self, request: Callable[[Etcd3Client], T]) -> T:
        deadline = time.monotonic() + self._timeout
        while True:
            for client in self._clients:
                try:
                    return request(client)
                except (Etcd3Exception, RequestException) as error:
                    if time.monotonic() > deadline:
                        raise UnavailableError from error
            time.sleep(0.1)
