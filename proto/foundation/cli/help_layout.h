// Gives --help the same layout with every version of CLI11. Later versions omit "Usage:", write
// headings in capitals, and fill descriptions and footers as paragraphs, which breaks examples.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace kvd {

// Whether `option` belongs to a parent of `command`. In later versions of CLI11, get_options() of a
// command with fallthrough returns these too.
inline bool IsInherited(const CLI::App& command, const CLI::Option* option) {
  if (command.get_parent() == nullptr) return false;
  std::vector<const CLI::Option*> inherited = command.get_parent()->get_options();
  return std::find(inherited.begin(), inherited.end(), option) != inherited.end();
}

class HelpLayout : public CLI::Formatter {
 public:
  // Subcommands that are added afterwards inherit the layout.
  static void ApplyTo(CLI::App& app) {
    if (CLI11_VERSION_MAJOR * 100 + CLI11_VERSION_MINOR >= 205)
      app.formatter(std::make_shared<HelpLayout>());
  }

  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    // Unlike get_description(), it has notes such as "[Exactly 1 of the following options ...]".
    std::string description = absl::StrReplaceAll(
        make_description(app),
        {{"Exactly 1 of the following options are", "Exactly 1 of the following options is"}});
    absl::StripTrailingAsciiWhitespace(&description);
    std::string usage = make_usage(app, std::move(name));
    absl::StripAsciiWhitespace(&usage);
    std::string sections = absl::StrReplaceAll(
        absl::StrCat(make_positionals(app), OwnOptions(app), make_subcommands(app, mode)),
        {{"\nPOSITIONALS:\n", "\nPositionals:\n"},
         {"\nOPTIONS:\n", "\nOptions:\n"},
         {"\nSUBCOMMANDS:\n", "\nSubcommands:\n"}});
    std::string footer = app->get_footer();
    return absl::StrCat(description, "\nUsage: ", usage, "\n", sections, "\n", footer,
                        footer.empty() ? "" : "\n");
  }
  std::string make_option(const CLI::Option* option, bool positional) const override {
    std::string name = positional ? option->get_name(true) : option->get_name(false, true);
    return Row(name + make_option_opts(option), option->get_description());
  }
  std::string make_subcommand(const CLI::App* command) const override {
    return Row(command->get_display_name(true), command->get_description());
  }

 private:
  std::string OwnOptions(const CLI::App* app) const {
    std::string text;
    for (const std::string& group : app->get_groups()) {
      auto options = app->get_options([&](const CLI::Option* option) {
        return option->get_group() == group && option->nonpositional() &&
               !IsInherited(*app, option);
      });
      if (!group.empty() && !options.empty()) text += make_group(group, false, options);
    }
    return text;
  }

  std::string Row(const std::string& name, const std::string& description) const {
    std::string indent = "\n" + std::string(get_column_width(), ' ');
    std::string row = "  " + name;
    if (description.empty()) return row + "\n";
    if (row.size() < get_column_width()) {
      row.resize(get_column_width(), ' ');
    } else {
      row += indent;
    }
    return absl::StrCat(row, absl::StrReplaceAll(description, {{"\n", indent}}), "\n");
  }
};

}  // namespace kvd
