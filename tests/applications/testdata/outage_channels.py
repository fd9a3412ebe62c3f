"""Sends its argument to a channel. Without an argument, runs a job for each message."""
import asyncio
import os
import sys

from channels_redis.core import RedisChannelLayer
from redis.exceptions import ConnectionError

import jobs


async def main():
    layer = RedisChannelLayer(hosts=[os.environ["REDIS"]])
    if sys.argv[1:]:
        return await layer.send("numbers", {"n": int(sys.argv[1])})
    while True:
        try:
            jobs.work((await layer.receive("numbers"))["n"])
        except ConnectionError:
            await asyncio.sleep(0.1)


asyncio.run(main())
