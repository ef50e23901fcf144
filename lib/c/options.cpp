// lib/c/options.cpp – the options of <geolru.h>, and opening and closing a cache.
#include <chrono>
#include <format>
#include <memory>
#include <string>
#include <utility>

#include <geolru/config.hpp>
#include <geolru/testing.hpp>

#include "crdt/base/text.hpp"
#include "lib/c/handles.hpp"
#include "lib/config/option_table.hpp"

struct geolru_clock {
  std::shared_ptr<geolru::ManualClock> clock = std::make_shared<geolru::ManualClock>();
};

namespace geolru::c_api {
namespace {

static_assert(GEOLRU_LOG_DEBUG == std::to_underlying(LogLevel::debug) &&
              GEOLRU_LOG_INFO == std::to_underlying(LogLevel::info) &&
              GEOLRU_LOG_WARNING == std::to_underlying(LogLevel::warning) &&
              GEOLRU_LOG_ERROR == std::to_underlying(LogLevel::error));

using OptionalDuration = std::optional<std::chrono::milliseconds>;

constexpr std::pair<std::string_view, OptionalDuration SetOptions::*> entry_durations[] = {
    {"ttl", &SetOptions::ttl},
    {"wait_at_most", &SetOptions::wait_at_most},
    {"refresh_after", &SetOptions::refresh_after},
    {"stale_if_error", &SetOptions::stale_if_error},
    {"empty_ttl", &SetOptions::empty_ttl},
    {"source_lag", &SetOptions::source_lag},
};

OptionalDuration& entry_duration(geolru_entry_options* options, const char* name) {
  const std::string_view wanted = text_of(name, "name");
  for (const auto& [each, member] : entry_durations) {
    if (each == wanted) return required(options, "options").options.*member;
  }
  std::string known;
  for (const auto& each : entry_durations) known.append(known.empty() ? "" : ", ").append(each.first);
  throw std::invalid_argument{"geolru: " + text::quote(wanted) + " is not an option of an entry; those are " +
                              known + ", and as text also reach and verify_share"};
}

Options& members_of(geolru_options* options) { return required(options, "options").options; }

/// Returns a new handle, or null after a failed allocation.
template <typename Handle>
Handle* make_handle() {
  Handle* handle = nullptr;
  guarded([&] { handle = new Handle{}; });
  return handle;
}

}  // namespace
}  // namespace geolru::c_api

using namespace geolru::c_api;

const char* geolru_version(void) { return GEOLRU_VERSION; }

// -- Options of an entry -----------------------------------------------------------------------------

geolru_entry_options* geolru_entry_options_new(void) { return make_handle<geolru_entry_options>(); }

geolru_status geolru_entry_options_set(geolru_entry_options* options, const char* name, const char* text) {
  return guarded([&] {
    const bool is_reach = text_of(name, "name") == "reach";
    const bool is_share = text_of(name, "name") == "verify_share";
    auto* const duration = is_reach || is_share ? nullptr : &entry_duration(options, name);
    geolru::SetOptions& members = required(options, "options").options;
    const std::string_view given = text_of(text, "text");
    try {
      if (is_reach) {
        members.reach = geolru::parse_reach(given);
      } else if (is_share) {
        members.verify_share = geolru::parse_share(given);
      } else {
        *duration = geolru::parse_duration(given);
      }
    } catch (const std::invalid_argument& error) {
      throw std::invalid_argument{"geolru: " + std::string{name} + ": " + error.what()};
    }
  });
}

geolru_status geolru_entry_options_set_ms(geolru_entry_options* options, const char* name, int64_t ms) {
  return guarded([&] { entry_duration(options, name) = std::chrono::milliseconds{ms}; });
}

geolru_status geolru_entry_options_add_tag(geolru_entry_options* options, const char* tag, size_t tag_size) {
  return guarded(
      [&] { required(options, "options").options.tags.emplace_back(bytes_of(tag, tag_size, "tag")); });
}

geolru_status geolru_entry_options_keep_ttl(geolru_entry_options* options, bool keep) {
  return guarded([&] { required(options, "options").options.keep_ttl = keep; });
}

geolru_status geolru_entry_options_as_of(geolru_entry_options* options, int64_t unix_ms) {
  using Clock = std::chrono::system_clock;
  using std::chrono::milliseconds;
  return guarded([&] {
    if (unix_ms < 0 || unix_ms > std::chrono::floor<milliseconds>(Clock::duration::max()).count()) {
      throw std::invalid_argument{
          std::format("geolru: as_of is {}; pass milliseconds since 1970, and no smaller unit", unix_ms)};
    }
    required(options, "options").as_of = Clock::time_point{milliseconds{unix_ms}};
  });
}

void geolru_entry_options_free(geolru_entry_options* options) { delete options; }

// -- A clock for tests -------------------------------------------------------------------------------

geolru_clock* geolru_clock_new(void) { return make_handle<geolru_clock>(); }

geolru_status geolru_clock_advance(geolru_clock* clock, int64_t ms) {
  return guarded([&] { required(clock, "clock").clock->advance(std::chrono::milliseconds{ms}); });
}

void geolru_clock_free(geolru_clock* clock) { delete clock; }

// -- Options of a cache ------------------------------------------------------------------------------

void geolru_log_to_stderr(void*, geolru_log_level level, const char* text) {
  guarded([&] { geolru::log_to_stderr(static_cast<geolru::LogLevel>(level), text_of(text, "text")); });
}

geolru_options* geolru_options_new(void) { return make_handle<geolru_options>(); }

geolru_status geolru_options_set(geolru_options* options, const char* name, const char* text) {
  return guarded(
      [&] { geolru::set_option(members_of(options), text_of(name, "name"), text_of(text, "text")); });
}

const char* geolru_option_name(size_t index) {
  const auto table = geolru::option_table();
  return index < table.size() ? table[index].name.data() : nullptr;
}

geolru_status geolru_options_from_env(geolru_options* options) {
  return guarded([&] {
    geolru::Options& members = members_of(options);
    members = geolru::options_from_env(members);
  });
}

geolru_status geolru_options_from_url(geolru_options* options, const char* url) {
  return guarded([&] {
    geolru::Options& members = members_of(options);
    members = geolru::options_from_url(text_of(url, "url"), members);
  });
}

geolru_status geolru_options_add_secret(geolru_options* options, const char* secret, size_t secret_size) {
  return guarded([&] { members_of(options).secrets.emplace_back(bytes_of(secret, secret_size, "secret")); });
}

geolru_status geolru_options_check(const geolru_options* options) {
  return guarded([&] { geolru::check_options(required(options, "options").options); });
}

geolru_status geolru_options_set_clock(geolru_options* options, const geolru_clock* clock) {
  return guarded([&] { members_of(options).clock = clock != nullptr ? clock->clock : nullptr; });
}

geolru_status geolru_options_set_log(geolru_options* options, geolru_log log, void* context) {
  return guarded([&] {
    members_of(options).log = [log, context](geolru::LogLevel level, std::string_view text) {
      if (log != nullptr) log(context, static_cast<geolru_log_level>(level), std::string{text}.c_str());
    };
  });
}

geolru_status geolru_options_set_loader(geolru_options* options, geolru_loader loader, void* context) {
  return guarded([&] {
    auto& member = members_of(options).loader;
    member = nullptr;
    if (loader == nullptr) return;
    member = [loader, context](std::string_view key) -> std::optional<std::string> {
      auto loaded =
          produce([&](geolru_result* result) { return loader(context, key.data(), key.size(), result); });
      if (!loaded) return std::nullopt;
      return std::move(loaded->value);
    };
  });
}

void geolru_options_free(geolru_options* options) { delete options; }

geolru_status geolru_parse_size(const char* text, size_t* out) {
  return guarded(out, [&](size_t& size) { size = geolru::parse_size(text_of(text, "text")); });
}

geolru_status geolru_parse_duration(const char* text, int64_t* out_ms) {
  return guarded(out_ms, [&](int64_t& ms) { ms = geolru::parse_duration(text_of(text, "text")).count(); });
}

// -- Opening and closing -----------------------------------------------------------------------------

geolru_status geolru_open(const geolru_options* options, geolru_cache** out) {
  return guarded(out, [&](geolru_cache*& cache) {
    cache = new geolru_cache{geolru::Cache{options != nullptr ? options->options : geolru::Options{}}};
  });
}

geolru_status geolru_leave(geolru_cache* cache) {
  return guarded([&] { cache_of(cache).close(); });
}

void geolru_close(geolru_cache* cache) { delete cache; }
