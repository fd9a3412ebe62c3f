"""The Django application of frameworks_test.go, which describes its routes. manual.py has the manual's settings."""
import os
import traceback
from wsgiref.simple_server import WSGIRequestHandler, make_server

import redis
from celery import Celery
from django.conf import settings
from django.core.cache import cache, caches
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
from kombu.exceptions import OperationalError

import jobs
import manual

settings.configure(
    SECRET_KEY="test",
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    DEBUG_PROPAGATE_EXCEPTIONS=True,
    **{name: value for name, value in vars(manual).items() if name.isupper()},
)
site = get_wsgi_application()

app = Celery("django_app")
app.config_from_object("django.conf:settings", namespace="CELERY")
job = app.task(name="job", queue=os.environ["APP"])(jobs.work)


def user(request, n):
    # Django hides a failed read of the session, which the test must not mistake for a lost session.
    key = request.session.session_key
    if "user" not in request.session and request.session.exists(key):
        raise redis.ConnectionError("the session could not be read")
    return request.session.get("user", "")


actions = {
    "login": lambda request, n: request.session.update({"user": n}),
    "user": user,
    "enqueue": lambda request, n: job.delay(int(n)),
    "fill": lambda request, n: cache.set_many({f"{n}:{i}": os.urandom(15000) for i in range(32)}, 3600),
    "has": lambda request, n: f"{n}:0" in cache,
    "clear": lambda request, n: cache.clear(),
    "lock": lambda request, n: caches["state"].lock(f"lock:{n}", timeout=3600).acquire(blocking=False),
}
urlpatterns = [path("<action>", lambda request, action: HttpResponse(str(actions[action](request, request.GET["n"])).lower()))]


def serve(environ, start_response):
    try:
        return site(environ, start_response)
    except Exception as error:
        disconnected = isinstance(error, (redis.ConnectionError, redis.TimeoutError, OperationalError))
        start_response("503 Unavailable" if disconnected else "500 Error", [])
        return [traceback.format_exc().encode()]


if __name__ == "__main__":
    WSGIRequestHandler.log_message = lambda *args: None
    make_server("127.0.0.1", int(os.environ["PORT"]), serve).serve_forever()
