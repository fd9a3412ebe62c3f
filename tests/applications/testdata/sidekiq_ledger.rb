# The job and the producer of restarts_test.go.
require "sidekiq"
require "socket"

Sidekiq.configure_client { |config| config.redis = { url: ENV["REDIS"] } }
Sidekiq.configure_server { |config| config.redis = { url: ENV["REDIS"] } }

class Job
  include Sidekiq::Worker

  def perform(id, payload)
    File.write("done", "#{id}-#{payload.size}\n", mode: "a")
  end
end

if ENV["CONTROL"]
  control = TCPSocket.new("127.0.0.1", ENV["CONTROL"])
  control.each_line do |line|
    id, size = line.split.map(&:to_i)
    Job.perform_async(id, "." * size)
    control.puts(true)
  rescue Redis::BaseError => e
    warn e
    control.puts(false)
  end
end
