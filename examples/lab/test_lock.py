# test_lock.py: kvorum exec --lab -- python3 -m unittest test_lock
import os
import unittest
from urllib.parse import urlparse

import etcd3
import requests

lab = os.environ['KVORUM_LAB'] + '/lab'


class LockTest(unittest.TestCase):
    def test_the_leader_dies_while_i_hold_the_lock(self):
        before = requests.get(f'{lab}/leader').json()
        members = requests.get(f'{lab}/state').json()['members']
        follower = urlparse(next(m['endpoint'] for m in members if m['name'] != before['leader']))
        client = etcd3.client(host=follower.hostname, port=follower.port)

        with client.lock('jobs', ttl=60) as lock:
            requests.post(f'{lab}/kill', json={'member': before['leader']}).raise_for_status()
            requests.get(f'{lab}/leader', params={'after': before['term']}).raise_for_status()
            self.assertTrue(lock.is_acquired())
