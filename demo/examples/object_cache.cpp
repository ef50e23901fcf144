// demo/examples/object_cache.cpp – large objects of a bucket, read through the cache in parts.
//
// The bucket is a folder here. Like one of S3 with versioning it replaces objects whole, and every state of
// an object has a version id of its own. So two kinds of entry are enough:
//   current:NAME       the version that is current, and its size. Erased when the object is replaced.
//   part:VERSION:I     a megabyte of it. It never changes, so it can be old, but not wrong.
// A reader gets all parts of one version, never a mixture, however many writers there are. In a region that
// is cut off this is an older version, until `current` ends. The same holds after a writer that died between
// `put` and `erase`.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>

#include <geolru/cache.hpp>

using namespace std::chrono_literals;
namespace fs = std::filesystem;

/// The store behind the cache. Thread-safe; throws std::ios_base::failure or
/// std::filesystem::filesystem_error.
class Bucket {
 public:
  explicit Bucket(fs::path folder) : folder_{std::move(folder)} {}

  /// Stores a new version and makes it the current one, at once and whole.
  void put(const std::string& name, std::string_view bytes) {
    std::string version;
    std::ifstream{"/proc/sys/kernel/random/uuid"} >> version;
    std::ofstream file{folder_ / version, std::ios::binary};
    file.exceptions(std::ios::failbit | std::ios::badbit);
    file << bytes << std::flush;
    fs::create_symlink(version, folder_ / (version + ".link"));
    fs::rename(folder_ / (version + ".link"), folder_ / name);
  }

  /// "VERSION SIZE" of the current version, as a HEAD request tells; nullopt: there is no such object.
  std::optional<std::string> head(const std::string& name) const {
    if (!fs::is_symlink(folder_ / name)) return std::nullopt;
    const std::string version = fs::read_symlink(folder_ / name);
    return version + ' ' + std::to_string(fs::file_size(folder_ / version));
  }

  /// Bytes of a version, as a GET request with a range.
  std::string read(const std::string& version, std::size_t begin, std::size_t size) {
    ++reads;
    std::string bytes(size, '\0');
    std::ifstream file{folder_ / version, std::ios::binary};
    file.exceptions(std::ios::failbit | std::ios::badbit);
    file.seekg(static_cast<std::streamoff>(begin));
    file.read(bytes.data(), static_cast<std::streamsize>(size));
    return bytes;
  }

  std::atomic<int> reads = 0;

 private:
  const fs::path folder_;
};

/// Thread-safe.
class Objects {
 public:
  Objects(geolru::Cache& cache, Bucket& bucket) : cache_{cache}, bucket_{bucket} {}

  /// The object, whole; nullopt: there is none.
  std::optional<std::string> get(const std::string& name) {
    const auto current = cache_.get_or_load(
        "current:" + name, [&](std::string_view) { return bucket_.head(name); }, {.ttl = 1min});
    if (!current) return std::nullopt;
    std::istringstream head{std::string{current->view()}};
    std::string version;
    std::size_t size = 0;
    head >> version >> size;

    std::string object;
    object.reserve(size);
    while (object.size() < size) {
      const auto load = [&](std::string_view) -> std::optional<std::string> {
        return bucket_.read(version, object.size(), std::min(part_bytes, size - object.size()));
      };
      const std::string part = "part:" + version + ':' + std::to_string(object.size() / part_bytes);
      object += cache_.get_or_load(part, load).value().view();
    }
    return object;
  }

  /// Replaces the object. Parts of older versions are evicted in time, as nobody reads them any more.
  geolru::WriteToken put(const std::string& name, std::string_view bytes) {
    bucket_.put(name, bytes);
    return cache_.erase("current:" + name);  // not `set`: of two writers the later one might set first
  }

 private:
  static constexpr std::size_t part_bytes = 1 << 20;  // a value may have 8 MiB

  geolru::Cache& cache_;
  Bucket& bucket_;
};

/// Prints a claim that holds; one that does not ends the example.
void show(std::string_view claim, bool holds) {
  if (!holds) throw std::logic_error{"does not hold: " + std::string{claim}};
  std::cout << "- " << claim << '\n';
}

int main() {
  std::string folder = fs::temp_directory_path() / "geolru-objects-XXXXXX";
  if (!mkdtemp(folder.data())) throw std::runtime_error{"cannot make a folder for the bucket"};
  Bucket bucket{folder};
  {
    // Two nodes of a cluster. In production, each runs in its own service. The long `fetch_timeout` gives
    // large parts time to arrive.
    geolru::Cache europe{{.region = "eu-west", .listen = "127.0.0.1:0", .fetch_timeout = 10s}};
    geolru::Cache america{
        {.region = "us-east", .seeds = {europe.members().front().address}, .fetch_timeout = 10s}};
    Objects here{europe, bucket};
    Objects there{america, bucket};
    const std::string film(5 << 20, 'a');
    const std::string sequel(3 << 20, 'b');
    bucket.put("film", film);
    bucket.put("song", "la");

    show("an object of 5 MiB is read in 5 parts", here.get("film") == film && bucket.reads == 5);
    show("a small one in one", here.get("song") == "la" && bucket.reads == 6);
    show("America hears of them", europe.wait(europe.set("hello", ""), 1, 10s));
    show("and reads nothing from the bucket", there.get("film") == film && bucket.reads == 6);

    show("America replaces the film", america.wait(there.put("film", sequel), 1, 10s));
    show("Europe reads the new one", here.get("film") == sequel && there.get("film") == sequel);

    america.close();  // It continues as a local cache, as if it were cut off.
    here.put("song", "la la");
    show("a region that is cut off goes on with the old song", there.get("song") == "la");
  }
  fs::remove_all(folder);
}
