#include "server/script/patterns.hpp"

#include <lua.hpp>

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <string_view>
#include <vector>

#include "server/script/budget.hpp"
#include "server/script/values.hpp"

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

/// Matches one pattern at a position of the subject. In this class, `at` indexes the subject and `item` the
/// pattern. A malformed pattern or an exceeded limit raises a Lua error.
class Matcher {
 public:
  using End = std::optional<std::size_t>;

  /// As in Lua 5.1, a zero byte ends the pattern.
  Matcher(lua_State* lua, std::string_view subject, std::string_view pattern)
      : lua_{lua}, subject_{subject}, pattern_{pattern.substr(0, pattern.find('\0'))} {
    Budget::of(lua).check(lua);
  }

  [[nodiscard]] bool is_plain() const {
    return pattern_.find_first_of("^$*+?.([%-") == std::string_view::npos;
  }
  [[nodiscard]] bool has_captures() const { return !captures_.empty(); }

  /// Removes a leading ^ from the pattern, and returns whether there was one.
  bool take_anchor() {
    const bool is_anchored = pattern_.starts_with('^');
    pattern_.remove_prefix(is_anchored);
    return is_anchored;
  }

  End match_at(std::size_t at) {
    captures_.clear();
    whole_ = {at, match(at, 0, 0)};
    return whole_.end;
  }

  /// Pushes capture `number` of the last match. 0 means the whole match, as does 1 if there are no captures.
  void push_capture(std::size_t number) {
    require(number <= 1 || number <= captures_.size(), "invalid capture index");
    const Capture& capture = number != 0 && has_captures() ? captures_[number - 1] : whole_;
    require(capture.end.has_value(), "unfinished capture");
    spend(1 + *capture.end - capture.begin);
    luaL_checkstack(lua_, 1, nullptr);
    if (capture.is_position) return lua_pushinteger(lua_, static_cast<lua_Integer>(capture.begin) + 1);
    lua_pushlstring(lua_, subject_.data() + capture.begin, *capture.end - capture.begin);
  }

  /// Pushes all captures, or the whole match if there are none. Returns the number of values.
  int push_captures() {
    const std::size_t count = std::max<std::size_t>(captures_.size(), 1);
    for (std::size_t number = 1; number <= count; ++number) push_capture(number);
    return static_cast<int>(count);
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
    Budget::of(lua_).check(lua_);
  }

  void require(bool condition, const char* error) const {
    if (!condition) luaL_error(lua_, "%s", error);
  }

  [[nodiscard]] char pattern_at(std::size_t item) const {
    return item < pattern_.size() ? pattern_[item] : '\0';
  }

  /// Returns the character, class or set at `item`.
  std::string_view class_at(std::size_t item) {
    const auto behind = [&](std::size_t at) { return at + (pattern_at(at) == '%' ? 2 : 1); };
    std::size_t end = behind(item);
    if (pattern_[item] == '[') {
      end = behind(end + (pattern_at(end) == '^'));  // The first member may be a bracket.
      for (; pattern_at(end) != ']'; end = behind(end))
        require(end < pattern_.size(), "malformed pattern (missing ']')");
      ++end;
    }
    require(end <= pattern_.size(), "malformed pattern (ends with '%')");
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
    constexpr int depth_max = 200;
    require(depth <= depth_max, "pattern too complex");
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
      const char count = pattern_at(item);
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
      require(item <= pattern_.size(), "unbalanced pattern");
      return match_balanced(at, pattern_at(item - 2), pattern_at(item - 1));
    }
    if (kind == 'f') {
      require(pattern_at(item) == '[', "missing '[' after '%f' in pattern");
      const std::string_view set = class_at(item);
      item += set.size();
      const bool is_frontier = !accepts(set, at == 0 ? '\0' : subject_[at - 1]) &&
                               accepts(set, at < subject_.size() ? subject_[at] : '\0');
      return is_frontier ? End{at} : std::nullopt;
    }
    const auto index = static_cast<std::size_t>(kind - '1');
    require(index < captures_.size() && captures_[index].end, "invalid capture index");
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
    require(count != 0, "invalid pattern capture");
    captures_[count - 1].end = at;
    const End end = match(at, item + 1, depth + 1);
    if (!end) captures_[count - 1].end.reset();
    return end;
  }

  lua_State* const lua_;
  const std::string_view subject_;
  std::string_view pattern_;
  Capture whole_;
  std::vector<Capture> captures_;
  std::size_t steps_ = 0;
};

/// Implements string.find if `IsFind`, and string.match otherwise.
template <bool IsFind>
int search(lua_State* lua) {
  const std::string_view subject = checked_text(lua, 1);
  const std::string_view pattern = checked_text(lua, 2);
  truncate_arguments(lua, 3, 3);
  const auto size = static_cast<lua_Integer>(subject.size());
  const lua_Integer given = luaL_optinteger(lua, 3, 1);
  const auto first =
      static_cast<std::size_t>(std::clamp<lua_Integer>(given < 0 ? size + given : given - 1, 0, size));
  Matcher matcher{lua, subject, pattern};
  const bool is_plain = IsFind && (lua_toboolean(lua, 4) != 0 || matcher.is_plain());
  const std::size_t last = !is_plain && matcher.take_anchor() ? first : subject.size();
  for (std::size_t at = first; at <= last; ++at) {
    if (is_plain && !matcher.has_text_at(at, pattern)) continue;
    const Matcher::End end = is_plain ? at + pattern.size() : matcher.match_at(at);
    if (!end) continue;
    if (!IsFind) return matcher.push_captures();
    lua_pushinteger(lua, static_cast<lua_Integer>(at) + 1);
    lua_pushinteger(lua, static_cast<lua_Integer>(*end));
    return 2 + (matcher.has_captures() ? matcher.push_captures() : 0);
  }
  lua_pushnil(lua);
  return 1;
}

/// The iterator of gmatch. Its upvalues are the subject, the pattern and the next position.
int next_match(lua_State* lua) {
  const std::string_view subject = checked_text(lua, lua_upvalueindex(1));
  Matcher matcher{lua, subject, checked_text(lua, lua_upvalueindex(2))};
  for (auto at = static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3))); at <= subject.size();
       ++at) {
    const Matcher::End end = matcher.match_at(at);
    if (!end) continue;
    lua_pushinteger(lua, static_cast<lua_Integer>(std::max(*end, at + 1)));
    lua_replace(lua, lua_upvalueindex(3));
    return matcher.push_captures();
  }
  return 0;
}

int gmatch(lua_State* lua) {
  for (const int index : {1, 2}) checked_text(lua, index);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

/// Appends `text` with the captures in place of %0 to %9. A % escapes any other character.
void add_expanded(luaL_Buffer& out, Matcher& matcher, std::string_view text) {
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool is_escaped = text[i] == '%';
    i += is_escaped;
    const char c = i < text.size() ? text[i] : '\0';
    if (is_escaped && c >= '0' && c <= '9') {
      matcher.push_capture(static_cast<std::size_t>(c - '0'));
      luaL_addvalue(&out);
    } else {
      luaL_addlstring(&out, &c, 1);
    }
  }
}

/// Appends the replacement for the last match, according to the third argument of gsub.
void add_replacement(lua_State* lua, luaL_Buffer& out, Matcher& matcher) {
  Budget::of(lua).check(lua);
  if (lua_isstring(lua, 3) != 0) return add_expanded(out, matcher, checked_text(lua, 3));
  if (lua_istable(lua, 3)) {
    matcher.push_capture(1);
    lua_gettable(lua, 3);
  } else {
    lua_pushvalue(lua, 3);
    lua_call(lua, matcher.push_captures(), 1);
  }
  if (lua_toboolean(lua, -1) == 0) {
    lua_pop(lua, 1);
    matcher.push_capture(0);
  }
  if (lua_isstring(lua, -1) == 0) luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  checked_text(lua, -1);
  luaL_addvalue(&out);
}

int gsub(lua_State* lua) {
  const std::string_view subject = checked_text(lua, 1);
  Matcher matcher{lua, subject, checked_text(lua, 2)};
  luaL_argcheck(lua, lua_isstring(lua, 3) != 0 || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3,
                "string/function/table expected");
  truncate_arguments(lua, 4, 4);
  const lua_Integer most = luaL_optinteger(lua, 4, LUA_MAXINTEGER);
  const std::size_t last = matcher.take_anchor() ? 0 : subject.size();
  luaL_Buffer out{};
  luaL_buffinit(lua, &out);
  lua_Integer count = 0;
  std::size_t copied = 0;
  for (std::size_t at = 0; at <= last && count < most; at = std::max(copied, at + 1)) {
    const Matcher::End end = matcher.match_at(at);
    if (!end) continue;
    luaL_addlstring(&out, subject.data() + copied, at - copied);
    add_replacement(lua, out, matcher);
    copied = *end;
    ++count;
  }
  luaL_addlstring(&out, subject.data() + copied, subject.size() - copied);
  luaL_pushresult(&out);
  lua_pushinteger(lua, count);
  return 2;
}

}  // namespace

void open_patterns(lua_State* lua) {
  constexpr auto functions = std::to_array<luaL_Reg>(
      {{"find", search<true>}, {"match", search<false>}, {"gmatch", gmatch}, {"gsub", gsub}, {}});
  lua_getglobal(lua, "string");
  luaL_setfuncs(lua, functions.data(), 0);
  lua_pop(lua, 1);
}

}  // namespace geolru::server
