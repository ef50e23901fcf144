# Drives Rails' RedisCacheStore. See ../test_clients.py.
begin
  require 'logger'
  require 'active_support'
  require 'active_support/cache'
  require 'active_support/core_ext/numeric/time'
  require 'redis'
rescue LoadError
  exit 77
end

def eventually(expected)
  deadline = Time.now + 60
  until (got = yield) == expected
    raise "expected #{expected.inspect}, got #{got.inspect}" if Time.now > deadline

    sleep 0.02
  end
end

def check(got, expected)
  raise "expected #{expected.inspect}, got #{got.inspect}" unless got == expected
end

here, there = ARGV[1, 2].map do |port|
  ActiveSupport::Cache.lookup_store(:redis_cache_store, url: "redis://127.0.0.1:#{port}/0", namespace: 'app',
                                                        read_timeout: 60)
end
plain = Redis.new(url: "redis://127.0.0.1:#{ARGV[2]}/0", timeout: 60)

here.write('brief', 1, expires_in: 0.2)
here.write('a', { user: 1 })
here.write_multi({ 'b' => 2, 'c' => 3 })
eventually({ 'a' => { user: 1 }, 'b' => 2, 'c' => 3 }) { there.read_multi('a', 'b', 'c') }
eventually(nil) { plain.get('app:brief') }
check(there.fetch('a') { raise 'a miss' }, { user: 1 })
check(there.write('a', 5, unless_exist: true) ? true : false, false)
check([there.increment('n', 1, expires_in: 1000), there.increment('n', 1, expires_in: 5)], [1, 2])
check(plain.ttl('app:n').between?(900, 1000), true)
check(plain.pipelined { |batch| 2.times { batch.incr('m') } }, [1, 2])

puts 'kill'
$stdout.flush
$stdin.gets
eventually({ user: 1 }) { there.read('a') } # The store reports the lost connection as a miss.
there.clear
eventually(nil) { here.read('a') }
puts 'done'
