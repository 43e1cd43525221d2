# A Sidekiq producer and worker. See program in workload_test.go.
Redis.silence_deprecations = true # this Sidekiq is older than that client
Sidekiq.logger.level = Logger::ERROR

class Job
  include Sidekiq::Worker

  def perform(number)
    $stdout.syswrite("done #{number}\n")
  end
end

Sidekiq.on(:startup) do
  Thread.new do
    1.step do |number|
      sleep 0.1
      Job.perform_async(number)
      $stdout.syswrite("acknowledged #{number}\n")
    rescue StandardError => e
      $stdout.syswrite("error #{e.message}\n")
    end
  end
end
