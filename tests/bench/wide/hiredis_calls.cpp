// The works on a Valkey server, through hiredis. Commands that need no earlier reply share a round trip.
#include <algorithm>
#include <memory>
#include <stdexcept>

#include <hiredis/hiredis.h>

#include "tests/bench/wide/calls.hpp"

namespace wide {
namespace {

using Words = std::vector<std::string_view>;
using Reply = std::unique_ptr<redisReply, void (*)(void*)>;

bool has_value(const redisReply* reply) { return reply->type != REDIS_REPLY_NIL; }

class HiredisCalls {
 public:
  HiredisCalls(std::string value, int port)
      : value_{std::move(value)}, connection_{redisConnect("127.0.0.1", port), redisFree} {
    if (!connection_ || connection_->err) throw std::runtime_error{"Valkey does not accept the connection"};
  }

  Calls all() {
    const auto get = [this](Key key) { return has_value(ask({"GET", key}).get()); };
    const auto overwrite = [this](Key key) { return set(key, value_); };
    const auto set_and_wait = [this](Key key) { return set_replicated(key); };
    return {
        peer("read", get),
        peer("copy", get),
        peer("contains", [this](Key key) { return ask({"EXISTS", key})->integer == 1; }),
        peer("ttl", [this](Key key) { return ask({"PTTL", key})->integer > 0; }),
        peer("expire", [this](Key key) { return ask({"PEXPIRE", key, ttl_})->integer == 1; }),
        peer("set", overwrite),
        peer("overwrite", overwrite),
        peer("wait", set_and_wait),
        peer("confirm", set_and_wait),
        peer("add", [this](Key key) { return has_value(ask({"SET", key, value_, "PX", ttl_, "NX"}).get()); }),
        peer("load", [this, get](Key key) { return !get(key) && set(key, value_); }),
        peer("update", [this](Key key) { return rewrite(key); }),
        peer("erase", [this](Key key) { return ask({"DEL", key})->integer == 1; }),
        peer("take", [this](Key key) { return has_value(ask({"GETDEL", key}).get()); }),
        peer("increment", [this](Key key) { return ask({"INCR", key})->integer > 0; }),
        peer("count", [this](Key key) { return count(key); }),
        peer("read_many", [this](Keys keys) { return keys.size() - missed_of(keys).size(); }),
        peer("set_many", [this](Keys keys) { return set_many(keys); }),
        peer("load_many", [this](Keys keys) { return set_many(missed_of(keys)); }),
        peer("erase_many", [this](Keys keys) { return ask_for_all("DEL", keys)->integer; }),
    };
  }

 private:
  bool set(Key key, std::string_view value) { return has_value(ask({"SET", key, value, "PX", ttl_}).get()); }

  bool set_replicated(Key key) {
    send({"SET", key, value_, "PX", ttl_});
    send({"WAIT", "1", std::to_string(patience.count())});
    receive();
    return receive()->integer == 1;
  }

  bool rewrite(Key key) {
    const Reply held = ask({"GET", key});
    return has_value(held.get()) && set(key, {held->str, held->len});
  }

  bool count(Key key) {
    send({"INCR", key});
    send({"PEXPIRE", key, ttl_, "NX"});
    const bool has_counted = receive()->integer > 0;
    receive();
    return has_counted;
  }

  std::size_t set_many(Keys keys) {
    for (const Key key : keys) send({"SET", key, value_, "PX", ttl_});
    return std::ranges::count_if(keys, [this](Key) { return has_value(receive().get()); });
  }

  std::vector<Key> missed_of(Keys keys) {
    const Reply values = ask_for_all("MGET", keys);
    std::vector<Key> missed;
    for (std::size_t i = 0; i < keys.size(); ++i)
      if (!has_value(values->element[i])) missed.push_back(keys[i]);
    return missed;
  }

  Reply ask_for_all(std::string_view command, Keys keys) {
    Words words{command};
    words.append_range(keys);
    return ask(words);
  }

  Reply ask(const Words& words) {
    send(words);
    return receive();
  }

  void send(const Words& words) {
    starts_.clear();
    sizes_.clear();
    for (const std::string_view word : words) {
      starts_.push_back(word.data());
      sizes_.push_back(word.size());
    }
    redisAppendCommandArgv(connection_.get(), static_cast<int>(words.size()), starts_.data(), sizes_.data());
  }

  Reply receive() {
    void* received = nullptr;
    if (redisGetReply(connection_.get(), &received) != REDIS_OK)
      throw std::runtime_error{connection_->errstr};
    Reply reply{static_cast<redisReply*>(received), freeReplyObject};
    if (reply->type == REDIS_REPLY_ERROR) throw std::runtime_error{reply->str};
    return reply;
  }

  std::string value_;
  std::string ttl_ = std::to_string(lifetime.count());
  std::unique_ptr<redisContext, void (*)(redisContext*)> connection_;
  std::vector<const char*> starts_;
  std::vector<std::size_t> sizes_;
};

}  // namespace

void serve_hiredis(const std::string& value, int port) { serve(HiredisCalls{value, port}.all()); }

}  // namespace wide
