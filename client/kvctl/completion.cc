#include "client/kvctl/completion.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/input_files.h"
#include "proto/foundation/cli/help_layout.h"

namespace kvd::kvctl {
namespace {

constexpr char kFiles[] = "@files";

// What can be told of a job without asking a store.
constexpr char kRecipes[] =
    "copy count-distinct grep group-by inverted-index join join-tables query sample sizes "
    "sort-by-value word-count";

std::vector<CLI::App*> Commands(CLI::App& app) {
  // Those without a group are for programs, not for people.
  return app.get_subcommands([](const CLI::App* each) { return !each->get_group().empty(); });
}

// The name of a command, and its aliases.
std::vector<std::string> NamesOf(const CLI::App& command) {
  std::vector<std::string> names = command.get_aliases();
  names.insert(names.begin(), command.get_name());
  return names;
}

// The values of an option that has few: CLI11 shows them as TYPE:{A,B}. Or files.
std::string ValuesOf(const CLI::Option& option) {
  static const std::set<std::string> path_names = {"file", "to"};
  std::string type = option.get_type_name();
  size_t open = type.find('{');
  if (open != std::string::npos) {
    std::string values = type.substr(open + 1, type.find('}') - open - 1);
    return absl::StrJoin(absl::StrSplit(values, ','), " ");
  }
  if (path_names.contains(option.get_single_name())) return kFiles;
  return option.get_single_name() == "recipe" ? kRecipes : "";
}

void AddLines(CLI::App& app, const std::string& path, std::string* out) {
  std::vector<std::string> words;
  std::string values;
  std::vector<CLI::App*> commands = Commands(app);
  for (const CLI::App* command : commands) {
    std::vector<std::string> names = NamesOf(*command);
    words.insert(words.end(), names.begin(), names.end());
  }
  for (const CLI::Option* option : app.get_options([](CLI::Option*) { return true; })) {
    if (IsInherited(app, option)) continue;
    std::string fixed = ValuesOf(*option);
    if (option->get_lnames().empty()) {
      if (!fixed.empty()) words.push_back(fixed);
      continue;
    }
    for (const std::string& name : option->get_lnames()) {
      words.push_back("--" + name);
      if (!fixed.empty())
        absl::StrAppend(&values, path, path.empty() ? "" : " ", "--", name, "|", fixed, "\n");
    }
  }
  absl::StrAppend(out, path, "|", absl::StrJoin(words, " "), "\n", values);
  for (CLI::App* command : commands) {
    for (const std::string& name : NamesOf(*command))
      AddLines(*command, absl::StrCat(path, path.empty() ? "" : " ", name), out);
  }
}

void AddNames(CLI::App& app, const std::string& path, std::vector<std::string>* names) {
  for (CLI::App* command : Commands(app)) {
    std::string name = path + command->get_name();
    if (Commands(*command).empty()) names->push_back(name);
    AddNames(*command, name + " ", names);
  }
}

}  // namespace

std::vector<std::string> CommandNames(CLI::App& app) {
  std::vector<std::string> names;
  AddNames(app, "", &names);
  return names;
}

std::string CompletionTable(CLI::App& app) {
  std::string table;
  AddLines(app, "", &table);
  table.pop_back();
  return table;
}

void AddCompletionCommand(CLI::App& app) {
  // The build makes the shells' completion files with it (client/CMakeLists.txt).
  auto script = std::make_shared<std::string>();
  CLI::App* command = app.add_subcommand("completion", "Fill a completion script's @KVCTL_WORDS@");
  command->group("");
  command->add_option("file", *script, "The script")->required();
  command->callback([&app, script] {
    constexpr std::string_view kPlace = "@KVCTL_WORDS@";
    std::string text = ReadFile(*script, *script);
    size_t at = text.find(kPlace);
    if (at == std::string::npos)
      throw Failure{absl::InvalidArgumentError(*script + " has no @KVCTL_WORDS@")};
    std::cout << text.replace(at, kPlace.size(), CompletionTable(app));
  });
}

}  // namespace kvd::kvctl
