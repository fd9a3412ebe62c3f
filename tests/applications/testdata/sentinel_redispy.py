"""Appends numbers to a list through Sentinel, and prints each number that was acknowledged."""
import itertools
import os
import sys
import time

import redis

sentinels = [(host, int(port)) for host, port in (addr.split(":") for addr in os.environ["SENTINELS"].split(","))]
client = redis.Sentinel(sentinels, socket_timeout=1, socket_connect_timeout=1).master_for("mymaster")
for n in itertools.count():
    try:
        client.rpush("redis-py", n)
        print(n, flush=True)
    except redis.RedisError as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.02)
