#include "server/script/patterns.hpp"

#include <algorithm>
#include <cctype>
#include <optional>
#include <vector>

namespace geolru::server {
namespace {

/// Returns whether `c` belongs to the class that is written as % and `letter`.
bool is_in_class(unsigned char c, unsigned char letter) {
  const auto answer = [&](int is_member) { return (is_member != 0) != (std::isupper(letter) != 0); };
  switch (std::tolower(letter)) {
    case 'a':
      return answer(std::isalpha(c));
    case 'c':
      return answer(std::iscntrl(c));
    case 'd':
      return answer(std::isdigit(c));
    case 'g':
      return answer(std::isgraph(c));
    case 'l':
      return answer(std::islower(c));
    case 'p':
      return answer(std::ispunct(c));
    case 's':
      return answer(std::isspace(c));
    case 'u':
      return answer(std::isupper(c));
    case 'w':
      return answer(std::isalnum(c));
    case 'x':
      return answer(std::isxdigit(c));
    case 'z':
      return answer(c == 0);
    default:
      return c == letter;
  }
}

/// `set` is the text between the brackets.
bool is_in_set(unsigned char c, std::string_view set) {
  const bool is_negated = set.starts_with('^');
  const auto byte = [&](std::size_t at) {
    return static_cast<unsigned char>(at < set.size() ? set[at] : ']');
  };
  for (std::size_t at = is_negated; at < set.size(); ++at) {
    bool is_member = byte(at) == c;
    if (set[at] == '%') {
      is_member = is_in_class(c, byte(++at));
    } else if (at + 2 < set.size() && set[at + 1] == '-') {
      is_member = byte(at) <= c && c <= byte(at + 2);
      at += 2;
    }
    if (is_member) return !is_negated;
  }
  return is_negated;
}

/// Matches one pattern at a position of the subject. Positions in the pattern are called items.
class Matcher {
 public:
  struct Malformed {};
  using End = std::optional<std::size_t>;

  Matcher(std::string_view subject, std::string_view pattern, const std::function<void()>& check_time)
      : subject_{subject}, pattern_{pattern}, check_time_{check_time} {}

  End match_at(std::size_t at) {
    captures_.clear();
    return match(at, 0, 0);
  }

  bool has_text_at(std::size_t at, std::string_view text) {
    const std::string_view rest = subject_.substr(at);
    const auto same = static_cast<std::size_t>(std::ranges::mismatch(text, rest).in1 - text.begin());
    spend(1 + same);
    return same == text.size();
  }

 private:
  struct Capture {
    std::size_t begin = 0;
    End end;
    bool is_position = false;
  };

  void spend(std::size_t steps) {
    constexpr std::size_t steps_between_checks = 4096;
    steps_ += steps;
    if (steps_ < steps_between_checks) return;
    steps_ = 0;
    check_time_();
  }

  [[nodiscard]] char pattern_at(std::size_t item) const {
    if (item >= pattern_.size()) throw Malformed{};
    return pattern_[item];
  }

  /// Returns the character, class or set at `item`.
  std::string_view class_at(std::size_t item) {
    const auto behind = [&](std::size_t at) { return at + (pattern_at(at) == '%' ? 2 : 1); };
    std::size_t end = behind(item);
    if (pattern_[item] == '[') {
      end = behind(end + (pattern_at(end) == '^'));  // The first member may be a bracket.
      while (pattern_at(end) != ']') end = behind(end);
      ++end;
    }
    if (end > pattern_.size()) throw Malformed{};
    spend(end - item);
    return pattern_.substr(item, end - item);
  }

  bool accepts(std::string_view a_class, char given) {
    spend(a_class.size());
    const auto c = static_cast<unsigned char>(given);
    if (a_class[0] == '%') return is_in_class(c, static_cast<unsigned char>(a_class[1]));
    if (a_class[0] == '[') return is_in_set(c, a_class.substr(1, a_class.size() - 2));
    return a_class[0] == '.' || a_class[0] == given;
  }

  bool accepts_at(std::string_view a_class, std::size_t at) {
    return at < subject_.size() && accepts(a_class, subject_[at]);
  }

  End match(std::size_t at, std::size_t item, int depth) {
    constexpr int depth_max = 220;  // Lua gives up at 200.
    if (depth > depth_max) throw Malformed{};
    for (spend(1); item < pattern_.size();) {
      const char c = pattern_[item];
      if (c == '(') return open_capture(at, item, depth);
      if (c == ')') return close_capture(at, item, depth);
      if (c == '$' && item + 1 == pattern_.size()) return at == subject_.size() ? End{at} : std::nullopt;
      if (c == '%' && std::string_view{"bf0123456789"}.find(pattern_at(item + 1)) != std::string_view::npos) {
        const End end = match_special(at, item);
        if (!end) return end;
        at = *end;
        continue;
      }
      const std::string_view a_class = class_at(item);
      item += a_class.size();
      const char count = item < pattern_.size() ? pattern_[item] : '\0';
      const bool may_be_absent = count == '*' || count == '-' || count == '?';
      if (!accepts_at(a_class, at)) {
        if (!may_be_absent) return std::nullopt;
        ++item;
      } else if (count == '?') {
        if (const End end = match(at + 1, ++item, depth + 1)) return end;
      } else if (may_be_absent || count == '+') {
        return match_repeated(at + (count == '+'), a_class, item, depth);
      } else {
        ++at;
      }
    }
    return at;
  }

  /// `item` is that of the *, + or -.
  End match_repeated(std::size_t at, std::string_view a_class, std::size_t item, int depth) {
    if (pattern_[item] == '-') {
      for (;; ++at)
        if (const End end = match(at, item + 1, depth + 1); end || !accepts_at(a_class, at)) return end;
    }
    std::size_t last = at;
    while (accepts_at(a_class, last)) ++last;
    for (;; --last)
      if (const End end = match(last, item + 1, depth + 1); end || last == at) return end;
  }

  /// Matches %b, %f or a reference to a capture, and moves `item` behind it.
  End match_special(std::size_t at, std::size_t& item) {
    const char kind = pattern_[item + 1];
    item += 2;
    if (kind == 'b') {
      item += 2;
      return match_balanced(at, pattern_at(item - 2), pattern_at(item - 1));
    }
    if (kind == 'f') {
      if (pattern_at(item) != '[') throw Malformed{};
      const std::string_view set = class_at(item);
      item += set.size();
      const bool is_frontier = !accepts(set, at == 0 ? '\0' : subject_[at - 1]) &&
                               accepts(set, at < subject_.size() ? subject_[at] : '\0');
      return is_frontier ? End{at} : std::nullopt;
    }
    const auto index = static_cast<std::size_t>(kind - '1');
    if (index >= captures_.size() || !captures_[index].end) throw Malformed{};
    const Capture capture = captures_[index];
    const std::string_view text = subject_.substr(capture.begin, *capture.end - capture.begin);
    return !capture.is_position && has_text_at(at, text) ? End{at + text.size()} : std::nullopt;
  }

  End match_balanced(std::size_t at, char open, char close) {
    spend(1);
    if (at == subject_.size() || subject_[at] != open) return std::nullopt;
    for (std::size_t level = 1; ++at < subject_.size(); spend(1)) {
      if (subject_[at] != close) {
        level += subject_[at] == open;
      } else if (--level == 0) {
        return at + 1;
      }
    }
    return std::nullopt;
  }

  End open_capture(std::size_t at, std::size_t item, int depth) {
    const bool is_position = pattern_.substr(item).starts_with("()");
    captures_.push_back({at, is_position ? End{at} : std::nullopt, is_position});
    const End end = match(at, item + 1 + is_position, depth + 1);
    if (!end) captures_.pop_back();
    return end;
  }

  End close_capture(std::size_t at, std::size_t item, int depth) {
    std::size_t count = captures_.size();
    while (count != 0 && captures_[count - 1].end) --count;
    if (count == 0) throw Malformed{};
    captures_[count - 1].end = at;
    const End end = match(at, item + 1, depth + 1);
    if (!end) captures_[count - 1].end.reset();
    return end;
  }

  const std::string_view subject_;
  const std::string_view pattern_;
  const std::function<void()>& check_time_;
  std::vector<Capture> captures_;
  std::size_t steps_ = 0;
};

}  // namespace

std::size_t rehearse_search(std::string_view subject, std::size_t start, std::string_view pattern,
                            Search search, bool is_anchored, const std::function<void()>& check_time) {
  Matcher matcher{subject, pattern, check_time};
  std::size_t matches = 0;
  try {
    Matcher::End last;
    for (std::size_t at = start; at <= subject.size();) {
      if (search == Search::plain) {
        if (matcher.has_text_at(at++, pattern)) return 1;
        continue;
      }
      const Matcher::End end = matcher.match_at(at);
      const bool is_new = end && end != last;  // A match may not end where the previous one ended.
      matches += is_new;
      if (is_anchored || (is_new && search == Search::first_match)) break;
      if (is_new) last = end;
      at = is_new ? *end : at + 1;
    }
  } catch (const Matcher::Malformed&) {
    return matches;
  }
  return matches;
}

}  // namespace geolru::server
