// lib/c/report.hpp – owns the memory behind a struct that <geolru.h> returns. Not thread-safe.
#pragma once

#include <forward_list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/c/handles.hpp"

namespace geolru::c_api {

/// The C struct `View`, with the texts and the array of `Item` that it points to. The caller gets a pointer
/// to the base class, and `destroy` casts it back.
template <typename View, typename Item = char>
class Report : public View {
 public:
  /// Runs the body of a C function that returns a new report. `fill(Report&)` sets its members.
  template <typename Base, typename Fill>
  static geolru_status make(Base** out, Fill fill) {
    return guarded(out, [&](Base*& view) {
      auto report = std::make_unique<Report>();
      fill(*report);
      view = report.release();
    });
  }

  static void destroy(View* view) { delete static_cast<Report*>(view); }

  /// Returns a copy of `text` that lives as long as the report.
  const char* keep(std::string text) { return texts_.emplace_front(std::move(text)).c_str(); }

  /// Appends to the array, and updates the members of the view that describe the array.
  void append(const Item& item, const Item*& data, std::size_t& size) {
    array_.push_back(item);
    data = array_.data();
    size = array_.size();
  }

 private:
  std::forward_list<std::string> texts_;
  std::vector<Item> array_;
};

}  // namespace geolru::c_api
