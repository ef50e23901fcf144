#include "server/base/refused_commands.hpp"

#include <format>

#include "server/base/log.hpp"

namespace geolru::server {
namespace {

/// The commands of Redis that the server may lack, with a space on both sides of each name. They are those of COMMAND LIST
/// in Redis 7.0, and the later ones that a cache is likely to meet.
constexpr std::string_view names_in_redis =
    " acl asking bgrewriteaof bgsave bitcount bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop "
    "brpoplpush bzmpop bzpopmax bzpopmin client|getredir client|maint_notifications "
    "client|no-evict client|no-touch client|pause "
    "client|reply client|trackinginfo client|unblock client|unpause cluster command|docs "
    "command|getkeysandflags config|resetstat config|rewrite config|set debug delex digest dump failover "
    "fcall fcall_ro function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember "
    "georadiusbymember_ro geosearch geosearchstore getbit hexpire hexpireat hexpiretime hgetdel hgetex "
    "hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl lastsave latency lcs lindex linsert llen "
    "lmove lmpop lolwut lpop lpos lpush lpushx lrange lrem lset ltrim memory|doctor memory|malloc-stats "
    "memory|purge memory|stats migrate module monitor move msetex object pfadd pfcount pfdebug pfmerge "
    "pfselftest psubscribe psync publish pubsub punsubscribe readonly readwrite replconf replicaof "
    "restore restore-asking rpop rpoplpush rpush rpushx sadd save scard script|debug sdiff sdiffstore "
    "sentinel setbit shutdown sinter sintercard sinterstore sismember slaveof smembers smismember smove "
    "sort sort_ro spop spublish srandmember srem sscan ssubscribe substr sunion sunionstore sunsubscribe "
    "swapdb sync unwatch waitaof watch xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xinfo xlen "
    "xpending xrange xread xreadgroup xrevrange xsetid xtrim zadd zcard zcount zdiff zdiffstore zincrby "
    "zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex "
    "zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange "
    "zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore ";

}  // namespace

void RefusedCommands::add(std::string_view name) {
  if (const std::lock_guard lock{mutex_}; counts_[std::string{name}]++ != 0) return;
  const std::string what = name == other ? "a command that Redis does not have either"
                                         : std::format("{}, which this server lacks or has disabled", name);
  log(LogLevel::warning,
      std::format(
          "a client has sent {}; check whether it relies on that command. /status counts further ones",
          what));
}

void RefusedCommands::add_unknown(std::string_view name) {
  add(!name.contains(' ') && names_in_redis.contains(std::format(" {} ", name)) ? name : other);
}

}  // namespace geolru::server
