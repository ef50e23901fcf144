// demo/examples/sessions.cpp – log in in one region, continue in another, log out everywhere.
//
// The cache is the only place that has the sessions, so any of them may be forgotten: its user logs in again.
// What must not happen is that a session that was ended comes back. The last write of a key wins, so a
// request that wrote the session anew to prolong it could undo a logout made meanwhile in another region.
// Requests therefore use `touch`, which loses to any logout. A session ends at most 49 days after its login.
//
// A region that is cut off misses logins and logouts. A new session is unknown there, and an ended session
// stays valid until the link is back or the session expires. `end` reports whether that may be the case.
#include <sys/random.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <iostream>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>

#include <geolru/cache.hpp>

using namespace std::chrono_literals;

/// Thread-safe, as the cache is.
class Sessions {
 public:
  /// A session ends when no request has come for `idle`. `other_regions` are to know of it.
  Sessions(geolru::Cache& cache, std::size_t other_regions, std::chrono::milliseconds idle)
      : cache_{cache}, other_regions_{other_regions}, idle_{idle} {}

  /// Returns the session's id, for a cookie. A node of every region knows it by then, unless one is slow or
  /// cut off.
  std::string begin(std::string_view user) {
    std::string id = new_id();
    reaches_all(cache_.set("session:" + id, user, {.ttl = idle_}));
    return id;
  }

  /// The user of a session, which is active now; nullopt: log in, please. Throws if nobody can tell, so that
  /// the request fails and the user keeps the cookie.
  std::optional<std::string> user_of(const std::string& id) {
    // Not `get`: a full node holds only some of the sessions, and has to ask other nodes for the rest. Not
    // `fetch` either, which misses if they do not answer.
    const auto [user, is_unreachable] = cache_.fetch_checked("session:" + id, 5s);
    if (is_unreachable) throw std::runtime_error{"the sessions are unreachable; try again"};
    if (!user) return std::nullopt;
    cache_.touch("session:" + id, idle_);  // Only the first request in each sixteenth of `idle` writes.
    return std::string{user->view()};
  }

  /// Ends the session on this node at once. Returns true if a node of every region has the logout; its
  /// neighbours get it one hop later. Returns false if some region may still accept the session.
  bool end(const std::string& id) { return reaches_all(cache_.erase("session:" + id)); }

 private:
  /// Waits for the write, and for all that was written here before.
  bool reaches_all(geolru::WriteToken write) { return cache_.wait(write, other_regions_, 1s); }

  /// 128 bits that nobody can guess.
  static std::string new_id() {
    std::array<unsigned char, 16> bytes;
    if (getentropy(bytes.data(), bytes.size()) != 0) throw std::system_error{errno, std::generic_category()};
    std::string id;
    for (const unsigned char byte : bytes) {
      id += "0123456789abcdef"[byte >> 4];
      id += "0123456789abcdef"[byte & 15];
    }
    return id;
  }

  geolru::Cache& cache_;
  const std::size_t other_regions_;
  const std::chrono::milliseconds idle_;
};

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

int main() {
  // Two nodes of a cluster. In production, each runs in its own service.
  geolru::Cache europe{{.region = "eu-west", .listen = "127.0.0.1:0"}};
  geolru::Cache america{{.region = "us-east", .seeds = {europe.members().front().address}}};
  Sessions here{europe, 1, 30min};
  Sessions there{america, 1, 30min};
  show("two regions have met", europe.wait(europe.set("hello", ""), 1, 10s));

  const std::string id = here.begin("Ada");
  show("who logs in in Europe is known in America", there.user_of(id) == "Ada");
  show("nobody is known by an id that was made up", !there.user_of("0123456789abcdef"));

  // A request in Europe prolongs the session while the logout is on its way there.
  std::this_thread::sleep_for(5ms);
  const geolru::WriteToken logout = america.erase("session:" + id);
  europe.touch("session:" + id, 1h);
  show("a request that races a logout does not undo it", america.wait(logout, 1, 10s) &&
                                                             europe.wait(europe.set("hello", ""), 1, 10s) &&
                                                             !here.user_of(id) && !there.user_of(id));

  const std::string second = here.begin("Ada");
  show("who logs out in America is told that all regions know", there.end(second));
  show("and is not known in Europe any more", !here.user_of(second));

  Sessions impatient{europe, 1, 100ms};
  const std::string forgotten = impatient.begin("Bob");
  std::this_thread::sleep_for(200ms);
  show("a session that nobody uses ends by itself", !impatient.user_of(forgotten));
}
