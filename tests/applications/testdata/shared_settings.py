"""The Django settings of shared_test.go, which has one URL for the state and one for the cache."""
import os

state, cache = os.environ["STATE_URL"], os.environ["CACHE_URL"]
tls = {"ssl_ca_certs": os.environ["REDIS_CA"], "ssl_cert_reqs": "required"} if state.startswith("rediss:") else {}
backend = {"BACKEND": "django_redis.cache.RedisCache", "OPTIONS": {"SOCKET_TIMEOUT": 60, "CONNECTION_POOL_KWARGS": tls}}
CACHES = {"default": {**backend, "LOCATION": cache}, "state": {**backend, "LOCATION": state}}
SESSION_ENGINE = "django.contrib.sessions.backends.cache"
SESSION_CACHE_ALIAS = "state"
CELERY_BROKER_URL = state
CELERY_BROKER_USE_SSL = tls
