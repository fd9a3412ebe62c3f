"""Jobs of Celery that run once more when a worker dies with them."""
import os
import time

from celery import Celery

import jobs

app = Celery("celery_jobs", broker=os.environ["REDIS"] + "/0", backend=os.environ["REDIS"] + "/1")
app.conf.task_acks_late = True
app.conf.worker_prefetch_multiplier = 1
app.conf.broker_transport_options = {"visibility_timeout": 3}


@app.task
def square(n):
    return jobs.work(n)


@app.task
def total(numbers):
    jobs.append("summing", len(numbers))
    while not os.path.exists("failed-over"):
        time.sleep(0.01)
    return sum(numbers)
