# The Rails application of frameworks_test.go, which describes its routes. manual.rb has the manual's settings.
require "rails"
require "action_controller/railtie"
require "active_job/railtie"
require "redis-actionpack"
require "sidekiq"

Redis.silence_deprecations = true

class Shop < Rails::Application
  config.load_defaults 6.1
  config.root = __dir__
  config.eager_load = false
  config.secret_key_base = "test"
  config.logger = Logger.new($stderr, level: :warn)
  config.log_level = :warn
  eval File.read("manual.rb")
end
Shop.initialize!
Shop.routes.draw { %w[login user enqueue fill has clear lock].each { |action| get action, controller: "shop" } }

# The cache store hides errors, but the test must see them.
def (Rails.cache).failsafe(*, **) = yield

class Job < ActiveJob::Base
  queue_as ENV["APP"]

  def perform(n)
    File.write("held", "#{n}\n", mode: "a") if File.exist?("hold")
    sleep 0.01 while File.exist?("hold")
    File.write("done", "#{n}\n", mode: "a")
  end
end

class ShopController < ActionController::Base
  def login = render(plain: session[:user] = params[:n])
  def user = render(plain: session[:user].to_s)
  def enqueue = render(plain: Job.perform_later(params[:n]).job_id)
  def has = render(plain: Rails.cache.exist?("#{params[:n]}:0"))
  def clear = render(plain: Rails.cache.clear)
  def lock = render(plain: Sidekiq.redis { |redis| redis.set("lock:#{params[:n]}", "owner", nx: true, ex: 3600) })

  def fill
    32.times { |i| Rails.cache.write("#{params[:n]}:#{i}", Random.bytes(15_000), expires_in: 1.hour) }
    head :ok
  end
end

# Errors reach the block below instead of becoming Rails' error page.
Shop.env_config["action_dispatch.show_exceptions"] = false

if $PROGRAM_NAME == __FILE__
  app = lambda do |env|
    Shop.call(env)
  rescue Redis::BaseConnectionError, OpenSSL::SSL::SSLError => error
    [503, {}, [error.inspect]]
  rescue => error
    [500, {}, [error.full_message]]
  end
  Rack::Handler::WEBrick.run(app, Host: "127.0.0.1", Port: ENV["PORT"], AccessLog: [])
end
