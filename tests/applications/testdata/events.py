"""The redis-py programs of TestEvents. shop_test.go describes their roles and their output."""
import os
import sys
import time

import redis


def connect():
    return redis.from_url(os.environ["REDIS"], decode_responses=sys.argv[1] == "subscriber")


def persist(action):
    while True:
        try:
            return action()
        except redis.RedisError as e:
            print("error", repr(e))
            time.sleep(0.2)


def update(client, key, change):
    def attempt(pipe):
        value = change(pipe.get(key))
        pipe.multi()
        pipe.set(key, value)

    persist(lambda: client.transaction(attempt, key))


def take_orders(client):
    import rq

    queue, n = rq.Queue(connection=client), 0
    while not os.path.exists("commit"):
        if os.path.exists("pause"):
            print("paused")
        else:
            n += 1
            persist(lambda: client.set(f"python:order:{n}", "pending"))
            update(client, f"python:order:{n}", lambda _: "paid")
            persist(lambda: queue.enqueue("jobs.work", n))
            print("ordered", n)
        time.sleep(0.3)


def withdraw(balance):
    take_orders(connect())
    return int(balance) - 30


if sys.argv[1] == "transaction":
    update(connect(), "python:balance", withdraw)
    print("committed")
    time.sleep(3600)
else:
    subscription = connect().pubsub()
    subscription.subscribe("news")
    for m in subscription.listen():
        print("subscribed" if m["type"] == "subscribe" else f"message {m['data']}")
