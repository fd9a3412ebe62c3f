# The application of readme_test.go. sentinel.rb is the example in docs/develop/frameworks.md.
require "sidekiq"

redis = eval(File.read(File.join(__dir__, "sentinel.rb")))
Sidekiq.configure_client { |config| config.redis = redis }
Sidekiq.configure_server { |config| config.redis = redis }

Redis.silence_deprecations = true

class Job
  include Sidekiq::Worker

  def perform(n)
    if File.exist?("hold")
      File.write("held", "#{n}\n", mode: "a")
      sleep 0.01 while File.exist?("hold")
    end
    sleep 0.05 unless File.exist?("stop")
    File.write("done", "#{n}\n", mode: "a")
  end
end

# retrying repeats a block that a failover interrupts. Any other error, such as OOM, ends the program.
def retrying(&block)
  deadline = Time.now + 60
  begin
    Sidekiq.redis(&block)
  rescue Redis::BaseConnectionError, OpenSSL::SSL::SSLError
    raise if Time.now > deadline
    sleep 0.1
    retry
  end
end

# in_cache runs a pipeline in the README's cache database, and returns its last reply.
def in_cache
  replies = retrying do |r|
    r.pipelined do |p|
      p.call("SELECT", 1)
      yield p
      p.call("SELECT", 0)
    end
  end
  replies[-2]
end

def browse(round)
  in_cache { |p| 16.times { |i| p.set("page:#{round}:#{i}", "." * 16_384, ex: 3600) } }
end

if $PROGRAM_NAME == __FILE__
  count = ARGV[0].to_i
  locks = Array.new(100) { |n| "lock:#{n}" }
  Sidekiq::Client.push_bulk("class" => Job, "args" => Array.new(count) { |n| [n] })
  Sidekiq.redis { |r| locks.each { |lock| r.set(lock, "owner", nx: true, px: 3_600_000) } }
  384.times { |n| browse("first#{n}") } # 96 MiB
  abort "nothing was evicted" if in_cache(&:dbsize) >= 384 * 16
  0.step do |round|
    break if File.exist?("stop")
    browse(round)
    retrying { Job.perform_async(count) }
    count += 1
    File.write("done", "#{round}\n", mode: "a")
    sleep 0.1
  end
  held = retrying { |r| r.mget(locks) }.count("owner")
  abort "only #{held} of #{locks.size} locks remain" if held != locks.size
  puts count
end
