apiVersion: v2
name: cached
description: A cluster of cached, an in-memory cache that speaks the Redis protocol
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
home: https://github.com/cachedserver/cached
