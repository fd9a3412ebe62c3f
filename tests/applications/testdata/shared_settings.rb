# The Rails settings of shared_test.go, which has one URL for the state and one for the cache.
state, cache = %w[STATE_URL CACHE_URL].map { |name| { url: ENV[name], ssl_params: { ca_file: ENV["REDIS_CA"] } } }
config.cache_store = :redis_cache_store, cache
config.session_store :redis_store, servers: [state], expire_after: 2.weeks
config.active_job.queue_adapter = :sidekiq
Sidekiq.configure_client { |sidekiq| sidekiq.redis = state }
Sidekiq.configure_server { |sidekiq| sidekiq.redis = state }
