# The typical work of app_test.go with redis-rb.
require "json"
require "redis"
require "securerandom"
require_relative "serve"

SETUP = JSON.parse(ARGV[0])
URLS = SETUP["nodes"].map { |node| "redis://#{node}/#{SETUP["database"]}" }
REDIS =
  if SETUP["sentinel"]
    Redis.new(url: "redis://mymaster", sentinels: SETUP["nodes"].map { |node| %i[host port].zip(node.split(":")).to_h })
  elsif SETUP["cluster"]
    Redis.new(cluster: URLS, replica: SETUP["replicas"])
  else
    Redis.new(url: URLS[0], reconnect_attempts: 3)
  end
REDIS.client(:setname, SETUP["name"])
SCANNED = SETUP["replicas"] ? Redis.new(cluster: URLS) : REDIS # with replicas it would scan only nodes that lead nothing

module App
  module_function

  def save(key, data, lifetime) = REDIS.set(key, data, px: lifetime)

  def load(key, lifetime) = REDIS.getex(key, px: lifetime)

  def fetch(key, lifetime, computed)
    REDIS.get(key) || computed.tap { REDIS.set(key, computed, px: lifetime) }
  end

  def lock(key, lifetime)
    token = SecureRandom.uuid
    token if REDIS.set(key, token, px: lifetime, nx: true)
  end

  def unlock(key, token) = REDIS.call(:delex, key, :ifeq, token) == 1

  def allow(key, limit, window)
    _, count = REDIS.multi do |tx|
      tx.set(key, 0, px: window, nx: true)
      tx.incr(key)
    end
    count <= limit
  end

  # A cluster's client has no pipelines over several nodes.
  def count(*keys)
    return keys.map { |key| REDIS.incr(key) } if SETUP["cluster"]

    REDIS.pipelined { |pipeline| keys.each { |key| pipeline.incr(key) } }
  end

  def find(prefix) = SCANNED.scan_each(match: "#{prefix}*").to_a
end

serve(App)
