// tests/service/tagged_entries.hpp – many entries with one tag, beside the service's rows. Not thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <thread>

#include <geolru/cache.hpp>

#include "tests/service/database.hpp"

namespace geolru::service {

class TaggedEntries {
 public:
  TaggedEntries(Cache& cache, Database& database) : cache_{cache}, database_{database} {}

  /// Also sets a bystander with another tag, which the erase must spare.
  void set(unsigned count) {
    database_.tagged_entries = count;
    cache_.set("bystander", "v", {.tags = {"another"}});
    for (std::size_t i = 0; i < count; ++i) cache_.set(key_of(i), "v", {.tags = {"catalogue"}});
  }

  void erase() {
    database_.tag_erased_at = now_ms();
    cache_.erase_tag("catalogue");
  }

  [[nodiscard]] Answer count() const {
    std::uint64_t tagged = 0;
    for (std::size_t i = 0; i < database_.tagged_entries; ++i) tagged += cache_.contains(key_of(i)) ? 1 : 0;
    return {{"tagged", tagged}, {"has_bystander", cache_.contains("bystander")}};
  }

  /// Waits until this node misses one of the entries, and then counts the others.
  [[nodiscard]] Answer await_erase() const {
    while (cache_.contains(key_of(0))) std::this_thread::sleep_for(std::chrono::milliseconds{1});
    const std::uint64_t after_ms = now_ms() - database_.tag_erased_at;
    const bool was_at_once = !cache_.contains(key_of(database_.tagged_entries - 1));
    // Counting is slow, and would take the processor from the nodes that have yet to apply the erase.
    std::this_thread::sleep_for(std::chrono::milliseconds{500});
    Answer answer = count();
    answer.emplace_back("was_at_once", was_at_once);
    answer.emplace_back("after_ms", after_ms);
    return answer;
  }

 private:
  static std::string key_of(std::size_t index) { return "product:" + std::to_string(index); }

  Cache& cache_;
  Database& database_;
};

}  // namespace geolru::service
