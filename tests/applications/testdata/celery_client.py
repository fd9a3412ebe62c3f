"""Has 200 squares computed, and the sum of 20 more by a chord; prints both sums."""
import os
import time

import redis
from celery import chord

from celery_jobs import square, total


def value(result):
    """Celery retries its pub/sub commands after a disconnect, but not the GET of a result."""
    for _ in range(50 if os.environ["CONNECTIONS_CUT"] == "true" else 0):
        try:
            return result.get(timeout=90)
        except redis.ConnectionError:
            time.sleep(0.1)
    return result.get(timeout=90)


squares = [square.delay(n) for n in range(200)]
chorded = chord(square.s(n) for n in range(200, 220))(total.s())
print(sum(map(value, squares)), value(chorded))
