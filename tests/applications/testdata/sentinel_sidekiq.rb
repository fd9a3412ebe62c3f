# Enqueues each number twice through Sentinel: for a worker, and in a queue that nobody reads.
require "sidekiq"

$stdout.sync = true
Redis.silence_deprecations = true
sentinels = ENV["SENTINELS"].split(",").map { |addr| %i[host port].zip(addr.split(":")).to_h }
redis = { url: "redis://mymaster", sentinels: sentinels, role: :master, network_timeout: 1 }
Sidekiq.configure_client { |config| config.redis = redis }
Sidekiq.configure_server { |config| config.redis = redis }
Sidekiq.logger.level = :warn

class Report
  include Sidekiq::Worker

  def perform(n) = puts(n)
end

if $PROGRAM_NAME == __FILE__
  0.step do |n|
    begin
      Report.set(queue: "kept").perform_async(n)
      puts n
      Report.perform_async(n)
    rescue Redis::BaseError, Errno::ECONNRESET => e # redis-rb 4 does not wrap a reset during connect
      warn e.inspect
    end
    sleep 0.02
  end
end
