# Sidekiq: one process with inFlight threads. See queues_test.go for what a program does.
require "json"
require "sidekiq"

Redis.silence_deprecations = true # this Sidekiq is older than that client

SETUP = JSON.parse(ENV["SETUP"] || ARGV[0])
sentinels = SETUP["sentinels"]&.map { |s| { host: s["host"], port: s["port"] } }
server = sentinels ? "mymaster" : "#{SETUP["host"]}:#{SETUP["port"]}"
Sidekiq.redis = { url: "redis://#{server}/#{SETUP["database"]}", sentinels: sentinels, size: SETUP["inFlight"] + 5 }.compact
Sidekiq.logger = Sidekiq::Logger.new($stderr, level: Logger::ERROR)

def report(event, what)
  $stdout.syswrite("#{JSON.generate(event: event, id: what.to_s)}\n")
end

def add_one(to)
  report("added", SendMail.perform_async(to))
rescue StandardError => e
  report("error", e.message)
  sleep 0.05
  retry
end

class SendMail
  include Sidekiq::Worker
  sidekiq_options queue: SETUP["queue"]

  def perform(to)
    report("done", jid)
    add_one(to)
  end
end

if Sidekiq.server?
  Sidekiq.error_handlers << ->(error, _) { report("error", error.message) }
elsif SETUP["inFlight"].zero?
  add_one("alice@example.com")
else
  exec({ "SETUP" => ARGV[0] }, "sidekiq", "--require", "./sidekiq_queue.rb", "--queue", SETUP["queue"], "--concurrency", SETUP["inFlight"].to_s, "--environment", "none")
end
