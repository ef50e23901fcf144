// lib/observe/usage_book.hpp – turns the store's samples of calls into estimates by kind and by key.
// Thread-safe.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include <geolru/stats.hpp>

#include "crdt/store/store.hpp"

namespace geolru {

/// The reads of the kinds with one first word, since the cache started.
struct KindReads {
  std::string label;
  std::uint64_t hits = 0, misses = 0;
};

class UsageBook {
 public:
  explicit UsageBook(crdt::Store& store);

  [[nodiscard]] Usage usage(crdt::SteadyMs now);
  /// Ends with the label "other".
  [[nodiscard]] std::vector<KindReads> reads_by_label(crdt::SteadyMs now);

 private:
  using Sample = crdt::CallSamples::Sample;
  struct Tally {
    std::string name;  // Empty while only followers have used it, by its hash.
    std::array<std::uint64_t, crdt::CallSamples::types> current{}, previous{};

    [[nodiscard]] double calls(crdt::CallSamples::Type type) const {
      return static_cast<double>(current[type] + previous[type]);
    }
    [[nodiscard]] double reads() const {
      return calls(crdt::CallSamples::hit) + calls(crdt::CallSamples::miss);
    }
    [[nodiscard]] double all_calls() const { return reads() + calls(crdt::CallSamples::write); }
  };
  using Tallies = std::unordered_map<std::uint64_t, Tally>;

  void update(crdt::SteadyMs now) REQUIRES(mutex_);
  void count(const Sample& sample) REQUIRES(mutex_);
  [[nodiscard]] KindReads& label_of(std::string_view word, std::uint64_t key) REQUIRES(mutex_);
  [[nodiscard]] static std::vector<Tallies::const_iterator> most_frequent(const Tallies& tallies,
                                                                          std::size_t count);
  [[nodiscard]] static Tally& tally_of(Tallies& tallies, std::uint64_t id, std::size_t kept);

  crdt::Store& store_;
  crdt::Mutex mutex_;
  Tallies kinds_ GUARDED_BY(mutex_), keys_ GUARDED_BY(mutex_);
  // When the previous and the current period began.
  crdt::SteadyMs previous_from_ GUARDED_BY(mutex_){}, current_from_ GUARDED_BY(mutex_){};
  std::optional<crdt::SteadyMs> updated_at_ GUARDED_BY(mutex_);
  std::vector<KindReads> labels_ GUARDED_BY(mutex_);
  KindReads other_ GUARDED_BY(mutex_){"other"};
  // First words that are no labels yet, with the hashes of their keys.
  std::map<std::string, std::set<std::uint64_t>, std::less<>> candidates_ GUARDED_BY(mutex_);
};

}  // namespace geolru
