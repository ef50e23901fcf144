// lib/c/observe.cpp – the calls of <geolru.h> that scan and watch entries.
#include <utility>

#include "lib/c/report.hpp"

struct geolru_subscription {
  geolru::Subscription subscription;
};

namespace geolru::c_api {
namespace {

using ListingReport = Report<geolru_listing, geolru_found>;

static_assert(GEOLRU_EVENT_SET == std::to_underlying(Event::Kind::set));
static_assert(GEOLRU_EVENT_ERASED == std::to_underlying(Event::Kind::erased));
static_assert(GEOLRU_EVENT_EXPIRED == std::to_underlying(Event::Kind::expired));
static_assert(GEOLRU_EVENT_EVICTED == std::to_underlying(Event::Kind::evicted));
static_assert(GEOLRU_EVENT_CLEARED == std::to_underlying(Event::Kind::cleared));
static_assert(GEOLRU_EVENT_OVERRUN == std::to_underlying(Event::Kind::overrun));

void report_event(geolru_listener listener, void* context, const Event& event) {
  geolru_value value;
  if (event.value) value = {*event.value};
  const geolru_event view{.kind = static_cast<geolru_event_kind>(event.kind),
                          .key = event.has_key ? event.key.c_str() : nullptr,
                          .key_size = event.key.size(),
                          .key_hash = event.key_hash,
                          .value = event.value ? &value : nullptr,
                          .local = event.local};
  listener(context, &view);
}

}  // namespace
}  // namespace geolru::c_api

using namespace geolru::c_api;

geolru_status geolru_scan(const geolru_cache* cache, uint64_t* cursor, size_t count, const char* prefix,
                          size_t prefix_size, geolru_listing** out) {
  return ListingReport::make(out, [&](ListingReport& report) {
    geolru::Cursor next{required(cursor, "cursor")};
    for (geolru::Found& found : cache_of(cache).scan(next, count, bytes_of(prefix, prefix_size, "prefix"))) {
      const std::size_t key_size = found.key.size();
      report.append({report.keep(std::move(found.key)), key_size, found.size, found.ttl.count()},
                    report.items, report.count);
    }
    *cursor = next.position();
  });
}

void geolru_listing_free(geolru_listing* listing) { ListingReport::destroy(listing); }

geolru_status geolru_watch(geolru_cache* cache, const char* prefix, size_t prefix_size,
                           geolru_listener listener, void* context, geolru_subscription** out) {
  return guarded(out, [&](geolru_subscription*& subscription) {
    required(listener, "listener");
    geolru::Watch selected{.prefix = std::string{bytes_of(prefix, prefix_size, "prefix")}};
    const auto report = [listener, context](const geolru::Event& event) {
      report_event(listener, context, event);
    };
    subscription = new geolru_subscription{cache_of(cache).watch(std::move(selected), report)};
  });
}

void geolru_subscription_free(geolru_subscription* subscription) { delete subscription; }

geolru_status geolru_hash(const geolru_cache* cache, const char* key, size_t key_size, uint64_t* out) {
  return guarded(out, [&](uint64_t& hash) { hash = cache_of(cache).hash(key_of(key, key_size)); });
}
