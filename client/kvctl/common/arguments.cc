#include "client/kvctl/common/arguments.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/units/integer.h"

namespace kvd::kvctl {
namespace {

constexpr int kBadInput = 2;

CLI::ParseError Refusal(const std::string& why) { return CLI::ParseError(why, kBadInput); }

// How many arguments an option takes at least.
size_t WantedBy(const CLI::Option& option) {
  return static_cast<size_t>(std::max(1, option.get_items_expected_min()));
}

bool IsFlag(const CLI::Option& option) { return option.get_items_expected_max() == 0; }

// Whether a positional argument may begin with a dash. Where else an unknown option stands, it is
// refused: it would be taken for the name of a file, say.
bool MayBeginWithDash(const CLI::Option& positional, const std::string& word) {
  static const std::set<std::string> data_names = {"key", "value", "expected", "delta"};
  // A statement of several lines may begin with a comment.
  if (positional.get_single_name() == "statement") return absl::StrContains(word, '\n');
  // The prefix of a scan may be left out: a misspelt option would list nothing.
  return data_names.contains(positional.get_single_name()) ||
         (positional.get_single_name() == "prefix" && !absl::StartsWith(word, "--"));
}

// As a decimal number without leading zeros, which CLI11 would take for octal. Quotes around it, as
// JSON has them, are left out.
std::string PlainNumber(const std::string& name, const std::string& text, bool is_signed) {
  size_t first = text.find_first_not_of(" \t\"");
  if (first == std::string::npos) throw Refusal(name + ": a number is missing");
  std::string number = text.substr(first, text.find_last_not_of(" \t\r\n\"") + 1 - first);
  if (!is_signed && number[0] == '-') throw Refusal(name + ": " + number + ", must be 0 or more");
  size_t digits = number[0] == '-' || number[0] == '+' ? 1 : 0;
  bool decimal =
      digits < number.size() && number.find_first_not_of("0123456789", digits) == std::string::npos;
  if (units::HasUnit(number)) throw Refusal(absl::StrCat(name, ": ", number, units::kWithoutUnit));
  if (!decimal) return number;
  int64_t parsed = 0;
  uint64_t parsed_unsigned = 0;
  // Durations are signed, so a larger number would become negative.
  uint64_t unsigned_max = name.ends_with("-ms") ? INT64_MAX : UINT64_MAX;
  if (is_signed && absl::SimpleAtoi(number, &parsed)) return std::to_string(parsed);
  if (!is_signed && absl::SimpleAtoi(number, &parsed_unsigned) && parsed_unsigned <= unsigned_max)
    return std::to_string(parsed_unsigned);
  throw Refusal(absl::StrCat(name, ": ", number, " is out of range: ",
                             is_signed ? absl::StrCat(INT64_MIN, " to ", INT64_MAX)
                                       : absl::StrCat("0 to ", unsigned_max)));
}

class CommandLine {
 public:
  CommandLine(CLI::App& app, const std::vector<std::string>& words) : at_(&app), words_(words) {}

  Arguments Read() {
    while (next_ < words_.size() && !over_) {
      const std::string& word = words_[next_++];
      if (!literal_ && word == "--") {
        literal_ = true;
      } else if (literal_ || !TakeOption(word)) {
        TakeArgument(word);
      }
    }
    return std::move(out_);
  }

 private:
  bool TakeOption(const std::string& word) {
    if (word.size() < 2 || word[0] != '-') return false;
    size_t equals = word[1] == '-' ? word.find('=') : std::string::npos;
    std::string name = word.substr(0, equals);
    std::optional<std::string> attached;
    if (equals != std::string::npos) attached = word.substr(equals + 1);
    CLI::Option* option = Find(name);
    if (option == nullptr && word[1] != '-') {
      name = word.substr(0, 2);
      attached = word.substr(2);
      option = FindAttached(name, *attached);
    }
    if (option == nullptr) return false;
    if (!IsFlag(*option)) {
      TakeValues(option, name, attached);
      return true;
    }
    out_.rest.push_back(word);
    // Help is shown whatever else is there.
    over_ = option == at_->get_help_ptr();
    return true;
  }

  // -oVALUE. Where a key or a value is awaited only if the option would take VALUE.
  CLI::Option* FindAttached(const std::string& name, std::string value) {
    CLI::Option* option = Find(name);
    if (option == nullptr || IsFlag(*option)) return nullptr;
    CLI::Option* free = Free();
    if (free == nullptr || !MayBeginWithDash(*free, name)) return option;
    return (*option->get_validator())(value).empty() ? option : nullptr;
  }

  void TakeValues(CLI::Option* option, const std::string& name,
                  const std::optional<std::string>& attached) {
    size_t wanted = WantedBy(*option);
    if (wanted > words_.size() - next_ + (attached ? 1 : 0)) {
      throw Refusal(
          absl::StrCat(name, " needs ", wanted == 1 ? "a value" : absl::StrCat(wanted, " values")));
    }
    if (attached) {
      Give(option, name, *attached);
      --wanted;
    }
    for (; wanted > 0; --wanted) {
      const std::string& word = words_[next_++];
      // After an unset shell variable, a destructive command would run without its --dry-run.
      if (word.starts_with("--") && Find(word.substr(0, word.find('='))) != nullptr)
        throw Refusal(absl::StrCat(name, " lacks a value before the option ", word));
      Give(option, name, word);
    }
    while (!attached && option->get_allow_extra_args() && ListGoesOn())
      Give(option, name, words_[next_++]);
  }

  // A list may be given as several arguments, up to the next option or command.
  bool ListGoesOn() const {
    return next_ < words_.size() && !absl::StartsWith(words_[next_], "-") && Free() == nullptr &&
           Command(words_[next_]) == nullptr;
  }

  // Names an option of the command that begins like `word`, if there is one.
  std::string Suggestion(const std::string& word) const {
    std::string name = word.substr(0, word.find('='));
    for (const CLI::Option* option : std::as_const(*at_).get_options()) {
      if (name.size() > 2 && option->get_name().starts_with(name))
        return absl::StrCat(" (did you mean ", option->get_name(), "?)");
    }
    return "";
  }

  void TakeArgument(const std::string& word) {
    if (!at_->get_subcommands([](CLI::App*) { return true; }).empty()) {
      CLI::App* command = literal_ ? nullptr : Command(word);
      if (command == nullptr && word.size() > 1 && word[0] == '-')
        throw Refusal("unknown option " + word);
      // Of one that is not there CLI11 is told all the same: it finds what there is.
      out_.rest.push_back(word);
      over_ = command == nullptr;
      if (command != nullptr) at_ = command;
      return;
    }
    CLI::Option* free = Free();
    if (free == nullptr && at_->get_prefix_command() && (literal_ || word[0] != '-')) {
      out_.program.assign(words_.begin() + static_cast<ptrdiff_t>(next_) - 1, words_.end());
      over_ = true;
      return;
    }
    bool like_option = !literal_ && word.size() > 1 && word[0] == '-';
    if (like_option && (free == nullptr || !MayBeginWithDash(*free, word))) {
      if (free != nullptr && word == "--" + free->get_single_name()) {
        throw Refusal(absl::StrCat(at_->get_name(), " has no option ", word, "; give the ",
                                   free->get_single_name(), " as an argument, without ", word));
      }
      throw Refusal(absl::StrCat(at_->get_name(), " has no option ", word, Suggestion(word),
                                 free == nullptr ? "" : "; to pass it as an argument: -- " + word));
    }
    if (free == nullptr) {
      throw Refusal(absl::StrCat(
          at_->get_name(), ": unexpected argument: ", word.empty() ? "an empty string" : word));
    }
    if (like_option && word.size() > 2 && word[1] == '-' && absl::ascii_isalpha(word[2])) {
      out_.warnings.push_back(absl::StrCat(
          at_->get_name(), " has no option ", word, Suggestion(word), ", so it is used as the ",
          free->get_single_name(), "; write -- before it if that is intended"));
    }
    Give(free, free->get_single_name(), word);
    if (literal_) out_.literal.insert(free);
  }

  void Give(CLI::Option* option, const std::string& name, const std::string& value) {
    bool is_unsigned = absl::StartsWith(option->get_type_name(), "UINT");
    bool is_signed = absl::StartsWith(option->get_type_name(), "INT");
    // A list is looked at by CLI11.
    bool number = (is_unsigned || is_signed) && value.find(',') == std::string::npos;
    option->add_result(number ? PlainNumber(name, value, is_signed) : Verbatim(option, value));
  }

  // Depending on its version, CLI11 takes [a,b] for a list and [[aa]] for an escaped [a]. Such a
  // value gets a prefix, which a transformer removes after CLI11 has looked at it.
  std::string Verbatim(CLI::Option* option, const std::string& value) {
    static constexpr std::string_view kPrefix("\0verbatim:", 10);
    bool list =
        option->get_allow_extra_args() && WantedBy(*option) == 1 && !option->get_positional();
    if (list || !value.starts_with('[') || !value.ends_with(']')) return value;
    if (verbatim_.insert(option).second) {
      option->transform([](std::string text) {
        if (text.starts_with(kPrefix)) text.erase(0, kPrefix.size());
        return text;
      });
    }
    return std::string(kPrefix) + value;
  }

  // The first positional argument that has no value yet, or takes any number of values.
  CLI::Option* Free() const {
    static const std::set<std::string> lists = {"FILES", "COLUMN=TYPE", "FIELDS", "VALUES"};
    for (CLI::Option* option :
         at_->get_options([](CLI::Option* each) { return each->get_positional(); })) {
      bool repeats = lists.contains(option->get_type_name());
      if (option->count() < WantedBy(*option) || repeats) return option;
    }
    return nullptr;
  }

  CLI::App* Command(const std::string& name) const {
    auto found = at_->get_subcommands([&name](CLI::App* each) { return each->check_name(name); });
    return found.empty() ? nullptr : found.front();
  }

  // Of the command, or of those above it.
  CLI::Option* Find(const std::string& name) const {
    for (CLI::App* app = at_; app != nullptr; app = app->get_parent()) {
      CLI::Option* option = app->get_option_no_throw(name);
      if (option != nullptr) return option;
    }
    return nullptr;
  }

  CLI::App* at_;  // the command so far
  const std::vector<std::string>& words_;
  size_t next_ = 0;
  bool literal_ = false;  // behind --
  bool over_ = false;
  std::set<const CLI::Option*> verbatim_;  // options that have the transformer
  Arguments out_;
};

}  // namespace

std::string CommandOf(CLI::App& app, const std::vector<std::string>& words) {
  std::string name = app.get_name();
  CLI::App* at = &app;
  for (const std::string& word : words) {
    auto found = at->get_subcommands([&word](CLI::App* each) { return each->check_name(word); });
    if (found.empty()) continue;
    at = found.front();
    absl::StrAppend(&name, " ", word);
  }
  return name;
}

Arguments GiveArguments(CLI::App& app, const std::vector<std::string>& words) {
  return CommandLine(app, words).Read();
}

}  // namespace kvd::kvctl
