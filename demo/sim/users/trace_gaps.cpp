// demo/sim/users/trace_gaps.cpp – see trace_gaps.hpp.
#include "demo/sim/users/trace_gaps.hpp"

#include <format>
#include <string>
#include <vector>

namespace geolru::sim {

namespace {

/// Fills one column, and returns the number of gets that stay without a value. A set with an empty cell ends its key's
/// value if `sets_reset` is true.
template <typename Cell>
std::size_t fill_column(Trace& trace, Cell Request::* column, Cell empty, bool sets_reset) {
  const auto has_own = [&](const Request& request) {
    const Cell cell = request.*column;
    if (request.op == Request::Op::get) return cell != empty && !(trace.has_ops && cell == Cell{0});
    return request.op == Request::Op::set && (cell != empty || sets_reset);
  };
  std::vector<Cell> last(trace.keys.size(), empty);
  for (std::size_t i = trace.requests.size(); i-- > 0;) {
    if (const Request& request = trace.requests[i]; has_own(request)) last[request.key] = request.*column;
  }
  std::size_t unfilled = 0;
  for (Request& request : trace.requests) {
    Cell& cell = request.*column;
    if (has_own(request)) {
      last[request.key] = cell;
    } else if (request.op == Request::Op::get) {
      unfilled += last[request.key] == empty ? 1 : 0;
      cell = last[request.key];
    }
    if (cell == empty) cell = Cell{0};
  }
  return unfilled;
}

}  // namespace

void fill_gaps(Trace& trace) {
  fill_column(trace, &Request::ttl, no_ttl, true);
  const std::size_t unsized = fill_column(trace, &Request::bytes, no_bytes, false);
  if (trace.has_sizes && unsized != 0) {
    trace.warnings.push_back(
        std::format("the trace has no size for the keys of {} gets, so their values take a few bytes; give "
                    "each key a size in one of its lines",
                    unsized));
  }
}

}  // namespace geolru::sim
