// bindings/python/core/options.cpp – `_core.Options`, from which each process opens its node.
#include "bindings/python/core/node.hpp"

#include <algorithm>
#include <string>

#include <geolru/config.hpp>
#include <geolru/testing.hpp>

#include "bindings/python/core/convert.hpp"
#include "bindings/python/core/mailbox.hpp"

namespace geolru::python {

using SharedClock = std::shared_ptr<ManualClock>;

template <>
inline constexpr bool survives_fork<SharedClock> = true;

decltype(Options::log) log_into(PyObject* mailbox, PyObject* log) {
  return [mailbox = Box<SharedMailbox>::unwrap(mailbox), log = Kept{log}, lost = std::size_t{0}](
             LogLevel level, std::string_view line) mutable {
    // The mailbox closes when the interpreter begins to exit, but exit handlers may still use the cache. Their
    // warnings go to standard error.
    if (mailbox->is_closed()) return level >= LogLevel::warning ? log_to_stderr(level, line) : void();
    const auto post = [&](LogLevel severity, std::string text) {
      return mailbox->offer([log = log, severity, text = std::move(text)] {
        return tuple_of(log.get(), static_cast<int>(severity), text);
      });
    };
    if (lost > 0 &&
        post(LogLevel::warning, std::to_string(lost) + " lines were lost, since logging was too slow"))
      lost = 0;
    if (!post(level, std::string{line})) ++lost;
  };
}

namespace {

Ref clock_create(Arguments) {
  return Box<SharedClock>::wrap(std::make_unique<SharedClock>(std::make_shared<ManualClock>()));
}

void clock_advance(SharedClock& clock, Arguments arguments) { clock->advance(duration_of(arguments[0])); }

Ref clock_elapsed(SharedClock& clock, Arguments) { return to_python(clock->elapsed()); }

void options_set_clock(Options& options, Arguments arguments) {
  options.clock = Box<SharedClock>::unwrap(arguments[0]);
}

Ref options_create(Arguments) { return Box<Options>::wrap(std::make_unique<Options>()); }

Ref options_describe(Arguments) {
  return list_of(describe_options(), [](const OptionInfo& option) {
    return tuple_of(to_text(option.name), to_text(option.type_name()), to_text(option.help));
  });
}

Ref options_parse_duration(Arguments arguments) {
  return to_python(parse_duration(key_of(arguments[0])).count());
}

void options_set(Options& options, Arguments arguments) {
  set_option(options, key_of(arguments[0]), key_of(arguments[1]));
}

/// Arguments: the URL or None; whether to read the environment; and a tuple in which the names and texts of
/// options alternate. Returns the warnings about the environment.
Ref options_merge(Options& options, Arguments arguments) {
  OptionSources sources{.reads_environment = flag_of(arguments[1])};
  if (arguments[0] != Py_None) sources.url = key_of(arguments[0]);
  sources.arguments = [given = keys_of(arguments[2])](Options& merged) {
    for (std::size_t i = 0; i + 1 < given.size(); i += 2) {
      if (given[i] == "secrets") {  // Each secret comes by itself, because a comma would split it in a list.
        merged.secrets.emplace_back(given[i + 1]);
      } else {
        set_option(merged, given[i], given[i + 1]);
      }
    }
  };
  std::vector<std::string> warnings;
  Options defaults = options;
  defaults.log = [&](LogLevel, std::string_view line) { warnings.emplace_back(line); };
  options = merge_options(sources, std::move(defaults));
  options.log = nullptr;
  return list_of(warnings, to_text);
}

Ref options_names_in_url(Arguments arguments) {
  const auto names = names_in_url(key_of(arguments[0]));
  return names ? tuple_of(names->cluster, to_bytes(names->fragment)) : Ref::none();
}

void options_check(Options& options, Arguments) { check_options(options); }

/// Returns the options that the Python code acts on.
Ref options_summary(Options& options, Arguments) {
  return Fields{}
      .add("replicated", !options.listen.empty() || !options.seeds.empty())
      .add("follow", options.follow)
      .add("serve_followers", options.serve_followers)
      .add("may_be_guest", options.follow && !options.fallback_regions.empty())
      .add("has_secrets", !options.secrets.empty())
      .add("connect_timeout", options.connect_timeout)
      .add("confirm_writes", options.confirm_writes.value_or(options.follow))
      .add("refresh_after", options.refresh_after)
      .add("stale_if_error", options.stale_if_error)
      .add("empty_ttl", options.empty_ttl)
      .add("source_lag", options.source_lag)
      .add("verifies", options.verify_share > 0)
      .add("snapshot_dir", to_bytes(options.snapshot_dir))
      .take();
}

/// Compares a follower's options, `own`, with a member's options, the argument. Returns the name of the first
/// setting on which they are incompatible, or None.
Ref options_mismatch(Options& own, Arguments arguments) {
  const Options& member = Box<Options>::unwrap(arguments[0]);
  const std::pair<std::string_view, bool> agreements[] = {
      {"cluster", own.cluster == member.cluster},
      {"region", own.region == member.region},
      {"listen", own.listen == member.listen},
      {"max_drift", own.max_drift == member.max_drift},
      {"secret", own.secrets.empty() || std::ranges::count(member.secrets, own.secrets.front()) != 0},
      {"secret_file", own.secret_file == member.secret_file},
      {"tls_certificate", own.tls.certificate.empty() == member.tls.certificate.empty()},
  };
  for (const auto& [name, agrees] : agreements) {
    if (!agrees) return to_text(name);
  }
  return Ref::none();
}

/// Arguments: the mailbox for the log, or None for standard error; the log function; whether the cache is
/// closed; and this node's directory for snapshots, which may be empty.
Ref options_open(Options& given, Arguments arguments) {
  Options options = given;
  options.snapshot_dir = bytes_of(arguments[3]);
  options.log = log_to_stderr;
  if (arguments[0] != Py_None) options.log = log_into(arguments[0], arguments[1]);
  if (flag_of(arguments[2]) && !(options.listen.empty() && options.seeds.empty())) {
    // The caller closes this lone member at once. It then acts like any cache that has left its cluster.
    options.follow = false;
    options.listen = "127.0.0.1:0";
    options.advertise.clear();
    options.seeds.clear();
  }
  return Box<Node>::wrap(std::make_unique<Node>(std::move(options)));
}

}  // namespace

void define_options(PyObject* module) {
  Box<SharedClock>::define(module, "geolru._core.Clock",
                           {entry<clock_advance>("advance"), entry<clock_elapsed>("elapsed")});
  Box<Options>::define(
      module, "geolru._core.Options",
      {entry<options_set>("set"), entry<options_set_clock>("set_clock"), entry<options_merge>("merge"),
       entry<options_check>("check"), entry<options_summary>("summary"), entry<options_mismatch>("mismatch"),
       entry<options_open>("open")});
  add_functions(module,
                {entry<options_create>("options"), entry<clock_create>("clock"),
                 entry<options_describe>("describe_options"), entry<options_parse_duration>("parse_duration"),
                 entry<options_names_in_url>("names_in_url")});
}

}  // namespace geolru::python
