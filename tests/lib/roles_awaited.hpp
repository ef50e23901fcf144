// tests/lib/roles_awaited.hpp – the calls of geolru/coroutine.hpp for roles_test.cpp, each beside its blocking form.
#pragma once

#include <geolru/coroutine.hpp>

#include "tests/lib/roles_calls.hpp"

namespace geolru::test::roles {

/// Passes the result of an Awaitable to a Done, as text.
template <typename Result>
struct Awaited final : detail::Receiver<Result> {
  void receive(Result result, std::exception_ptr error) override { error ? done.set("error") : done(result); }
  Done done;
};

/// Makes the awaited form of the call named `twin`, whose results and effects it must have.
template <typename Make>
Call awaited(const std::string& twin, Make make) {
  const auto run = [make](Cell& c) {
    auto call = make(c);
    const auto receiver = std::make_shared<Awaited<decltype(call.await_resume())>>();
    call.start(receiver);
    return receiver->done.await();
  };
  return {.name = twin + " (awaited)", .run = run, .twin = twin};
}

inline Calls awaited_calls() {
  using Keys = std::vector<std::string>;
  using Entries = std::vector<std::pair<std::string, std::string>>;
  const auto append = [](std::optional<std::string_view> held) {
    return std::optional{std::string{held.value_or("none")} + "+"};
  };
  const auto load_many = [](const Source& source) {
    return [source](Cell& c) {
      const auto loader = [&c, source](std::span<const std::string_view> keys, auto promise) {
        ++c.loads;
        std::map<std::string, std::string> rows;
        for (const std::string_view key : keys)
          if (const auto row = source(key)) rows.emplace(key, *row);
        promise.set_value(rows);
      };
      return co_get_or_load_many(c.cache, Keys{c.key}, loader, {.ttl = call_ttl});
    };
  };
  return {
      awaited("get", [](Cell& c) { return co_get(c.cache, c.key); }),
      awaited("get_many", [](Cell& c) { return co_get_many(c.cache, Keys{c.key, "other", c.key}); }),
      awaited("contains", [](Cell& c) { return co_contains(c.cache, c.key); }),
      awaited("ttl", [](Cell& c) { return co_ttl(c.cache, c.key); }),
      awaited("get_or_load_many of a value", load_many(returning("new"))),
      awaited("get_or_load_many of nothing", load_many(no_row)),
      awaited("set_many",
              [](Cell& c) { return co_set_many(c.cache, Entries{{c.key, "first"}, {c.key, "new"}}); }),
      awaited("erase_many", [](Cell& c) { return co_erase_many(c.cache, Keys{"other", c.key}); }),
      awaited("erase_tag", [](Cell& c) { return co_erase_tag(c.cache, c.tag); }),
      awaited("touch to lengthen", [](Cell& c) { return co_touch(c.cache, c.key, touch_ttl); }),
      awaited("touch within the slack", [](Cell& c) { return co_touch(c.cache, c.key, state_ttl); }),
      awaited("update that appends",
              [=](Cell& c) { return co_update(c.cache, c.key, append, {.ttl = call_ttl}); }),
  };
}

}  // namespace geolru::test::roles
