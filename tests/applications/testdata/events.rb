# The redis-rb programs of TestEvents. shop_test.go describes their roles and their output.
require "json"
require "redis"
require "securerandom"

$stdout.sync = true

def connect = Redis.new(url: ENV["REDIS"])

def persist
  yield
rescue Redis::BaseError, RedisClient::Error => e
  timed_out = e.message.match?(/Waited|timed out|\A \(rediss:/) # a handshake that times out has only the URL as its message
  puts "#{timed_out ? "timeout" : "error"} #{e.class}: #{e.message}"
  sleep 0.2
  retry
end

def update(redis, key)
  persist do
    loop do
      break if redis.watch(key) do
        value = yield redis.get(key)
        redis.multi { |transaction| transaction.set(key, value) }
      end
    end
  end
end

def take_orders(redis)
  n = 0
  until File.exist?("commit")
    if File.exist?("pause")
      puts "paused"
    else
      n += 1
      persist { redis.set("ruby:order:#{n}", "pending") }
      update(redis, "ruby:order:#{n}") { "paid" }
      # Sidekiq 6 cannot be loaded together with redis-rb 5.
      persist { redis.lpush("queue:default", { class: "Job", args: [n], jid: SecureRandom.hex(12), queue: "default" }.to_json) }
      puts "ordered #{n}"
    end
    sleep 0.3
  end
end

case ARGV[0]
when "transaction"
  update(connect, "ruby:balance") do |balance|
    take_orders(connect)
    balance.to_i - 30
  end
  puts "committed"
  sleep
when "subscriber"
  connect.subscribe("news") do |on|
    on.subscribe { puts "subscribed" }
    on.message { |_, n| puts "message #{n}" }
  end
end
