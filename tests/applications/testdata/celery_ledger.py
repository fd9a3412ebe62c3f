"""The job and the producer of restarts_test.go."""
import os
import socket

from celery import Celery
from kombu.exceptions import OperationalError
from redis import RedisError

app = Celery("celery_ledger", broker=os.environ["REDIS"])
app.conf.task_acks_late = True


@app.task(name="job")
def job(number, payload):
    with open("done", "a") as f:
        f.write(f"{number}-{len(payload)}\n")


if __name__ == "__main__":
    control = socket.create_connection(("127.0.0.1", int(os.environ["CONTROL"])))
    for line in control.makefile():
        number, size = map(int, line.split())
        try:
            job.apply_async((number, "." * size), task_id=f"job-{number}-{size}")
            control.sendall(b"true\n")
        except (OperationalError, RedisError) as e:
            print(e)
            control.sendall(b"false\n")
