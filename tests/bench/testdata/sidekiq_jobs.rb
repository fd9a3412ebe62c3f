# Adds jobs to five queues without hash tags while Sidekiq completes them, and prints the jobs per second.
# Environment: REDIS (host:port), JOBS and CONCURRENCY.
require "sidekiq"

JOBS = Integer(ENV["JOBS"])
CONCURRENCY = Integer(ENV["CONCURRENCY"])
QUEUES = %w[critical default mailers reports low].freeze
COMPLETED = Thread::Queue.new

class Job
  include Sidekiq::Worker

  def perform(n)
    COMPLETED << n
  end
end

def complete(jobs)
  CONCURRENCY.times do |first|
    Thread.new { first.step(jobs - 1, CONCURRENCY) { |n| Job.set(queue: QUEUES.sample).perform_async(n) } }
  end
  jobs.times { COMPLETED.pop }
end

def measure
  complete(CONCURRENCY) # waits for the workers to start
  start = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  complete(JOBS)
  $stdout.syswrite(JOBS / (Process.clock_gettime(Process::CLOCK_MONOTONIC) - start))
  exit!(0)
end

Thread.abort_on_exception = true
Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
Sidekiq.logger = Sidekiq::Logger.new($stderr, level: :warn)
Sidekiq.configure_server do |config|
  config.redis = { url: "redis://#{ENV["REDIS"]}", size: 2 * CONCURRENCY + 5 }
  config.options.merge!(concurrency: CONCURRENCY, queues: QUEUES, strict: true)
  config.error_handlers << ->(*) { exit!(1) }
  config.on(:startup) { Thread.new { measure } }
end
