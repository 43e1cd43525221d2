# See backlogs_test.go for what a program does.
require "json"
require "sidekiq/api"

Redis.silence_deprecations = true # this Sidekiq is older than that client

setup = JSON.parse(ARGV[0])
Sidekiq.redis = { url: "redis://#{setup["host"]}:#{setup["port"]}", network_timeout: 60 }
queue = Sidekiq::Queue.new(setup["queue"])

{
  "each" => -> { puts queue.map(&:jid).uniq.size },
  "retry_all" => -> { Sidekiq::RetrySet.new.retry_all },
  "clear" => -> { queue.clear },
  "clear retries" => -> { Sidekiq::RetrySet.new.clear },
  "kill" => -> { Sidekiq::DeadSet.new.kill("{}", notify_failure: false) } # removes the dead jobs that are too old
}.fetch(setup["operation"]).call
