// gossip/link/links.hpp – all links of a node. Serialised by the engine.
// They are walked far more often than they come and go, and there may be hundreds: pointers in a row let the processor
// fetch many at once, where the nodes of a tree have to be fetched one after another.
#pragma once

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "crdt/check.hpp"
#include "gossip/link/link.hpp"

namespace geolru::gossip {

/// A table that Links keeps in step with the links that come and go. See PerLink.
class LinkTable {
 public:
  virtual void create(std::size_t slot) = 0;
  virtual void destroy(std::size_t slot) noexcept = 0;

 protected:
  ~LinkTable() = default;
};

class Links {
  template <typename Value, typename Pointers>
  class Iterator {
   public:
    explicit Iterator(Pointers at) : at_{at} {}
    Value& operator*() const { return **at_; }
    Iterator& operator++() {
      ++at_;
      return *this;
    }
    friend bool operator==(const Iterator&, const Iterator&) = default;

   private:
    Pointers at_;
  };
  using Pointers = std::vector<std::unique_ptr<Link>>;

 public:
  /// In the order of their ids, which rise. Nothing may be added or erased meanwhile.
  [[nodiscard]] auto begin() { return Iterator<Link, Pointers::iterator>{links_.begin()}; }
  [[nodiscard]] auto end() { return Iterator<Link, Pointers::iterator>{links_.end()}; }
  [[nodiscard]] auto begin() const { return Iterator<const Link, Pointers::const_iterator>{links_.begin()}; }
  [[nodiscard]] auto end() const { return Iterator<const Link, Pointers::const_iterator>{links_.end()}; }
  /// The same, for loops that may erase the one that is looked at.
  [[nodiscard]] std::vector<Link*> each() const {
    std::vector<Link*> each;
    each.reserve(links_.size());
    for (const auto& link : links_) each.push_back(link.get());
    return each;
  }

  [[nodiscard]] std::size_t size() const { return links_.size(); }
  [[nodiscard]] bool empty() const { return links_.empty(); }
  [[nodiscard]] Link* find(LinkId id) const {
    const auto it = std::ranges::lower_bound(ids_, id);
    return it == ids_.end() || *it != id ? nullptr : links_[place(it)].get();
  }

  /// Above all that there ever were.
  [[nodiscard]] LinkId next_id() { return LinkId{next_id_++}; }
  /// Adds a link, which keeps its address until it is erased. `id` is the last result of next_id().
  Link& add(LinkId id, LinkSession session) {
    const auto slot = static_cast<std::size_t>(std::ranges::find(slots_used_, false) - slots_used_.begin());
    // All allocations come first, so that a failure leaves no link without its state.
    slots_used_.resize(std::max(slots_used_.size(), slot + 1));
    for (LinkTable* table : tables_) table->create(slot);
    auto link = std::make_unique<Link>(id, slot, std::move(session), origins_);
    ids_.reserve(ids_.size() + 1);
    links_.push_back(std::move(link));
    ids_.push_back(id);
    slots_used_[slot] = true;
    return *links_.back();
  }
  /// Registers a table. There are no links yet, and the table lives for as long as links are added or erased.
  void attach(LinkTable& table) { tables_.push_back(&table); }
  void erase(LinkId id) {
    const auto it = std::ranges::lower_bound(ids_, id);
    GEOLRU_CHECK(it != ids_.end() && *it == id);
    const auto gone = links_.begin() + static_cast<std::ptrdiff_t>(place(it));
    std::erase_if(established_, [&](const auto& entry) { return entry.second == gone->get(); });
    for (LinkTable* table : tables_) table->destroy((*gone)->slot);
    slots_used_[(*gone)->slot] = false;
    links_.erase(gone);
    ids_.erase(it);
  }

  /// Both sides have greeted: from now on the link counts as one with its peer.
  void establish(Link& link) {
    link.session.phase_ = LinkSession::Phase::established;
    const Origin peer = link.peer().origin;
    established_.emplace(std::ranges::upper_bound(established_, peer, {}, &Established::first), peer, &link);
  }
  using Established = std::pair<Origin, Link*>;
  /// By origin, and of one origin by age.
  [[nodiscard]] const std::vector<Established>& established() const { return established_; }
  /// The oldest with this peer; null: there is none.
  [[nodiscard]] Link* with(Origin peer) const {
    const auto it = std::ranges::lower_bound(established_, peer, {}, &Established::first);
    return it == established_.end() || it->first != peer ? nullptr : it->second;
  }

  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    const auto has_id = [](const auto& link, LinkId id) { return link->id == id; };
    const bool is_sorted =
        std::ranges::is_sorted(ids_) && std::ranges::is_sorted(established_, {}, &Established::first);
    if (!is_sorted || !std::ranges::equal(links_, ids_, has_id)) return "links are sorted by their ids";
    const auto established = std::ranges::count_if(links_, &Link::is_established,
                                                   [](const auto& link) -> const Link& { return *link; });
    const bool are_all = std::ranges::all_of(established_, [&](const Established& each) {
      return each.second->is_established() && each.second->peer().origin == each.first &&
             find(each.second->id) == each.second;
    });
    const bool is_whole = are_all && static_cast<std::size_t>(established) == established_.size();
    return is_whole ? std::string_view{} : "the established links are found by their peers";
  }

  /// Drops what peers have reported from before `horizon`, and the numbers of origins that no link needs any more.
  void forget_before(WallMs horizon) {
    std::vector<bool> used(origins_.end());
    for (const auto& [peer, link] : established_) {
      link->progress.forget_before(horizon);
      link->progress.watermarks().mark_used(used);
    }
    origins_.keep_only(used);
  }

  /// Origins of which any link has told something.
  [[nodiscard]] Origins& origins() { return origins_; }
  [[nodiscard]] const Origins& origins() const { return origins_; }

 private:
  [[nodiscard]] std::size_t place(std::vector<LinkId>::const_iterator it) const {
    return static_cast<std::size_t>(it - ids_.begin());
  }

  std::uint64_t next_id_ = 1;
  Origins origins_;
  std::vector<bool> slots_used_;
  std::vector<LinkTable*> tables_;
  Pointers links_;                        // sorted by id
  std::vector<LinkId> ids_;               // Invariant: of the same links.
  std::vector<Established> established_;  // Invariant: the established links, by origin and age.
};

/// Holds one T for each link, for state that a single component owns. The T is created and destroyed with its link.
template <typename T>
class PerLink final : private LinkTable {
 public:
  explicit PerLink(Links& links) { links.attach(*this); }
  PerLink(const PerLink&) = delete;
  PerLink& operator=(const PerLink&) = delete;

  [[nodiscard]] T& operator[](const Link& link) { return *slots_[link.slot]; }
  [[nodiscard]] const T& operator[](const Link& link) const { return *slots_[link.slot]; }

 private:
  void create(std::size_t slot) override {
    slots_.resize(std::max(slots_.size(), slot + 1));
    slots_[slot] = std::make_unique<T>();
  }
  void destroy(std::size_t slot) noexcept override { slots_[slot].reset(); }

  std::vector<std::unique_ptr<T>> slots_;
};

}  // namespace geolru::gossip
