"""Enqueues each number twice through Sentinel: for a worker, and in a queue that nobody reads."""
import itertools
import os
import sys
import time

from celery import Celery

app = Celery("sentinel_celery", broker=";".join("sentinel://" + addr for addr in os.environ["SENTINELS"].split(",")))
timeouts = {"socket_timeout": 1, "socket_connect_timeout": 1}
app.conf.broker_transport_options = {"master_name": "mymaster", "sentinel_kwargs": timeouts, **timeouts}
app.conf.worker_redirect_stdouts = False


@app.task(name="report")
def report(n):
    print(n, flush=True)


if __name__ == "__main__":
    for n in itertools.count():
        try:
            report.apply_async((n,), queue="kept")
            print(n, flush=True)
            report.delay(n)
        except Exception as error:
            print(repr(error), file=sys.stderr)
        time.sleep(0.02)
