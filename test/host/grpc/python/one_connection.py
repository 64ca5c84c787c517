"""Runs thousands of calls on one connection of gRPC's C core (used by Python, C++, C#, Ruby and PHP).

    one_connection.py HOST:PORT     prints the outcomes of the calls and of a concurrent watch

Each call is a watch stream without a request, so it stays open until the client cancels it.
"""
import asyncio
import collections
import sys

import grpc

CALLS = 12_000
DEADLINES = 2_000
CANCELS = 2_000


def outcome_of(code):
    """A real etcd has several codes for a watch whose deadline has passed."""
    return 'lost' if code is grpc.StatusCode.UNAVAILABLE else 'given up'


async def waits(begin):
    """Starts all calls at once, then cancels them."""
    calls = [begin() for _ in range(CALLS)]
    await asyncio.gather(*(call.wait_for_connection() for call in calls))
    outcomes = collections.Counter('ended' if call.done() else 'waits' for call in calls)
    for call in calls:
        call.cancel()
    return outcomes


async def deadlines(begin):
    """Lets many deadlines expire at the same time, twice."""
    outcomes = collections.Counter()
    for _ in range(2):
        calls = [begin(timeout=1) for _ in range(DEADLINES)]
        outcomes.update([outcome_of(await call.code()) for call in calls])
    return outcomes


async def cancelled(begin):
    """Cancels each call immediately: some before their headers are sent, some after."""
    outcomes = collections.Counter()
    for at in range(CANCELS):
        call = begin()
        for _ in range(at % 4):
            await asyncio.sleep(0)
        call.cancel()
        outcomes.update([outcome_of(await call.code())])
    return outcomes


async def main(target):
    async with grpc.aio.insecure_channel(target) as channel:
        begin = channel.stream_stream('/etcdserverpb.Watch/Watch')
        watch = begin()
        await watch.write(b'\x0a\x03\x0a\x01w')  # of the key w
        await watch.read()
        for step in waits, deadlines, cancelled:
            outcomes = await step(begin)
            await channel.unary_unary('/etcdserverpb.KV/Put')(b'\x0a\x01w')
            try:
                seen = 'sees' if b'w' in await watch.read() else 'misses the event'
            except grpc.RpcError as error:
                seen = f'{error.code().name}: {error.details()}'
            print(step.__name__, dict(sorted(outcomes.items())), 'the watch', seen, flush=True)


asyncio.run(main(sys.argv[1]))
