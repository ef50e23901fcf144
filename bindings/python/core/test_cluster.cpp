// bindings/python/core/test_cluster.cpp – `_core.TestCluster`, which shares its caches with their nodes.
#include "bindings/python/core/node.hpp"

#include <string>

#include <geolru/test_cluster.hpp>

#include "bindings/python/core/convert.hpp"

namespace geolru::python {
namespace {

struct SharedCluster {
  SharedCluster(const std::vector<std::string>& regions, const Options& options)
      : confirms_writes{options.confirm_writes},
        cluster{without_gil([&] { return std::make_shared<TestCluster>(regions, options); })} {}
  ~SharedCluster() {
    without_gil([this] { cluster.reset(); });
  }
  SharedCluster(SharedCluster&&) = delete;

  const bool confirms_writes;
  std::shared_ptr<TestCluster> cluster;
};

/// Arguments: the options; a tuple of the regions; the mailbox for the log; and the log function.
Ref cluster_create(Arguments arguments) {
  Options options = Box<Options>::unwrap(arguments[0]);
  const std::vector<std::string_view> regions = keys_of(arguments[1]);
  options.log = log_into(arguments[2], arguments[3]);
  return Box<SharedCluster>::wrap(
      std::make_unique<SharedCluster>(std::vector<std::string>(regions.begin(), regions.end()), options));
}

Ref cluster_node(SharedCluster& shared, Arguments arguments) {
  std::shared_ptr<Cache> cache{shared.cluster, &(*shared.cluster)[key_of(arguments[0])]};
  return Box<Node>::wrap(std::make_unique<Node>(std::move(cache), /*follows=*/false, shared.confirms_writes));
}

Ref cluster_worker(SharedCluster& shared, Arguments arguments) {
  const std::string_view region = key_of(arguments[0]);
  std::shared_ptr<Cache> cache{shared.cluster, without_gil([&] { return &shared.cluster->worker(region); })};
  return Box<Node>::wrap(std::make_unique<Node>(std::move(cache), /*follows=*/true, shared.confirms_writes));
}

void cluster_cut(SharedCluster& shared, Arguments arguments) {
  const std::string_view region = key_of(arguments[0]);
  without_gil([&] { shared.cluster->cut(region); });
}

void cluster_cut_worker(SharedCluster& shared, Arguments arguments) {
  const std::string_view region = key_of(arguments[0]);
  without_gil([&] { shared.cluster->cut_worker(region); });
}

void cluster_heal(SharedCluster& shared, Arguments) {
  without_gil([&] { shared.cluster->heal(); });
}

void cluster_settle(SharedCluster& shared, Arguments) {
  without_gil([&] { shared.cluster->settle(); });
}

void cluster_close(SharedCluster& shared, Arguments) {
  without_gil([&] { shared.cluster->close(); });
}

}  // namespace

void define_test_cluster(PyObject* module) {
  Box<SharedCluster>::define(
      module, "geolru._core.TestCluster",
      {entry<cluster_node>("node"), entry<cluster_worker>("worker"), entry<cluster_cut>("cut"),
       entry<cluster_cut_worker>("cut_worker"), entry<cluster_heal>("heal"), entry<cluster_settle>("settle"),
       entry<cluster_close>("close")});
  add_functions(module, {entry<cluster_create>("test_cluster")});
}

}  // namespace geolru::python
